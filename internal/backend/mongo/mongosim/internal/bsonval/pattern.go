package bsonval

import (
	"regexp"
	"strings"

	"github.com/dlclark/regexp2/v2"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Pattern is a regular expression, compiled for one of two engines.
type Pattern struct {
	linear       *regexp.Regexp
	backtracking *regexp2.Regexp
}

// Matches reports whether v is a matching string, or a stored regular expression equal to source.
// It returns an error if the engine fails.
func (p Pattern) Matches(v, source any) (bool, error) {
	switch v := v.(type) {
	case string:
		return p.Match(v)
	case bson.Symbol:
		return p.Match(string(v))
	case bson.Regex:
		return v == source, nil
	}
	return false, nil
}

// Match reports whether the pattern matches text.
func (p Pattern) Match(text string) (bool, error) {
	if p.linear != nil {
		return p.linear.MatchString(text), nil
	}
	matched, err := p.backtracking.MatchString(text)
	if err != nil {
		return false, mongoerr.New(51156, "Error occurred while executing regular expression: %v", err)
	}
	return matched, nil
}

// CompileRegex emulates MongoDB's PCRE (manual, "$regex"). Go's linear-time engine handles most
// patterns. The rest, such as lookahead and backreferences, use a backtracking engine. That one has
// no timeout, because a deterministic model has no clock.
func CompileRegex(text, options string) (Pattern, error) {
	flags := ""
	for _, o := range options {
		switch o {
		case 'i', 'm', 's', 'x':
			flags += string(o)
		case 'u': // the server always reads UTF-8
		default:
			return Pattern{}, mongoerr.New(51108, "invalid flag in regex options: %c", o)
		}
	}
	translated, simple := translate(text, strings.Contains(flags, "m") || inlineMultiline.MatchString(text))
	if flags != "" {
		translated = "(?" + flags + ")" + translated
	}
	if simple && !strings.Contains(flags, "x") {
		if compiled, err := regexp.Compile(translated); err == nil {
			return Pattern{linear: compiled}, nil
		}
	}
	compiled, err := regexp2.Compile(translated, regexp2.RE2)
	if err != nil {
		return Pattern{}, mongoerr.New(51091, "Regular expression is invalid: %v", err)
	}
	return Pattern{backtracking: compiled}, nil
}

// inlineMultiline matches an inline m flag.
var inlineMultiline = regexp.MustCompile(`\(\?[a-z]*m`)

// PCRE's white space includes the vertical tab, which both engines omit.
const (
	space    = `\t-\r `
	notSpace = `\x00-\x08\x0e-\x1f!-\x{10ffff}`
)

// translate rewrites the constructs that differ in PCRE: white space, and $, which also matches
// before a final line feed. simple is false if the rewrite needs the backtracking engine.
func translate(text string, multiline bool) (translated string, simple bool) {
	var b strings.Builder
	simple = true
	class := 0 // 1-based position of the open [, or 0
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '\\' && i+1 < len(text):
			i++
			b.WriteString(escape(text[i], class > 0))
		case class > 0:
			b.WriteByte(c)
			if c == ']' && i > class && text[class:i] != "^" { // a leading ] is a literal
				class = 0
			} else if c == '[' && i+1 < len(text) && text[i+1] == ':' {
				if end := strings.Index(text[i:], ":]"); end > 0 { // [:alpha:]
					b.WriteString(text[i+1 : i+end+2])
					i += end + 1
				}
			}
		case c == '[':
			b.WriteByte(c)
			class = i + 1
		case c == '$' && !multiline:
			if i == len(text)-1 {
				b.WriteString(`(?:\n?\z)`)
			} else {
				b.WriteString(`(?=\n?\z)`)
				simple = false
			}
		default:
			b.WriteByte(c)
		}
	}
	return b.String(), simple
}

func escape(c byte, inClass bool) string {
	switch {
	case c == 's' && inClass:
		return space
	case c == 's':
		return "[" + space + "]"
	case c == 'S' && inClass:
		return notSpace
	case c == 'S':
		return "[^" + space + "]"
	}
	return `\` + string(rune(c))
}
