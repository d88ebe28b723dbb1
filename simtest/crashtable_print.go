package simtest

// A crash table in the terminal, on pages and for the gate.

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/page"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// linkTable gives each cell its command. If pages are written, it writes the table's, and one for
// each broken cell.
func (s *worldSearch) linkTable() {
	table := s.report.CrashTable
	if table == nil {
		return
	}
	seed := s.report.searched.options.Seed
	for i := range table.Cells {
		cell := &table.Cells[i]
		if cell.Runs == 0 {
			continue
		}
		cell.Reproduce = s.commandOf(seed, cell.FullPlan)
		if cell.Broken() && *reportDir != "" {
			cell.Page = filepath.Base(s.check.pagePath(cell.Anchor()))
		}
	}
	for i, found := range table.Found {
		table.Found[i].Reproduce = s.commandOf(found.Seed, found.FullPlan)
	}
	for i, ending := range table.Endings {
		table.Endings[i].Reproduce = s.commandOf(seed, ending.Plan)
	}
	for i, found := range table.Findings {
		table.Findings[i].Reproduce = s.commandOf(seed, found.FullPlan)
	}
	if *reportDir == "" {
		return
	}
	if err := s.writeTablePages(table); err != nil {
		s.t.Logf("no report of the crash table: %v", err)
	}
}

// commandOf returns the command that replays a run of the table.
func (s *worldSearch) commandOf(seed uint64, plan string) string {
	run := &finding.Failure{Outcome: &finding.Outcome{Seed: seed}}
	command, _ := s.check.replayCommand(run, planOf(plan))
	return command
}

func planOf(text string) faults.Plan {
	plan, _ := faults.Parse(text) // it is the text of a plan that has run
	return plan
}

func (s *worldSearch) writeTablePages(table *CrashTable) error {
	searched := s.report.searched
	searched.rerun = true
	searched.uncounted = true
	for i := range table.Cells {
		cell := &table.Cells[i]
		if cell.Page == "" {
			continue
		}
		outcome, err := searched.Run(planOf(cell.FullPlan), searched.options.Seed, world.Hooks{})
		if err != nil {
			return err
		}
		failures := searched.failures(cell.Anchor(), outcome)
		k := slices.IndexFunc(failures, func(f finding.Failure) bool { return f.Violation.PlainName() == cell.Invariant })
		if k < 0 { // the run does not repeat, which the result says elsewhere
			cell.Page = ""
			continue
		}
		record := &runner.Explained{Failure: &failures[k]}
		record.Window = windowOf(record.Failure)
		if err := s.check.writeFailurePage(s.check.pagePath(cell.Anchor()), record, table); err != nil {
			return err
		}
	}
	var html strings.Builder
	if err := page.WriteTable(&html, s.check.title(), table); err != nil {
		return err
	}
	path := s.check.pagePath("crash table")
	if err := writePage(path, html.String()); err != nil {
		return err
	}
	table.Page = filepath.Base(path)
	return nil
}

// printTable comes last, so that the table is what a terminal still shows. Like a part of a pass,
// it is shown without -v too.
func (s *worldSearch) printTable() {
	s.t.Helper()
	table := s.report.CrashTable
	if table == nil {
		return
	}
	text := table.String() + cellCommands(table) + s.howToApprove(table)
	for _, found := range table.Found {
		text += fmt.Sprintf("\n%s: %s\n  %s", found.Window, found.Label(), found.Reproduce)
	}
	if table.Page != "" {
		text += "\npage      " + s.check.pagePath("crash table")
	}
	s.t.Log(text)
	if s.report.timedOut {
		s.t.Error("some outcomes may be missing, since " + s.report.Cut)
	}
	if s.report.Status != Failed {
		s.report.searched.options.alsoWithoutV(text)
	}
	// test2json takes only short lines for attributes, so the gate gets the table in parts.
	for _, cell := range table.Cells {
		cell.What = clip.To(cell.What, 400)
		cell.Ending = clip.To(cell.Ending, 400)
		s.sendPart(CrashTable{Title: table.Title, Page: table.Page, Cells: []CrashCell{cell}})
	}
	for _, found := range table.Found {
		found.What = clip.To(found.What, 400)
		found.FullPlan = "" // Reproduce has it
		s.sendPart(CrashTable{Title: table.Title, Found: []CrashCell{found}})
	}
	for _, line := range table.Reference {
		s.sendPart(CrashTable{Title: table.Title, Reference: []string{clip.To(line, 1000)}})
	}
	for _, ending := range table.Endings {
		ending.What = clip.To(ending.What, 1000)
		ending.Line = clip.To(ending.Line, 1000)
		s.sendPart(CrashTable{Title: table.Title, Endings: []CrashEnding{ending}})
	}
	for _, claim := range table.Claims {
		s.sendPart(CrashTable{Title: table.Title, Claims: []CrashClaim{claim}})
	}
}

func (s *worldSearch) sendPart(part CrashTable) {
	if data, err := json.Marshal(part); err == nil {
		attribute.Set(s.t, attribute.Cell, string(data))
	}
}

// cellCommands lists the plan of each cell that breaks a claim. A table without any lists one plan
// for each outcome that it has.
func cellCommands(table *CrashTable) string {
	cells := slices.DeleteFunc(slices.Clone(table.Cells), func(c CrashCell) bool { return !c.Broken() })
	if len(cells) == 0 {
		for _, cell := range table.Cells {
			if cell.Outcome != "" && !slices.ContainsFunc(cells, func(c CrashCell) bool { return c.Outcome == cell.Outcome }) {
				cells = append(cells, cell)
			}
		}
	}
	cells = slices.DeleteFunc(cells, func(c CrashCell) bool { return c.Ending != "" || table.HasTold(c) }) // each is listed once
	if len(cells) == 0 {
		return ""
	}
	command, _, _ := strings.Cut(cells[0].Reproduce, " -simtest.plan")
	text := "\n\nFor the timeline of a cell, add its plan to: " + command
	for i, cell := range cells {
		repeats := func(c CrashCell) bool { return c.Fault == cell.Fault && c.What == cell.What }
		if len(planOf(cell.FullPlan).Faults) == 0 && slices.ContainsFunc(cells[:i], repeats) {
			continue
		}
		text += fmt.Sprintf("\n%s, %s: %s\n  %s", cell.Window, cell.Fault, cell.Label(), strings.TrimPrefix(cell.Reproduce, command+" "))
		text += "\n  " + fitted(timeline.Printable(whatHappened(cell)))
	}
	return text
}

// whatHappened also names an invariant that is not the table's own.
func whatHappened(cell CrashCell) string {
	if cell.Outcome == crashtable.Fails && cell.Invariant != "" {
		return cell.Invariant + ": " + cell.What
	}
	return cell.What
}
