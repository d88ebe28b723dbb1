package crashtable

// One bug breaks many cells. Those that share a crash window are told once.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// Finding is the broken cells, or the outcomes, that break one claim in one crash window. Without a
// window it is those that break one claim in one way.
type Finding struct {
	// Cell is the one with the plainest fault.
	Cell
	Crash window.Window
	// Cells lists them all, and Others counts the further outcomes of an application.
	Cells  []Cell
	Others int
}

// Examples returns a cell for each outcome that is not approved, and then the other broken cells,
// the plainest fault first.
func (t *Table) Examples() []Cell {
	var examples []Cell
	for _, e := range t.Endings {
		if e.fails() {
			examples = append(examples, Cell{
				Window: e.Window, Fault: e.Fault, Outcome: e.Outcome, Invariant: e.invariant, What: e.What, Ending: e.Line, FullPlan: e.Plan,
			})
		}
	}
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

// AddExample takes the examples in their order, and reports whether this one is a new finding.
func (t *Table) AddExample(example Cell, crash window.Window) bool {
	alike := func(f Finding) bool {
		return f.Invariant == example.Invariant && f.Outcome == example.Outcome && f.Ending == example.Ending
	}
	i := slices.IndexFunc(t.Findings, func(f Finding) bool {
		if f.Crash.IsZero() { // harm that needs neither a fault nor an overlap is no race
			return alike(f) && (crash.IsZero() || example.Fault == noFault)
		}
		if f.Ending != example.Ending && (f.Crash.Title != crash.Title || !t.shareCause(f.Ending, example.Ending)) {
			return false
		}
		return !crash.IsZero() && f.Crash.Key == crash.Key && f.Invariant == example.Invariant
	})
	cells := []Cell{example}
	for _, cell := range t.Cells {
		if example.Ending != "" && cell.Ending == example.Ending {
			cells = append(cells, cell)
		}
	}
	if i < 0 {
		t.Findings = append(t.Findings, Finding{Cell: example, Crash: crash, Cells: cells})
		return true
	}
	known := &t.Findings[i]
	known.Cells = append(known.Cells, cells...)
	if example.Ending != "" {
		known.Others++
	}
	return false
}

// shareCause takes the lines of two endings. Each cause has its own window, since the user may
// approve one and not the other.
func (t *Table) shareCause(a, b string) bool {
	first, second := t.ending(a), t.ending(b)
	return first != nil && second != nil && first.Cause == second.Cause
}

// Word is the outcome, in capitals.
func (f Finding) Word() string {
	if f.Ending != "" {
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
	return t != nil && slices.ContainsFunc(t.Findings, func(f Finding) bool { return f.Invariant == invariant })
}

// HasTold reports whether a cell is part of a finding.
func (t *Table) HasTold(cell Cell) bool {
	same := func(c Cell) bool { return c.Anchor() == cell.Anchor() }
	return slices.ContainsFunc(t.Findings, func(f Finding) bool { return slices.ContainsFunc(f.Cells, same) })
}
