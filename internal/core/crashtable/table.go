// Package crashtable is what packages queuetest and locktest share. A crash table has a row for
// each window of a protocol and a column for each fault, and says what came of that fault in that
// window.
//
// A front end describes its world as a [Subject], and judges each run through a [Run]. [Plans]
// turns the windows of the fault-free run into single faults. Package simtest runs those before its
// general search, and adds each [Verdict] to a [Cell].
package crashtable

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// Table is the crash table of one test.
type Table struct {
	// Title says what was tested, such as "job queue".
	Title string `json:"title"`
	// Cells lists the cells row by row.
	Cells []Cell `json:"cells"`
	// Page is the file of the table's HTML page, if one was written.
	Page string `json:"page,omitempty"`
}

// Cell is what one kind of fault has led to in one window.
type Cell struct {
	// Window names the row, and Fault the column.
	Window string `json:"window"`
	Fault  string `json:"fault"`
	// Plans counts the plans of the cell, and Runs those whose fault has fired and that have a
	// verdict.
	Plans int `json:"plans"`
	Runs  int `json:"runs"`
	// Excluded says that the options leave out a plan of the cell.
	Excluded bool `json:"excluded,omitempty"`
	// Outcome is the worst of the runs, such as "lost". It is empty if none has done harm.
	Outcome string `json:"outcome,omitempty"`
	// Invariant is the invariant that the worst run violates. It is empty if the claims allow the
	// outcome. Accepted says that the options accept the violation.
	Invariant string `json:"invariant,omitempty"`
	Accepted  bool   `json:"accepted,omitempty"`
	// What describes the outcome in one line.
	What string `json:"what,omitempty"`
	// Recovery is the longest wait for progress once the fault was over.
	Recovery time.Duration `json:"recovery"`
	// Plan is the fault of the worst run, and Reproduce is the command that prints its timeline.
	Plan      string `json:"plan,omitempty"`
	Reproduce string `json:"reproduce,omitempty"`
	// Page is the file of that run's HTML page, if one was written.
	Page string `json:"page,omitempty"`
}

// Broken reports whether the cell fails the test.
func (c Cell) Broken() bool { return c.Invariant != "" && !c.Accepted }

// The labels of the cells that have no outcome.
const (
	labelOK       = "ok"
	labelNoPlan   = "-"
	labelExcluded = "off"
	labelNotRun   = "not run"
	labelPartial  = "partial"
)

// Label is the text of the cell. It is "ok" only if every plan has run.
func (c Cell) Label() string {
	recovery := fmt.Sprintf(" %.0fs", c.Recovery.Seconds())
	if c.Outcome == Lost || c.Outcome == Halted {
		recovery = ""
	}
	switch {
	case c.Broken():
		return strings.ToUpper(c.Outcome) + recovery
	case c.Plans == 0 && c.Excluded:
		return labelExcluded
	case c.Plans == 0:
		return labelNoPlan
	case c.Runs == 0:
		return labelNotRun
	case c.Runs < c.Plans:
		return labelPartial
	case c.Accepted:
		return c.Outcome + "*" + recovery
	case c.Outcome != "":
		return c.Outcome + recovery
	}
	return labelOK + recovery
}

// Cell returns the cell of a window and a fault, or nil.
func (t *Table) Cell(window, fault string) *Cell {
	i := slices.IndexFunc(t.Cells, func(c Cell) bool { return c.Window == window && c.Fault == fault })
	if i < 0 {
		return nil
	}
	return &t.Cells[i]
}

// Rows returns the cells of each window.
func (t *Table) Rows() [][]Cell {
	var rows [][]Cell
	for i, cell := range t.Cells {
		if i == 0 || cell.Window != t.Cells[i-1].Window {
			rows = append(rows, nil)
		}
		rows[len(rows)-1] = append(rows[len(rows)-1], cell)
	}
	return rows
}

// Runs counts the runs that the table is made of.
func (t *Table) Runs() int {
	runs := 0
	for _, cell := range t.Cells {
		runs += cell.Runs
	}
	return runs
}

// Legend explains the labels that the table uses.
func (t *Table) Legend() string {
	legend := []string{"Times are the longest wait after the fault."}
	explain := func(text string, applies func(Cell) bool) {
		if slices.ContainsFunc(t.Cells, applies) {
			legend = append(legend, text)
		}
	}
	labelled := func(label string) func(Cell) bool {
		return func(c Cell) bool { return c.Label() == label }
	}
	explain("CAPITALS break a claim.", Cell.Broken)
	explain("* is accepted.", func(c Cell) bool { return c.Accepted })
	explain(`"-" was not reached: the fault has no place there.`, labelled(labelNoPlan))
	explain(`"off" is left out by the options.`, labelled(labelExcluded))
	explain(`"not run" has no finished run.`, labelled(labelNotRun))
	explain(`"partial" lacks some of its runs.`, labelled(labelPartial))
	return strings.Join(legend, " ")
}

// String formats the table for a terminal.
func (t *Table) String() string {
	var grid strings.Builder
	out := tabwriter.NewWriter(&grid, 0, 0, 2, ' ', 0)
	for i, row := range t.Rows() {
		if i == 0 {
			fmt.Fprint(out, header(row))
		}
		fmt.Fprint(out, row[0].Window)
		for _, cell := range row {
			fmt.Fprint(out, "\t", cell.Label())
		}
		fmt.Fprintln(out)
	}
	_ = out.Flush() // a strings.Builder does not fail
	text := fmt.Sprintf("crash table of the %s, from %d runs:\n", t.Title, t.Runs())
	for line := range strings.Lines(grid.String()) {
		text += strings.TrimRight(line, " \n") + "\n"
	}
	return text + t.Legend()
}

// header puts the names of the columns on two lines, which keeps the table narrow.
func header(row []Cell) string {
	var upper, lower string
	for _, cell := range row {
		first, rest, twoWords := strings.Cut(cell.Fault, " ")
		if !twoWords {
			first, rest = "", first
		}
		upper += "\t" + first
		lower += "\t" + rest
	}
	return upper + "\n" + lower + "\n"
}

// Anchor identifies the cell on a page, and in the name of a file.
func (c Cell) Anchor() string { return strings.ReplaceAll(c.Window+" "+c.Fault, " ", "-") }
