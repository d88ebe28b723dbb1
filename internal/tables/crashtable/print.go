package crashtable

// A table in the terminal, and for the gate.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// Link gives each cell, outcome and finding the command that replays its run. seed is that of the
// table.
func (t *Table) Link(seed uint64, commandOf func(search.Trial) string) {
	command := func(seed uint64, plan string) string { return commandOf(search.Trial{Plan: PlanOf(plan), Seed: seed}) }
	for i, cell := range t.Cells {
		if cell.Runs > 0 {
			t.Cells[i].Reproduce = command(seed, cell.FullPlan)
		}
	}
	for i, found := range t.Found {
		t.Found[i].Reproduce = command(found.Seed, found.FullPlan)
	}
	for i, ending := range t.Endings {
		t.Endings[i].Reproduce = command(seed, ending.Plan)
	}
	for i, found := range t.Findings {
		t.Findings[i].Reproduce = command(seed, found.FullPlan)
	}
}

// Text is String with the commands of a linked table. approval is the result of HowToApprove.
func (t *Table) Text(approval string) string {
	text := t.String() + t.cellCommands() + approval
	for _, found := range t.Found {
		text += fmt.Sprintf("\n%s: %s\n  %s", found.Window, found.Label(), found.Reproduce)
	}
	return text
}

// Parts divides the table for the gate, since test2json takes only short lines for attributes.
func (t *Table) Parts() (parts []Table) {
	for _, cell := range t.Cells {
		cell.What = clip.To(cell.What, 400)
		cell.Ending = clip.To(cell.Ending, 400)
		parts = append(parts, Table{Title: t.Title, Page: t.Page, Cells: []Cell{cell}})
	}
	for _, found := range t.Found {
		found.What = clip.To(found.What, 400)
		found.FullPlan = "" // Reproduce has it
		parts = append(parts, Table{Title: t.Title, Found: []Cell{found}})
	}
	for _, line := range t.Reference {
		parts = append(parts, Table{Title: t.Title, Reference: []string{clip.To(line, 1000)}})
	}
	for _, ending := range t.Endings {
		ending.What = clip.To(ending.What, 1000)
		ending.Line = clip.To(ending.Line, 1000)
		ending.Difference = clip.To(ending.Difference, 500)
		ending.Diff = clip.To(ending.Diff, 500)
		parts = append(parts, Table{Title: t.Title, Endings: []Ending{ending}})
	}
	for _, found := range t.Findings {
		if found.Name != "" {
			parts = append(parts, found.parts(t.Title)...)
		}
	}
	for _, remark := range t.Remarks {
		parts = append(parts, Table{Title: t.Title, Remarks: []string{clip.To(remark, 1000)}})
	}
	for _, claim := range t.Claims {
		parts = append(parts, Table{Title: t.Title, Claims: []TableClaim{claim}})
	}
	return parts
}

// parts gives each approval a part of its own, which has a finding without a name.
func (f Finding) parts(title string) []Table {
	approved := f.Approved
	f.Approved = nil
	f.Ending = clip.To(f.Ending, 200)
	f.Harms = firstOf(f.Harms, maxHarms, "differences")
	f.Worst = firstOf(f.Worst, maxHarms, "differences")
	f.Diff = firstOf(f.Diff, maxValues, "values")
	parts := []Table{{Title: title, Findings: []Finding{f}}}
	for _, line := range approved {
		parts = append(parts, Table{Title: title, Findings: []Finding{{Approved: []string{line}}}})
	}
	return parts
}

// JoinFindings adds those of a result of Parts to a table.
func JoinFindings(t *Table, part Table) {
	for _, f := range part.Findings {
		if f.Name != "" {
			t.Findings = append(t.Findings, f)
		} else if last := len(t.Findings) - 1; last >= 0 {
			t.Findings[last].Approved = append(t.Findings[last].Approved, f.Approved...)
		}
	}
}

// PlanOf parses the plan of a cell.
func PlanOf(text string) faults.Plan {
	plan, _ := faults.Parse(text) // it is the text of a plan that has run
	return plan
}

// cellCommands lists the plan of each cell that breaks a claim. A table without any lists one plan
// for each outcome that it has.
func (t *Table) cellCommands() string {
	cells := slices.DeleteFunc(slices.Clone(t.Cells), func(c Cell) bool { return !c.Broken() })
	if len(cells) == 0 {
		for _, cell := range t.Cells {
			if cell.Outcome != "" && !slices.ContainsFunc(cells, func(c Cell) bool { return c.Outcome == cell.Outcome }) {
				cells = append(cells, cell)
			}
		}
	}
	cells = slices.DeleteFunc(cells, func(c Cell) bool { return c.Ending != "" || t.HasTold(c) }) // each is listed once
	if len(cells) == 0 {
		return ""
	}
	command, _, _ := strings.Cut(cells[0].Reproduce, " -simtest.plan")
	text := "\n\nFor the timeline of a cell, add its plan to: " + command
	for i, cell := range cells {
		repeats := func(c Cell) bool { return c.Fault == cell.Fault && c.What == cell.What }
		if len(PlanOf(cell.FullPlan).Faults) == 0 && slices.ContainsFunc(cells[:i], repeats) {
			continue
		}
		text += fmt.Sprintf("\n%s, %s: %s\n  %s", cell.Window, cell.Fault, cell.Label(), strings.TrimPrefix(cell.Reproduce, command+" "))
		text += "\n  " + clip.ToTerminal(timeline.Printable(whatHappened(cell)))
	}
	return text
}

// whatHappened also names an invariant that is not the table's own.
func whatHappened(cell Cell) string {
	if cell.Outcome == Fails && cell.Invariant != "" {
		return cell.Invariant + ": " + cell.What
	}
	return cell.What
}
