// Package ansi removes the escape sequences of terminals from a text.
package ansi

import (
	"regexp"
	"strings"
)

// escapes matches colours and cursor movements, also as a web page or cat -v shows them. Its second
// part matches the strings that a terminal does not show, such as Buildkite's timestamps.
var escapes = regexp.MustCompile("(?:\x1b|\ufffd|\\^\\[)\\[[0-9;]*[A-Za-z]|\x1b[\\]_][^\a\x1b\n]*(?:\a|\x1b\\\\)")

// Strip returns the text without its escape sequences.
func Strip(text string) string {
	if !strings.ContainsAny(text, "\x1b\ufffd^") {
		return text
	}
	return escapes.ReplaceAllString(text, "")
}
