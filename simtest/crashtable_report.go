package simtest

// What a Check does with its crash table: it fails the test, writes pages, and tells the gate.

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// linkTable gives each cell its command. If pages are written, it writes the table's, and one for
// each broken cell.
func (s *worldSearch) linkTable() {
	table := s.report.CrashTable
	if table == nil {
		return
	}
	table.Link(s.report.searched.options.Seed, func(trial search.Trial) string {
		command, _ := s.check.replayCommand(&finding.Failure{Outcome: &finding.Outcome{Seed: trial.Seed}}, trial.Plan)
		return command
	})
	if *reportDir == "" {
		return
	}
	for i, cell := range table.Cells {
		if cell.Runs > 0 && cell.Broken() {
			table.Cells[i].Page = filepath.Base(s.check.pagePath(cell.Anchor()))
		}
	}
	if err := s.writeTablePages(table); err != nil {
		s.t.Logf("no report of the crash table: %v", err)
	}
}

func (s *worldSearch) writeTablePages(table *CrashTable) error {
	searched := s.report.searched
	for i := range table.Cells {
		cell := &table.Cells[i]
		if cell.Page == "" {
			continue
		}
		result, err := searched.run(runner.Aside(crashtable.PlanOf(cell.FullPlan), searched.options.Seed))
		if err != nil {
			return err
		}
		failures := searched.failures(cell.Anchor(), result.Outcome)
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

// isBrief reports whether the findings of an application stand for its table. KeepGoing prints each
// failure instead of those.
func (r *Report) isBrief() bool {
	isVerbose := !testing.Testing() || testing.Verbose() || *listUntried
	return r.CrashTable.IsOfApplication() && !isVerbose && !r.searched.options.KeepGoing
}

// tableText also writes the file of approved outcomes, if that was asked for.
func (s *worldSearch) tableText(omittedReplays int) string {
	table, folder := s.report.CrashTable, runner.FolderOf(s.t.Name())
	var lines string
	switch verb := s.report.searched.options.records; {
	case verb != "":
		lines = crashtable.Record(table, folder, verb)
	case s.report.isBrief():
		lines = crashtable.Advice(table, folder)
	default:
		lines = table.HowToApprove(folder, false)
	}
	if s.report.isBrief() {
		totals := crashtable.Totals{Runs: s.report.Runs, Servers: s.report.Servers, OmittedReplays: omittedReplays}
		return crashtable.SummaryOf(table, totals) + lines
	}
	return table.Text(lines)
}

// printTable comes last, so that the table is what a terminal still shows. Like a part of a pass,
// it is shown without -v too.
func (s *worldSearch) printTable(omittedReplays int) {
	s.t.Helper()
	table := s.report.CrashTable
	if table == nil {
		return
	}
	text := s.tableText(omittedReplays)
	if table.Page != "" {
		text += "\npage      " + s.check.pagePath("crash table")
	}
	s.t.Log(text)
	for _, line := range table.KnownBugs() {
		notify(s.t, attribute.Accepted, line)
	}
	if s.report.timedOut {
		s.t.Error("some outcomes may be missing, since the test's -timeout was near; raise it")
	}
	if s.report.Status != Failed {
		s.report.searched.options.alsoWithoutV(text)
	}
	for _, part := range table.Parts() {
		if data, err := json.Marshal(part); err == nil {
			attribute.Set(s.t, attribute.Cell, string(data))
		}
	}
}

// Findings after the first few get no timeline, so that the table stays in sight.
const findingsWithTimeline, linesOfFinding = 2, 16

// printFindings fails the test for each finding of the table, and returns the other records.
func (s *worldSearch) printFindings(records []runner.Explained) []runner.Explained {
	s.t.Helper()
	table := s.report.CrashTable
	if table == nil {
		return records
	}
	check := s.check
	counts := map[string]int{} // by invariant
	told := 0
	if count := crashtable.CountByClass(table); count != "" {
		s.t.Log(count)
	}
	// A report's page and a kept plan are named in the block.
	isBrief := s.report.isBrief() && !attribute.UnderGate() && *reportDir == "" && os.Getenv(keepVariable) == ""
	for i := range table.Findings {
		found := &table.Findings[i]
		failure, isTraced := crashtable.FailureOf(found)
		if failure == nil {
			continue
		}
		record := &runner.Explained{Failure: failure}
		record.Record = runner.Record{Violation: failure.Violation, Seed: failure.Outcome.Seed, Plan: found.FullPlan}
		if isTraced {
			record = &records[0]
			records = records[1:]
		}
		told++
		if isBrief && !crashtable.HasBlock(table, found) {
			continue
		}
		counts[found.Invariant]++
		check.finding = counts[found.Invariant]
		record.Window = found.Crash
		var text string
		if found.Name != "" {
			record.Finding = found.Name
			record.Class = found.Severity
			record.IsMinor = found.IsMinor
			record.Cause = finding.Cause{Title: found.Headline, Keys: []string{s.t.Name() + "\n" + found.Name}, Place: finding.CodeOrTest}
			text = fmt.Sprintf("finding %d: %s", told, found.Story()) + record.Replay.Note() + check.commandsOf(found, record) + found.Choices()
			text += timelineForReport(record.Failure)
		} else {
			text = tellFinding(found, record, told <= findingsWithTimeline, isBrief) + check.replayLine(record)
		}
		text += check.writeReport(record, table) + keptLine(s.t, *record)
		record.Text = strings.ReplaceAll(text, "\n\n", "\n")
		if watcher := s.report.searched.options.watcher; watcher.hasInterrupted() {
			watcher.rescue(record.Text)
		} else {
			failWith(s.t, withIssuers(*record))
		}
	}
	if isBrief {
		s.printInBrief(table)
	}
	return records
}

func (s *worldSearch) printInBrief(table *CrashTable) {
	s.t.Helper()
	options := s.report.searched.options
	switch text := crashtable.InBrief(table, s.check.focusCommand(crashtable.Focus{Finding: "NAME"}, options.Seed)); {
	case text == "":
	case options.watcher.hasInterrupted():
		options.watcher.rescue(text)
	default:
		s.t.Error(strings.TrimSuffix(text, "\n"))
	}
}

// commandsOf returns the command that checks the finding of an application. That one prints the
// longer command of a single run.
func (c checkID) commandsOf(found *crashtable.Finding, record *runner.Explained) string {
	record.Reproduce, record.Flags = c.replayCommand(record.Failure, record.Failure.Outcome.Plan)
	if *focusFinding != "" {
		return "\ntimeline  " + record.Reproduce + "\n" + omittedFlags()
	}
	return "\nreproduce " + c.focusCommand(crashtable.FocusOn(found), record.Seed) + "\n" + omittedFlags()
}

// timelineForReport returns "" unless the gate runs the test, whose report has room for a timeline.
func timelineForReport(failure *finding.Failure) string {
	var text strings.Builder
	if attribute.UnderGate() && failure.Outcome.Journal != nil {
		_ = writeFailureTimeline(&text, failure, maxLines) // a strings.Builder does not fail
	}
	return text.String()
}

func tellFinding(found *crashtable.Finding, record *runner.Explained, isEarly, isBrief bool) string {
	const briefLines = 7 // the outer frames of a panic are those of a framework
	what := record.Violation.What
	if lines := strings.Split(what, "\n"); isBrief && len(lines) > briefLines+1 {
		what = strings.Join(lines[:briefLines], "\n") + "\n    and more, which -v shows"
	}
	failure := record.Failure
	var text strings.Builder
	fmt.Fprintf(&text, "%s: %s\n%s%s\n", found.Word(), what, found.Crash, found.Extent())
	fmt.Fprintf(&text, "violated: %s\n", record.Violation.PlainName())
	if found.Note != "" {
		fmt.Fprintf(&text, "note      %s\n", found.Note)
	}
	switch {
	case attribute.UnderGate():
		text.WriteString(timelineForReport(failure))
	case found.Crash.IsZero() && isEarly && found.Note == "": // the note explains it
		_ = writeFailureTimeline(&text, failure, linesOfFinding)
	}
	if !breaksOwnGuarantee(failure) {
		text.WriteString(acceptedNote(withoutNeedlessLosses(failure)))
	}
	if found.Outcome == history.Late || isEarly {
		text.WriteString(lateNote(failure))
	}
	// No restart helps a program that panics at once without any fault.
	failsToStart := len(failure.Outcome.Plan.Faults) == 0 && record.Violation.Time < time.Second
	if record.Violation.Property == noPanic && !failsToStart {
		text.WriteString("note      If your program panics in order to be restarted, or to fail a request, set Options.AllowPanics.\n")
	}
	if isEarly {
		text.WriteString(isolationNote(failure))
	}
	return text.String() + record.Replay.Note()
}
