package mysql

import (
	"fmt"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
)

// token is a piece of SQL other than space and comments.
type token struct {
	// word is in lower case, and is empty if the token is quoted. It may be a punctuation mark.
	word string
	// name is in lower case, and is empty unless the token could name an object.
	name       string
	start, end int
}

func isWordByte(b byte) bool {
	return b == '_' || b == '$' || b >= 0x80 || ('0' <= b && b <= '9') || ('a' <= b|0x20 && b|0x20 <= 'z')
}

func tokenize(sql string) (tokens []token) {
	const maxName = 256 // bytes
	for at := 0; at < len(sql); {
		if size := blankSize(sql[at:]); size > 0 {
			at += size
			continue
		}
		t := token{start: at, end: at + 1}
		switch first := sql[at : at+1]; {
		case strings.Contains("'\"`", first):
			t.end = at + quotedSize(sql[at:])
			if first != "'" && t.end-at < maxName { // double quotes make a name under ANSI_QUOTES
				inner := strings.TrimSuffix(sql[at+1:t.end], first)
				t.name = strings.ToLower(strings.ReplaceAll(inner, first+first, first))
			}
		case isWordByte(first[0]):
			for t.end < len(sql) && isWordByte(sql[t.end]) {
				t.end++
			}
			t.word = strings.ToLower(sql[at:t.end])
			if strings.Trim(t.word, "0123456789") != "" {
				t.name = t.word
			}
		default:
			t.word = first
		}
		tokens = append(tokens, t)
		at = t.end
	}
	return tokens
}

// blankSize measures the space or the comment at the start. The server runs what is in /*! */.
func blankSize(sql string) int {
	rest := sql
	switch {
	case sql[0] <= ' ':
		return 1
	case strings.HasPrefix(sql, "/*!"), strings.HasPrefix(sql, "/*M!"):
		_, rest, _ = strings.Cut(sql, "!")
		rest = strings.TrimLeft(rest, "0123456789")
	case strings.HasPrefix(sql, "/*"):
		_, rest, _ = strings.Cut(sql[2:], "*/")
	case sql[0] == '#', strings.HasPrefix(sql, "--") && (len(sql) == 2 || sql[2] <= ' '):
		_, rest, _ = strings.Cut(sql, "\n")
	}
	return len(sql) - len(rest)
}

func quotedSize(sql string) int {
	for i := 1; i < len(sql); i++ {
		switch {
		case sql[i] == '\\' && sql[0] != '`':
			i++
		case sql[i] != sql[0]:
		case i+1 < len(sql) && sql[i+1] == sql[0]:
			i++
		default:
			return i + 1
		}
	}
	return len(sql)
}

// wordAt is ";" outside the tokens.
func wordAt(tokens []token, i int) string {
	if i < 0 || i >= len(tokens) {
		return ";"
	}
	return tokens[i].word
}

func quote(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

func literal(text string) string { return wire.Value{Kind: wire.Text, Text: text}.SQL() }

// Interpolate replaces each placeholder by a literal.
func Interpolate(sql string, values []wire.Value) (string, error) {
	var text strings.Builder
	var count, copied int
	for _, t := range tokenize(sql) {
		if t.word != "?" {
			continue
		}
		if count < len(values) {
			text.WriteString(sql[copied:t.start] + " " + values[count].SQL() + " ")
			copied = t.end
		}
		count++
	}
	if count != len(values) {
		return "", fmt.Errorf("it has %d placeholders, but %d arguments", count, len(values))
	}
	return text.String() + sql[copied:], nil
}
