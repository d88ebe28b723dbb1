// Package inert keeps the text of a test from driving a terminal or a CI runner.
package inert

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

var (
	// colours are dropped, since their escapes would only clutter a message.
	colours = regexp.MustCompile("\x1b\\[[0-9;]*m")
	// GitHub obeys a line that begins with "::" after its indentation.
	lineCommand = regexp.MustCompile(`(?m)^([\s\pZ]*):(:)`)
	// GitHub, Azure Pipelines and TeamCity obey these anywhere in a line.
	inlineCommand = regexp.MustCompile(`#(#(?:vso|teamcity)?\[)`)
)

// Text returns text in which each control character, except a newline or a tab, is written as its
// escape, and in which a space breaks each command of a CI runner. Applying it twice changes
// nothing more.
func Text(text string) string {
	text = colours.ReplaceAllString(strings.ReplaceAll(text, "\r\n", "\n"), "")
	var out strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&out, `\x%02x`, text[0])
		case r == '\n' || r == '\t' || !isControl(r):
			out.WriteRune(r)
		case r < utf8.RuneSelf:
			fmt.Fprintf(&out, `\x%02x`, r)
		default:
			fmt.Fprintf(&out, `\u%04x`, r)
		}
		text = text[size:]
	}
	return inlineCommand.ReplaceAllString(lineCommand.ReplaceAllString(out.String(), "$1: $2"), "# $1")
}

// isControl includes the characters that reorder or break a line.
func isControl(r rune) bool {
	return unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}
