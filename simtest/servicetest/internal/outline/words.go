package outline

// Splitting a text into values. An answer may have 50 MB, for which regular expressions would need
// minutes. The test has those that say the same.

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// wordsOf is valuesIn without the keys and literals of JSON, which tell a client nothing new.
func wordsOf(answer string) []string {
	var rest strings.Builder
	for i := 0; i < len(answer); {
		length := keyAt(answer[i:])
		if length == 0 && (i == 0 || !isInName(answer[i-1])) {
			length = literalAt(answer[i:])
		}
		if length == 0 {
			rest.WriteByte(answer[i])
			i++
			continue
		}
		rest.WriteByte(' ')
		i += length
	}
	return valuesIn(rest.String())
}

// keyAt returns the length of the key and its colon with which a text begins, or 0.
func keyAt(text string) int {
	if text[0] != '"' {
		return 0
	}
	afterName := strings.TrimLeftFunc(text[1:], func(r rune) bool { return unicode.IsLetter(r) || r == '_' })
	afterQuote, isQuoted := strings.CutPrefix(afterName, `"`)
	rest, hasColon := strings.CutPrefix(strings.TrimLeft(afterQuote, " \t\n\f\r"), ":")
	if len(afterName) == len(text)-1 || !isQuoted || !hasColon {
		return 0
	}
	return len(text) - len(rest)
}

func literalAt(text string) int {
	for _, literal := range [...]string{"true", "false", "null"} {
		rest, ok := strings.CutPrefix(text, literal)
		if ok && (rest == "" || !isInName(rest[0])) {
			return len(literal)
		}
	}
	return 0
}

func isInName(c byte) bool { return c < utf8.RuneSelf && (c == '_' || isAlphanumeric(rune(c))) }

func isAlphanumeric(r rune) bool { return unicode.IsLetter(r) || ('0' <= r && r <= '9') }

var leadingTimestamp = regexp.MustCompile(`^(?:` + observed.Timestamp.String() + `)`)

// valuesIn returns the times, and the words and numbers with those that a hyphen or an underscore
// joins to them.
func valuesIn(text string) (values []string) {
	for {
		text = strings.TrimLeftFunc(text, func(r rune) bool { return !isAlphanumeric(r) })
		if text == "" {
			return values
		}
		length := valueAt(text)
		values = append(values, text[:length])
		text = text[length:]
	}
}

func valueAt(text string) (length int) {
	const shortest, longest = len("2006-01-02 15:04:05"), 100
	if len(text) >= shortest && text[4] == '-' && text[13] == ':' {
		if at := leadingTimestamp.FindStringIndex(text[:min(len(text), longest)]); at != nil {
			return at[1]
		}
	}
	rest := strings.TrimLeftFunc(text, isAlphanumeric)
	for strings.HasPrefix(rest, "-") || strings.HasPrefix(rest, "_") {
		afterPart := strings.TrimLeftFunc(rest[1:], isAlphanumeric)
		if len(afterPart) == len(rest)-1 {
			break
		}
		rest = afterPart
	}
	return len(text) - len(rest)
}
