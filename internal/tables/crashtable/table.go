// Package crashtable is what packages queuetest, locktest and servicetest share. A crash table has
// a row for each window of a protocol and a column for each fault, and says what came of that fault
// in that window.
//
// A front end describes its world as a [Subject], and its [Driver] records each [Run] for the
// checkers of package history. A [Planner] turns the windows of each fault-free run into faults.
// A [Filler] runs those before the general search, and adds each [Verdict] to a [Cell].
package crashtable

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// Table is the crash table of one test.
type Table struct {
	// Title says what was tested, such as "job queue".
	Title string `json:"title"`
	// Cells lists the cells row by row.
	Cells []Cell `json:"cells"`
	// Page is the file of the table's HTML page, if one was written.
	Page string `json:"page,omitempty"`
	// Claims lists what the test has claimed.
	Claims []TableClaim `json:"claims,omitempty"`
	// Found lists what the search after the table has found, and no cell shows. Each has the Window
	// "in the search".
	Found []Cell `json:"found,omitempty"`
	// Reference says what an application does without faults, and Endings how else it has ended.
	Reference []string `json:"reference,omitempty"`
	Endings   []Ending `json:"endings,omitempty"`
	// Remarks names the user's lines about those that match nothing.
	Remarks []string `json:"remarks,omitempty"`
	// Findings has each bug behind the Endings once. Those behind other cells follow only while a
	// Check reports.
	Findings []Finding `json:"findings,omitempty"`
	// Key replaces the legend of a table whose cells have their own Text, as that of the engine
	// does.
	Key string `json:"key,omitempty"`

	// scenes, differing and unchecked are those of the Subject.
	scenes    []Scene
	differing []string
	unchecked Unchecked
	// review is set if every run of an application has its verdict.
	review *outcome.Review
}

// TableClaim is a claim of the test.
type TableClaim struct {
	// Name has the field of the claims, with its value unless that is true.
	Name string `json:"name"`
	// Unchecked is empty if a run has exercised the claim. Otherwise it says what that takes.
	Unchecked string `json:"unchecked,omitempty"`
}

// Cell is what one kind of fault has led to in one window.
type Cell struct {
	// Window names the row, and Fault the column.
	Window string `json:"window"`
	Fault  string `json:"fault"`
	// Text, if set, is the label of the cell.
	Text string `json:"text,omitempty"`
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
	// Usual says that a run has the harm that it has without a fault too. Outcome leaves that out.
	Usual bool `json:"usual,omitempty"`
	// Outcomes lists all outcomes of the runs, with commas between them. It is set only in the
	// column "no fault".
	Outcomes string `json:"outcomes,omitempty"`
	// What describes the outcome in one line.
	What string `json:"what,omitempty"`
	// Ending is the Line of that outcome among the table's Endings, if it is one of those.
	Ending string `json:"ending,omitempty"`
	// Recovery is the longest that the work which the fault has hit waited once that was over.
	Recovery time.Duration `json:"recovery"`
	// Plan is the fault of the worst run, with its scene. It is empty if that run has no fault,
	// several, or a generated workload. FullPlan is the plan of that run in any case. Either is fit
	// for Options.Plan. Reproduce is the command that prints its timeline.
	Plan      string `json:"plan,omitempty"`
	FullPlan  string `json:"full_plan,omitempty"`
	Reproduce string `json:"reproduce,omitempty"`
	// Seed is that of the run, if it is not the one of the options.
	Seed uint64 `json:"seed,omitempty"`
	// Page is the file of that run's HTML page, if one was written.
	Page string `json:"page,omitempty"`

	// closed is when the run of FullPlan has sent its last SIGTERM, or 0.
	closed time.Duration
}

// Broken reports whether the cell fails the test.
func (c Cell) Broken() bool { return c.Invariant != "" && !c.Accepted }

// The labels of the cells that have no outcome.
const (
	labelOK       = "ok"
	labelUsual    = "same"
	labelNoPlan   = "-"
	labelExcluded = "off"
	labelNotRun   = "not run"
	labelPartial  = "partial"
)

// Label is the text of the cell. It is "ok" only if every plan has run.
func (c Cell) Label() string {
	recovery := fmt.Sprintf(" %.0fs", c.Recovery.Seconds())
	if history.NeverEnds(c.Outcome) || c.Fault == noFault || c.Ending != "" {
		recovery = ""
	}
	switch {
	case c.Text != "":
		return c.Text
	case c.Broken():
		return strings.ToUpper(c.Outcome) + recovery
	case c.Plans == 0 && c.Excluded:
		return labelExcluded
	case c.Plans == 0:
		return labelNoPlan
	case c.Runs == 0:
		return labelNotRun
	case c.Runs < c.Plans, c.Excluded:
		return labelPartial
	case c.Accepted:
		return c.Outcome + "*" + recovery
	case c.Outcome != "":
		return c.Outcome + recovery
	case c.Usual:
		return labelUsual + recovery
	}
	return labelOK + recovery
}

// Class is the style of the cell on a page: "broken", "harm" for harm that fails no test, "ok", or
// "unchecked" for a cell that lacks runs.
func (c Cell) Class() string {
	switch {
	case c.Broken():
		return "broken"
	case c.Outcome != "", c.Usual:
		return "harm"
	case c.Runs == 0, c.Runs < c.Plans, c.Excluded:
		return "unchecked"
	}
	return "ok"
}

// Cell returns the cell of a window and a fault, or nil.
func (t *Table) Cell(window, fault string) *Cell {
	i := t.index(window, fault)
	if i < 0 {
		return nil
	}
	return &t.Cells[i]
}

func (t *Table) index(window, fault string) int {
	return slices.IndexFunc(t.Cells, func(c Cell) bool { return c.Window == window && c.Fault == fault })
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

// ShownRows is Rows without the columns that have no run.
func (t *Table) ShownRows() [][]Cell {
	rows := t.Rows()
	for i := range rows {
		rows[i] = slices.DeleteFunc(rows[i], func(c Cell) bool { return t.emptyLabel(c.Fault) != "" })
	}
	return rows
}

// EmptyColumns names those columns, or returns "".
func (t *Table) EmptyColumns() string {
	var parts []string
	for _, label := range []string{labelNotRun, labelExcluded, labelNoPlan} {
		var names []string
		for _, cell := range t.Cells {
			if cell.Window == t.Cells[0].Window && t.emptyLabel(cell.Fault) == label {
				names = append(names, cell.Fault)
			}
		}
		if len(names) > 0 {
			parts = append(parts, fmt.Sprintf("%s (%s)", strings.Join(names, ", "), label))
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return "columns without a run: " + strings.Join(parts, "; ")
}

// emptyLabel says why a column has no run, or returns "" if it has one.
func (t *Table) emptyLabel(column string) string {
	var labels []string
	for _, cell := range t.Cells {
		switch {
		case cell.Fault != column:
		case cell.Runs > 0 || cell.Text != "" || cell.Outcome != "" || t.Key != "":
			return ""
		case !t.failsAnyway(cell.Window):
			labels = append(labels, cell.Label())
		}
	}
	switch {
	case len(labels) == 0 || slices.Contains(labels, labelNotRun):
		return labelNotRun
	case slices.Contains(labels, labelExcluded):
		return labelExcluded
	}
	return labelNoPlan
}

// failsAnyway reports whether a row fails without a fault, which says nothing about its columns.
func (t *Table) failsAnyway(window string) bool {
	cell := t.Cell(window, noFault)
	return cell != nil && cell.Broken()
}

// Runs counts the runs with a fault that the table is made of.
func (t *Table) Runs() int {
	runs := 0
	for _, cell := range t.Cells {
		if cell.Fault != noFault { // several rows show the same run there
			runs += cell.Runs
		}
	}
	return runs
}

// String formats the table for a terminal.
func (t *Table) String() string {
	var grid strings.Builder
	out := tabwriter.NewWriter(&grid, 0, 0, 2, ' ', 0)
	for i, row := range t.ShownRows() {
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
	lines := []string{t.Legend()}
	if empty := t.EmptyColumns(); empty != "" {
		lines = slices.Insert(lines, 0, empty)
	}
	for _, meaning := range t.Meanings() {
		lines = append(lines, meaning.Outcome+": "+meaning.Text)
	}
	return text + strings.Join(append(lines, t.Notes()...), "\n")
}

// Commands lists the cells that have a story, each with the command that prints its timeline.
func (t *Table) Commands() string {
	var text strings.Builder
	for _, cell := range slices.Concat(t.Cells, t.Found) {
		switch {
		case cell.Outcome != "":
			fmt.Fprintf(&text, "%s, %s: %s\n  %s\n", cell.Window, cell.Fault, cell.What, cell.Reproduce)
		case cell.Text != "" && cell.Reproduce != "":
			fmt.Fprintf(&text, "  %s\n", cell.Reproduce)
		case cell.Text != "" && cell.Broken():
			fmt.Fprintf(&text, "    %s\n", cell.What)
		}
	}
	return text.String()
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
