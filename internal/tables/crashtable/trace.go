package crashtable

// Finding the crash window of each finding. Only a Check that fails does that.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// Trace completes the table's Findings, and returns the failures of those that it has replayed, in
// the same order. The table may be nil. A broken cell for which no time is left gets no finding.
func (t *Table) Trace(failures []finding.Failure, time *budget.Budget) []finding.Failure {
	if t == nil || len(failures) == 0 {
		return nil
	}
	all := t.Findings
	for _, cell := range t.Examples() {
		all = append(all, Finding{Cell: cell})
	}
	return t.traceAll(all, failures, time)
}

// TraceAsked is Trace for the command of a finding, which tells no other broken cell.
func (t *Table) TraceAsked(failures []finding.Failure, time *budget.Budget) []finding.Failure {
	return t.traceAll(t.Findings, failures, time)
}

func (t *Table) traceAll(all []Finding, failures []finding.Failure, time *budget.Budget) (told []finding.Failure) {
	var finder window.Finder
	_ = search.Each(len(all), func(i int) error { // it returns no error
		all[i].findFailure(failures)
		mayExplain := time.MayExplain() || (i < maxBlocks && all[i].example != nil)
		switch {
		case all[i].failure == nil:
		case mayExplain && time.Fits(costOfWindow*all[i].failure.Outcome.Took):
			t.trace(&finder, &all[i])
		default:
			all[i].Note = "The test came close to -timeout, so it was not replayed."
		}
		return nil
	})
	t.Findings = nil
	for _, f := range all {
		switch {
		case f.example != nil:
			t.Findings = append(t.Findings, f)
		case !f.isTraced || !t.addExample(f):
			continue
		}
		if f.isTraced {
			told = append(told, *f.failure)
		} else if ending := t.ending(f.Ending); ending != nil && f.hasDiverged {
			ending.DoesNotReplay = true
		}
	}
	return told
}

// costOfWindow is that of two traced runs, in plain runs and with a margin.
const costOfWindow = 4

const doesNotReplay = "It does not replay: a second run of its plan has ended otherwise. Runs may share a package variable."

func (f *Finding) shows(v finding.Violation) bool {
	return v.PlainName() == f.Invariant && (f.example == nil || v.Subject == f.example.Outcome.Line())
}

func (f *Finding) findFailure(failures []finding.Failure) {
	i := slices.IndexFunc(failures, func(one finding.Failure) bool {
		return f.shows(one.Violation) && one.Outcome.Plan.String() == f.FullPlan
	})
	if i >= 0 && !f.IsKnown {
		f.failure = new(failures[i])
	}
}

// trace replays the failure of a finding with the stack of each call.
func (t *Table) trace(finder *window.Finder, f *Finding) {
	failure := f.failure
	run, err := window.TraceOf(failure.Subject, failure.Outcome.Plan, failure.Outcome.Seed)
	if err != nil {
		return
	}
	if !slices.ContainsFunc(run.Outcome.Violations, f.shows) {
		f.Note = doesNotReplay
		f.hasDiverged = true
		return
	}
	run.Outcome.Took = failure.Outcome.Took // tracing is slower
	failure.Outcome = run.Outcome
	failure.Shrunk = failure.Outcome.Plan.Workload == nil // the other plans of a table are minimal
	f.isTraced = true
	// The place of the fault explains none of these.
	switch {
	case f.isPanic() && t.IsOfApplication() && f.closed > 0 && failure.Violation.Time >= f.closed:
		f.Note = failure.Violation.Process + " panics during its shutdown, after the SIGTERM that ends the run."
		return
	case f.lead.Origin.Shape == outcome.Delayed, f.lead.Origin.Shape == outcome.Unsynced:
		return
	case f.lead.IsOfRestart:
		f.Crash = run.Restarted(f.harm)
		return
	}
	if crash := t.windowOf(finder, f, run); !crash.IsZero() {
		f.Crash = crash
	}
	if f.example == nil || f.example.Cause().IsDeploy() {
		return
	}
	f.checkFix()
	if hit := run.Hit(); !hit.IsZero() && (f.Crash.IsZero() || run.HitsFile()) {
		f.Crash = hit
	}
}

func (t *Table) windowOf(finder *window.Finder, f *Finding, run *window.Trace) window.Window {
	plan := run.Outcome.Plan
	if slices.ContainsFunc(t.scenes, func(s Scene) bool { return s.Name == plan.Scene && s.Control != "" }) {
		return run.BetweenVersions(t.differing)
	}
	harm := f.harm
	if f.example == nil { // the text names the effect of an endpoint
		harm.Subjects = []string{f.failure.Violation.What}
	}
	switch crash := finder.Find(f.failure, run, harm); {
	case f.lead.Origin.Shape == outcome.Truncates, f.lead.Origin.Shape == outcome.Reorders: // no two calls are to blame
		return window.Window{}
	case !crash.IsZero() || len(plan.Faults) > 0:
		return crash
	case f.Outcome == history.Twice && !harm.IsLoss, f.example != nil && harm.Peer == "" && !harm.IsUnrecorded:
		return run.Repeated(harm)
	}
	return run.Declined(harm)
}
