// Package window finds the crash window of a failure: the two steps of the user's code that its
// fault has come between. It compares the failing run with the same run without that fault.
//
// A window explains a verdict, and never decides one.
package window

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// Window is plain data, like the record that has it. The zero value is no window.
type Window struct {
	// Title continues a sentence about the harm, as in "if worker-1 stops between".
	Title string `json:"title"`
	Calls []Call `json:"calls"`
	// Key is the same for all faults that come between the same two lines.
	Key string `json:"-"`
	// Logged is the first line that the process has printed because of the fault, or "".
	Logged string `json:"logged,omitempty"`
	// LosesOnlyPacket says that all writes were done, and that only a packet, such as the answer,
	// was never sent.
	LosesOnlyPacket bool `json:"-"`
	// ChecksThenActs says that a rival has come between a read and a write.
	ChecksThenActs bool `json:"-"`
}

// Call is a call in a window, or something that its process has reported.
type Call struct {
	// At is the line to look at, or zero. Place names it, with the line that sends the call or with
	// its caller.
	At    finding.Source `json:"at,omitzero"`
	Place string         `json:"place,omitempty"`
	Text  string         `json:"text"`
	// Fate says what has become of it, such as "never sent".
	Fate string `json:"fate"`
	// Decisive marks the call that the fault has prevented or broken.
	Decisive bool `json:"decisive,omitempty"`
}

// IsZero reports whether there is no window.
func (w Window) IsZero() bool { return len(w.Calls) == 0 }

// Lines returns those of the calls, the decisive one first.
func (w Window) Lines() (lines []finding.Source) {
	for _, c := range w.Calls {
		switch {
		case c.At.Line == 0:
		case c.Decisive:
			lines = slices.Insert(lines, 0, c.At)
		default:
			lines = append(lines, c.At)
		}
	}
	return lines
}

// String returns whole lines, or "" for no window.
func (w Window) String() string {
	if w.IsZero() {
		return ""
	}
	var text strings.Builder
	out := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, c := range w.Calls {
		fmt.Fprintln(out, strings.TrimSuffix("  "+c.Place+"\t"+shortened(c.Text)+"\t"+c.Fate, "\t"))
	}
	_ = out.Flush() // a strings.Builder does not fail
	return w.Title + "\n" + text.String()
}

// shortened keeps the end too, where an update has its values.
func shortened(text string) string {
	const head, tail = 44, 28
	letters := []rune(text)
	if len(letters) <= head+tail+1 {
		return text
	}
	return string(letters[:head]) + "…" + string(letters[len(letters)-tail:])
}
