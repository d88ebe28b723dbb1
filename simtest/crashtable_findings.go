package simtest

// The findings of a crash table, each with its crash window. Only a Check that fails looks for
// them.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// tableFailures sets the table's Findings, and returns a failure for each, in the same order.
func (r *Report) tableFailures() (failures []finding.Failure) {
	table := r.CrashTable
	if table == nil || len(r.failures) == 0 {
		return nil
	}
	examples := table.Examples()
	traced := make([]*finding.Failure, len(examples))
	windows := make([]window.Window, len(examples))
	var finder window.Finder
	_ = search.Each(len(examples), func(i int) error { // it returns no error
		traced[i], windows[i] = r.trace(&finder, &examples[i])
		return nil
	})
	for i, example := range examples {
		if traced[i] != nil && table.AddExample(example, windows[i]) {
			failures = append(failures, *traced[i])
		}
	}
	return failures
}

// trace returns nil if the failure of a cell does not repeat, or if time is up. It is then reported
// like any other.
func (r *Report) trace(finder *window.Finder, cell *CrashCell) (*finding.Failure, window.Window) {
	isOfCell := func(v finding.Violation) bool { return v.PlainName() == cell.Invariant }
	i := slices.IndexFunc(r.failures, func(f finding.Failure) bool { return isOfCell(f.Violation) && f.Outcome.Plan.String() == cell.FullPlan })
	if i < 0 || r.searched.seen.isCutOff() {
		return nil, window.Window{}
	}
	failure := r.failures[i]
	trace, err := window.TraceOf(failure.Subject, failure.Outcome.Plan, failure.Outcome.Seed)
	if err != nil || !slices.ContainsFunc(trace.Outcome.Violations, isOfCell) {
		return nil, window.Window{}
	}
	trace.Outcome.Took = failure.Outcome.Took // tracing is slower
	failure.Outcome = trace.Outcome
	failure.Shrunk = failure.Outcome.Plan.Workload == nil // the other plans of a table are minimal
	crash := finder.Find(&failure, trace)
	switch {
	case !crash.IsZero() || len(failure.Outcome.Plan.Faults) > 0:
	case cell.Outcome == history.Twice:
		crash = trace.Repeated(failure.Violation.What)
	default:
		crash = trace.Declined()
	}
	return &failure, crash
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
	for i := range table.Findings {
		found, record := &table.Findings[i], &records[i]
		record.Window = found.Crash
		check.finding = 1 + len(slices.DeleteFunc(slices.Clone(records[:i]), func(r runner.Explained) bool {
			return r.Violation.Property != record.Violation.Property
		}))
		text := tellFinding(found, record, i < findingsWithTimeline) + check.replayLine(record)
		text += check.writeReport(record, table) + keptLine(s.t, *record)
		record.Text = strings.ReplaceAll(text, "\n\n", "\n")
		failWith(s.t, withIssuers(*record))
	}
	return records[len(table.Findings):]
}

func tellFinding(found *crashtable.Finding, record *runner.Explained, isEarly bool) string {
	failure := record.Failure
	var text strings.Builder
	fmt.Fprintf(&text, "%s: %s\n%s%s\n", found.Word(), record.Violation.What, found.Crash, found.Extent())
	if found.Others > 0 {
		fmt.Fprintf(&text, "also      the window of %d of the outcomes below the table\n", found.Others)
	}
	fmt.Fprintf(&text, "violated: %s\n", record.Violation.PlainName())
	switch {
	case attribute.WantsRecords(): // a report has room
		_ = writeFailureTimeline(&text, failure, maxLines) // a strings.Builder does not fail
	case found.Crash.IsZero() && found.Ending == "" && isEarly:
		_ = writeFailureTimeline(&text, failure, linesOfFinding)
	}
	if !breaksOwnGuarantee(failure) {
		text.WriteString(acceptedNote(withoutNeedlessLosses(failure)))
	}
	if found.Outcome == history.Late || isEarly {
		text.WriteString(lateNote(failure))
	}
	if record.Violation.Property == noPanic {
		text.WriteString("note      If your program panics in order to be restarted, set Options.AllowPanics.\n")
	}
	if isEarly {
		text.WriteString(isolationNote(failure))
	}
	return text.String() + record.Replay.Note()
}
