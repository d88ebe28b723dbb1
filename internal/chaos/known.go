package chaos

// A failure has a line, by which a gate accepts it:
//
//	doubled in ledger
//	doubled in orders.paidCents
//	doubled in POST pay.example/charges
//	fencing
//	I14 at event.read
//
// That is the failed check, and then the window: a row, a command or a run without an injection
// point. A line without a window accepts the failure in all of them, and one with a collection in
// all its fields.

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/reports"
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
	`^(I[1-9]\d?|(lost|doubled|undone|changed) in ([A-Z]+ )?\S+|closing|convergence|fencing|next attempt|attempt limit|` +
		`fairness|recovery in time|as in the simulation)$`)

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

// advice tells the user where to put a line.
func (k *Known) advice(line string) string {
	if k.IsOfGate {
		return "accept: under known in the gate's file, add - " + shell.Quote(line)
	}
	return "accept: --known " + shell.Quote(line)
}

// accepting returns the first line that accepts a failed check in a window, or "".
func (k *Known) accepting(c *reports.Check, window string) (text string) {
	for _, line := range k.lines {
		if check.IsWithin(keyOf(c), line.check) && line.window.MatchString(window) {
			line.matched = true
			text = cmp.Or(text, line.text)
		}
	}
	return text
}

// unmatched returns the lines that have accepted nothing.
func (k *Known) unmatched() (texts []string) {
	for _, line := range k.lines {
		if !line.matched {
			texts = append(texts, line.text)
		}
	}
	return texts
}

func keyOf(c *reports.Check) string { return cmp.Or(c.ID, c.Name) }

// lineOf returns the line of a failed check. Harm to the data has no window in it: one handler
// that is not idempotent fails in many, and with several events, timing decides in which. Nor has a
// guarantee, which is one fact about the queue.
func lineOf(c *reports.Check, window string) string {
	if _, _, ok := check.SplitHarm(c); ok || window == "" || check.IsGuarantee(keyOf(c)) {
		return keyOf(c)
	}
	return keyOf(c) + atWindow + window
}

func (r *Report) addKnownLines(lines []string) {
	for _, line := range lines {
		if !slices.Contains(r.knownLines, line) {
			r.knownLines = append(r.knownLines, line)
		}
	}
}

// knownNote names the known failures of a report, or is empty.
func (r *Report) knownNote() string {
	if len(r.knownLines) == 0 {
		return ""
	}
	return "known failure: " + strings.Join(r.knownLines, "; known failure: ")
}

// acceptKnown takes the known failures out of a round's result, and returns them. The report names
// their lines instead, so that none looks like a check that has passed.
func (r *Report) acceptKnown(result *reports.Result, window string) (accepted []reports.Check) {
	result.Checks = slices.DeleteFunc(result.Checks, func(c reports.Check) bool {
		if len(c.Violations) == 0 || r.known == nil {
			return false
		}
		line := r.known.accepting(&c, window)
		if line == "" {
			return false
		}
		accepted = append(accepted, c)
		r.addKnownLines([]string{line})
		return true
	})
	if result.Status() != reports.Violated {
		result.Failed = 0
	}
	r.accepted = append(r.accepted, accepted...)
	return accepted
}
