package reports

// The crash tables of the engine and of packages queuetest and locktest, in the gate's summary.

import (
	"fmt"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

// CrashTable is the same type as simtest.CrashTable.
type CrashTable = crashtable.Table

// TestTable is the crash table of one test.
type TestTable struct {
	Test  string     `json:"test"`
	Table CrashTable `json:"table"`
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
