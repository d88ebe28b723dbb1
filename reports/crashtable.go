package reports

// The crash tables of the engine and of packages queuetest and locktest, in the gate's summary.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// CrashTable is the same type as simtest.CrashTable.
type CrashTable = crashtable.Table

// TestTable is the crash table of one test.
type TestTable struct {
	Test  string     `json:"test"`
	Table CrashTable `json:"table"`
	// Runs has what the overview shows for the rows of a table of real processes.
	Runs []RowRun `json:"-"`
}

// RowRun is the run behind a row of a crash table.
type RowRun struct {
	Window string
	// Page is the file of its page. A run without one has its Timeline in the overview, as text.
	Page, Timeline string
	Reproduce      string
}

// WriteEngineTable writes the results of the table's runs, a page for each, and an index.html that
// leads with the table.
func WriteEngineTable(folder string, table *CrashTable, runs []*scenarios.Run) error {
	if err := os.MkdirAll(folder, 0o777); err != nil {
		return err
	}
	var results []Result
	for _, run := range runs {
		result := Checked(run, scenarios.Bug{})
		result.Page = run.Scenario.Name + ".html"
		p := PageOf(run, scenarios.Bug{}, result)
		p.HasIndex = true
		if err := writeFile(filepath.Join(folder, result.Page), p.Write); err != nil {
			return err
		}
		results = append(results, result)
	}
	results[0].CrashTables = []TestTable{{Test: "the engine", Table: *table}}
	if err := WriteFiles(folder, results); err != nil {
		return err
	}
	o := overviewOf(reportOf(results))
	o.Table = table
	return writeFile(filepath.Join(folder, "index.html"), o.write)
}

// markdown returns the table, and the commands of the cells that have an outcome.
func (t TestTable) markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n### Crash table of %s\n\n", escapeCell(t.Test))
	for i, row := range t.Table.Rows() {
		if i == 0 {
			b.WriteString("| |")
			for _, cell := range row {
				fmt.Fprintf(&b, " %s |", escapeCell(cell.Fault))
			}
			fmt.Fprintf(&b, "\n|%s\n", strings.Repeat("---|", len(row)+1))
		}
		fmt.Fprintf(&b, "| %s |", escapeCell(row[0].Window))
		for _, cell := range row {
			label := escapeCell(cell.Label())
			if cell.Broken() {
				label = "❌ **" + label + "**"
			}
			fmt.Fprintf(&b, " %s |", label)
		}
		b.WriteString("\n")
	}
	fmt.Fprintf(&b, "\n%s\n", escapeCell(t.Table.Legend()))
	for _, note := range t.Table.Notes() {
		fmt.Fprintf(&b, "\n%s\n", escapeCell(note))
	}
	if commands := t.Table.Commands(); commands != "" {
		fence := fenceFor(commands)
		fmt.Fprintf(&b, "\n<details><summary>The commands that print the timelines</summary>\n\n%stext\n%s%s\n\n</details>\n",
			fence, commands, fence)
	}
	return b.String()
}
