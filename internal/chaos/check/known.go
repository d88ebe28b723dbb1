package check

// A failure has a line, by which a gate accepts it:
//
//	doubled in ledger
//	doubled in orders.paidCents
//	doubled in POST pay.example/charges
//	fencing
//	I14 at event.read
//	unchecked heartbeat-stall
//
// That is the failed check, and then the window: a row, a command or a run without an injection
// point. A line without a window accepts the failure in all of them, and one with a collection in
// all its fields. The last line accepts a gap.

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

const atWindow = " at "

// Known has the lines of the failures that do not fail a run. The zero value has none.
type Known struct {
	// IsOfGate says that the lines come from a gate's file, and not from flags.
	IsOfGate bool

	lines []*knownLine
}

type knownLine struct {
	text, check string
	window      *regexp.Regexp
	matched     bool
}

var checkNames = regexp.MustCompile(
	`^(I[1-9]\d?|(lost|doubled|undone|changed|extra) in ([A-Z]+ )?\S+|closing|convergence|fencing|next attempt|attempt limit|` +
		`fairness|recovery in time|as in the simulation|unchecked .+)$`)

// Add adds a line. A * in its window matches anything.
func (k *Known) Add(line string) error {
	line = strings.Join(strings.Fields(line), " ")
	c, window, _ := strings.Cut(line, atWindow)
	if !checkNames.MatchString(c) {
		return errors.New(`must be the line that a failure prints, such as "doubled in ledger" or "I14 at event.read"`)
	}
	pattern := regexp.MustCompile("^" + outcome.Glob(cmp.Or(window, "*")) + "$")
	k.lines = append(k.lines, &knownLine{text: line, check: c, window: pattern})
	return nil
}

// Advice tells the user where to put a line.
func (k *Known) Advice(line string) string {
	if k.IsOfGate {
		return "accept: under known in the gate's file, add - " + shell.Quote(line)
	}
	return "accept: --known " + shell.Quote(line)
}

// Accepting returns the first line that accepts a check in one of the windows of its run, or "". A
// call that the reference lacks is one too many, so the line of a doubled call accepts it too.
func (k *Known) Accepting(name string, windows ...string) (text string) {
	asDoubled := strings.Replace(name, Extra+" in ", Doubled+" in ", 1)
	for _, line := range k.lines {
		if (IsWithin(name, line.check) || IsWithin(asDoubled, line.check)) && slices.ContainsFunc(windows, line.window.MatchString) {
			line.matched = true
			text = cmp.Or(text, line.text)
		}
	}
	return text
}

// Unmatched returns the lines that have accepted nothing.
func (k *Known) Unmatched() (texts []string) {
	for _, line := range k.lines {
		if !line.matched {
			texts = append(texts, line.text)
		}
	}
	return texts
}

// Line returns the line that accepts a finding. Only an observer's has a window in it: one handler
// that is not idempotent fails in many, and a guarantee is one fact about the queue.
func (f *Finding) Line(window string) string {
	if f.Check == nil || window == "" {
		return f.Name()
	}
	return f.Name() + atWindow + window
}
