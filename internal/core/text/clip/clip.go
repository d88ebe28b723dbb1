// Package clip shortens text for one line of a report.
package clip

import (
	"strings"
)

// To returns text if it has no more characters than limit, and otherwise that many and an ellipsis.
func To(text string, limit int) string {
	if runes := []rune(text); len(runes) > limit {
		return string(runes[:limit]) + "…"
	}
	return text
}

// ToTerminal cuts a line to the width of a terminal.
func ToTerminal(line string) string { return To(line, 119) }

// FirstLine returns a text up to its first line break.
func FirstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// Error shortens the message of an error that may quote a long line. It keeps both ends, which name
// the cause and the remedy.
func Error(err error) error { return shortened{err} }

type shortened struct{ error }

func (s shortened) Unwrap() error { return s.error }

func (s shortened) Error() string {
	const head, tail = 200, 1300 // the remedy may list every kind of fault
	if runes := []rune(s.error.Error()); len(runes) > head+tail {
		return string(runes[:head]) + "…" + string(runes[len(runes)-tail:])
	}
	return s.error.Error()
}
