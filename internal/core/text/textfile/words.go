package textfile

import (
	"fmt"
	"iter"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Lines yields the trimmed lines that are neither blank nor comments, with their numbers from 1.
func Lines(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		number := 0
		for line := range strings.Lines(Normalize(text)) {
			number++
			line = strings.TrimSpace(line)
			if line != "" && line[0] != '#' && !yield(number, line) {
				return
			}
		}
	}
}

// quotes maps opening to closing quotation marks. Typographic ones come from pasted text.
var quotes = map[rune]string{'"': `"`, '\'': `'`, '“': "”", '‘': "’"}

var typography = strings.NewReplacer("“", `"`, "”", `"`, "„", `"`)

// PlainQuotes undoes what an editor does to double quotes.
func PlainQuotes(text string) string { return typography.Replace(text) }

// BeginsQuoted reports whether Words takes the first character for a quotation mark.
func BeginsQuoted(text string) bool {
	first, _ := utf8.DecodeRuneInString(text)
	return quotes[first] != ""
}

const maxWords = 1000

// Words splits a line at white space, up to a word that begins with #. A word, or the value in
// key=value, may be quoted; double quotes take Go's escapes. Elsewhere quotes and # are plain text.
func Words(line string) (words []string, err error) {
	if !utf8.ValidString(line) {
		return nil, fmt.Errorf("%.60q is not UTF-8; save the file as UTF-8", line)
	}
	for line = strings.TrimSpace(line); line != "" && line[0] != '#'; line = strings.TrimSpace(line) {
		if len(words) == maxWords {
			return nil, fmt.Errorf("line exceeds the limit of %d words", maxWords)
		}
		key := ""
		end := strings.IndexFunc(line, func(r rune) bool { return !unicode.IsLetter(r) })
		if end > 0 && line[end] == '=' {
			key = line[:end+1]
		}
		var value string
		if value, line, err = cutValue(line[len(key):]); err != nil {
			return nil, err
		}
		words = append(words, key+value)
	}
	return words, nil
}

func cutValue(text string) (value, rest string, err error) {
	first, size := utf8.DecodeRuneInString(text)
	closed := false
	switch {
	case first == '"':
		quoted, _ := strconv.QuotedPrefix(text)
		value, err = strconv.Unquote(quoted)
		rest, closed = text[len(quoted):], err == nil
	case quotes[first] != "":
		value, rest, closed = strings.Cut(text[size:], quotes[first])
	default:
		if end := strings.IndexFunc(text, unicode.IsSpace); end >= 0 {
			return text[:end], text[end:], nil
		}
		return text, "", nil
	}
	if next, _ := utf8.DecodeRuneInString(rest); !closed || rest != "" && !unicode.IsSpace(next) {
		return "", "", fmt.Errorf(`bad quoting in %.60s; write "text", with \" and \\ inside`, text)
	}
	return value, rest, nil
}

// Quote writes the value of a key=value word so that Words reads it back.
func Quote(value string) string {
	special := func(r rune) bool { return r == ' ' || r == utf8.RuneError || !unicode.IsPrint(r) }
	if BeginsQuoted(value) || strings.ContainsFunc(value, special) {
		return strconv.Quote(value)
	}
	return value
}
