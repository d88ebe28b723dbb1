package crashtable

// One bug breaks many cells, and is told once.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// Finding is one bug. For the outcomes of an application, it has the runs whose differences have
// the same origin. Any other has the cells that break one claim in one crash window, or without a
// window in one way.
type Finding struct {
	// Cell is the one with the plainest fault.
	Cell
	Crash window.Window `json:"-"`
	// Cells lists them all, and Others counts the further outcomes of an application.
	Cells  []Cell `json:"-"`
	Others int    `json:"-"`

	// The other fields are those of an application's outcomes.

	// Name has the origins, and Headline says in at most 100 characters what the main one does.
	Name     string `json:"name,omitempty"`
	Headline string `json:"headline,omitempty"`
	// Severity is its class, such as "told success": what the client was told in its worst run.
	// IsMinor says that findings of that class seldom need a fix.
	Severity string `json:"class,omitempty"`
	IsMinor  bool   `json:"is_minor,omitempty"`
	// IsKnown says that the user has recorded the bug, so that it does not fail the test.
	IsKnown bool `json:"is_known,omitempty"`
	// Harms has the clauses of the run in the window, and Diff the values that differ in it. Worst
	// has those of the run that does most harm, if that is another.
	Worst []string `json:"worst,omitempty"`
	Harms []string `json:"harms,omitempty"`
	Diff  []string `json:"diff,omitempty"`
	// Causes has the most ordinary one first.
	Causes []string `json:"causes,omitempty"`
	// Fix names the usual one, and FixURL is its place in the manual. Both may be empty.
	Fix    string `json:"fix,omitempty"`
	FixURL string `json:"fix_url,omitempty"`
	// Known records the bug, and Approved says that its harms are harmless. Both are for the fields
	// of servicetest.Service with those names, or follow the verb in the file.
	Known    string   `json:"known,omitempty"`
	Approved []string `json:"approved,omitempty"`
	// Ignore is set only in a stored report. No run advises ignoring what a finding is about.
	Ignore []string `json:"ignore,omitempty"`
	// Note says what is special about it, or is empty.
	Note string `json:"note,omitempty"`

	// example is the verdict of the Cell's run, and harm the finding's part of that.
	example *outcome.Verdict
	harm    window.Harm
	// lead is the symptom of that run that matters most, and cause is the run's. others has the
	// origins that the headline leaves out.
	lead   outcome.Symptom
	cause  outcome.Cause
	others []outcome.Origin
	// failure is that run's, once the table is traced. isTraced says that it has its journal.
	failure  *finding.Failure
	isTraced bool
	// recordedAs has the user's lines for a known one.
	recordedAs []string
	// checkedAs, step and only are the fields of the Focus for its check.
	checkedAs, step, only string
	// hasDiverged says that its replay has ended otherwise.
	hasDiverged bool
}

// FailureOf returns nil for a finding that does not fail the test. isTraced says that Trace has
// returned the failure.
func FailureOf(f *Finding) (_ *finding.Failure, isTraced bool) { return f.failure, f.isTraced }

// Examples returns the broken cells that show no outcome of an application, the plainest fault
// first.
func (t *Table) Examples() []Cell {
	var examples []Cell
	rows := t.Rows()
	for column := range rows[0] {
		for _, row := range rows {
			if cell := row[column]; cell.Broken() && cell.Ending == "" {
				examples = append(examples, cell)
			}
		}
	}
	return examples
}

// addExample takes the examples in their order, and reports whether this one is a new finding.
func (t *Table) addExample(example Finding) bool {
	if i := slices.IndexFunc(t.Findings, example.repeats); i >= 0 {
		t.Findings[i].Cells = append(t.Findings[i].Cells, example.Cell)
		return false
	}
	example.Cells = []Cell{example.Cell}
	t.Findings = append(t.Findings, example)
	return true
}

// repeats reports whether an example shows the bug of an earlier finding.
func (f Finding) repeats(earlier Finding) bool {
	switch {
	case f.Invariant != earlier.Invariant:
		return false
	case f.isPanic() && earlier.isPanic(): // its line says more than the fault that has led there
		return f.failure.Violation.SameFinding(earlier.failure.Violation)
	case earlier.Crash.IsZero(): // harm that needs neither a fault nor an overlap is no race
		return f.Outcome == earlier.Outcome && (f.Crash.IsZero() || f.Fault == noFault)
	}
	return !f.Crash.IsZero() && f.Crash.Key == earlier.Crash.Key
}

func (f Finding) isPanic() bool {
	return f.failure != nil && f.failure.Violation.Kind() == finding.APanic
}

// Word is the outcome, in capitals.
func (f Finding) Word() string {
	switch {
	case f.IsKnown:
		return "KNOWN"
	case f.Name != "":
		return "NOT APPROVED"
	}
	return strings.ToUpper(f.Outcome)
}

// Extent names the cells, as in "2 cells: claimed × crash, SIGTERM".
func (f Finding) Extent() string {
	var rows []string
	columns := map[string][]string{}
	count := 0
	for _, cell := range f.Cells {
		if columns[cell.Window] == nil {
			rows = append(rows, cell.Window)
		}
		if !slices.Contains(columns[cell.Window], cell.Fault) {
			columns[cell.Window] = append(columns[cell.Window], cell.Fault)
			count++
		}
	}
	for i, row := range rows {
		rows[i] += " × " + strings.Join(columns[row], ", ")
	}
	if count == 1 {
		return "1 cell: " + rows[0]
	}
	return clip.To(fmt.Sprintf("%d cells: %s", count, strings.Join(rows, "; ")), 160)
}

// Tells reports whether a finding is about an invariant. The table may be nil.
func (t *Table) Tells(invariant string) bool {
	return t != nil && slices.ContainsFunc(t.Findings, func(f Finding) bool { return f.failure != nil && f.Invariant == invariant })
}

// HasTold reports whether a cell is part of a finding.
func (t *Table) HasTold(cell Cell) bool {
	same := func(c Cell) bool { return c.Anchor() == cell.Anchor() }
	return slices.ContainsFunc(t.Findings, func(f Finding) bool { return slices.ContainsFunc(f.Cells, same) })
}
