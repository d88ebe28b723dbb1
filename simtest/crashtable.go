package simtest

// The crash table of packages queuetest and locktest: its runs come before the general search.

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

type (
	// CrashTable says what each kind of fault has led to in each window of a job queue or a lock.
	// Its Cells are listed row by row, Cell(window, fault) finds one, and String formats them all.
	CrashTable = crashtable.Table
	// CrashCell is one cell of a [CrashTable]. Label is its text, and Broken reports whether it
	// fails the test.
	CrashCell = crashtable.Cell
)

const failsWithoutFaults = "there is no crash table, since the %s fails without any fault. " +
	"Check the adapter and the claims first, also LongestJob or LongestHold if leases are not renewed: " +
	"the timeline shows what was called, and how long it took"

// tableRun is the part of a World that belongs to a crash table.
type tableRun struct {
	run     *crashtable.Run // nil in any other world
	patient bool
}

// CrashTable is where packages queuetest and locktest attach. Tests do not call it.
func (w *World) CrashTable(subject crashtable.Subject) *crashtable.Run {
	if w.stores.kernel == nil {
		w.refuse(errors.New("queuetest and locktest need the deterministic runtime. " + notSimulated()))
	}
	var patience time.Duration
	if w.table.patient {
		patience = tablePatience(subject.Recovery)
	}
	w.table.run = crashtable.NewRun(subject, w.core, w.start, patience)
	w.otherInvariants++
	w.lease = cmp.Or(w.lease, subject.Recovery)
	// The table's observer ends every run, so the limit only has to stay out of its way.
	w.autoLimit = max(defaultLimit, 40*subject.Recovery)
	return w.table.run
}

// tablePatience is how much longer a second run waits. Reapers often run every ten minutes.
func tablePatience(recovery time.Duration) time.Duration { return max(15*time.Minute, 2*recovery) }

// checkTable raises what the table's judge has found.
func (w *World) checkTable() {
	if w.table.run == nil {
		return
	}
	for _, harm := range w.table.run.TakeViolations() {
		w.raise(finding.Violation{Property: harm.Invariant, What: harm.What, Subject: harm.Subject, Overdue: harm.Overdue()})
	}
}

// endTable returns the table's run with every violation, accepted ones too. It returns nil in any
// other world.
func (w *World) endTable(violations []finding.Violation) *crashtable.Run {
	if w.table.run == nil {
		return nil
	}
	for _, entry := range slices.Sorted(maps.Keys(w.accepted.met)) {
		violations = slices.Concat(violations, w.accepted.met[entry])
	}
	for _, v := range violations {
		w.table.run.AddForeign(v.PlainName(), v.Headline())
	}
	return w.table.run
}

// fillTable runs the table's plans. As with the crashes of an engine, only a budget that the user
// has set cuts them short.
func (h *searcher) fillTable() {
	table, plans := crashtable.Plans(h.table, &h.Searcher)
	h.report.CrashTable = table
	results := h.runTable(plans)
	err := search.Each(len(table.Cells), func(cell int) error {
		var ofCell []crashtable.Verdict
		for _, plan := range plans {
			if verdict := results[plan.Fault].verdict; plan.Cell == cell && verdict != nil {
				ofCell = append(ofCell, *verdict)
			}
		}
		err := h.tellLateFromLost(ofCell)
		h.table.Fill(&table.Cells[cell], ofCell)
		return err
	})
	h.Err = cmp.Or(h.Err, err)
	h.report.failedInTable = h.Failed
}

// tableResult is what came of one plan. It is zero if the plan has not run, or was abandoned.
type tableResult struct {
	verdict *crashtable.Verdict
	missed  bool // the fault has not fired
}

// runTable returns a result for each fault.
func (h *searcher) runTable(plans []crashtable.Plan) map[faults.Fault]*tableResult {
	var all []faults.Fault
	results := map[faults.Fault]*tableResult{}
	for _, plan := range plans {
		if results[plan.Fault] == nil {
			results[plan.Fault] = &tableResult{}
			all = append(all, plan.Fault)
		}
	}
	deadline := h.Deadline
	defer func() {
		h.Run = h.run
		h.Deadline = deadline
	}()
	if h.subject.options.defaultBudget {
		h.Deadline = time.Time{}
	}
	h.Run = func(trial search.Trial, hooks search.Hooks) (*journal.Journal, func() bool, error) {
		var run *crashtable.Run
		s := h.subject
		s.judged = func(r *crashtable.Run) { run = r }
		outcome, err := s.Run(trial.Plan, trial.Seed, hooks)
		if err != nil {
			return nil, nil, err
		}
		j, failures, err := h.failuresOf(outcome)
		fault := trial.Plan.Faults[0]
		switch {
		case outcome.Abandoned != "": // the result names it
		case len(search.Injected(j)) == 0:
			results[fault].missed = true
		default:
			results[fault].verdict = new(verdictOf(fault, run, failures))
		}
		return j, h.recorder(failures), err
	}
	h.Every("plans of the crash table", all)
	missed := slices.DeleteFunc(all, func(f faults.Fault) bool { return !results[f].missed })
	if len(missed) > 0 {
		h.report.warn(fmt.Sprintf("%d plans of the crash table never reached their injection point, "+
			"so their cells are incomplete; the first is: %s", len(missed), missed[0]))
	}
	return results
}

// verdictOf sums up a run. failures are its violations that the options do not accept.
func verdictOf(fault faults.Fault, run *crashtable.Run, failures []finding.Failure) crashtable.Verdict {
	verdict := crashtable.Verdict{Fault: fault, Recovery: run.Recovered}
	broken := slices.DeleteFunc(slices.Clone(run.Harms), func(harm crashtable.Harm) bool {
		return !slices.ContainsFunc(failures, func(f finding.Failure) bool { return f.Violation.PlainName() == harm.Invariant })
	})
	if len(broken) > 0 {
		verdict.Harm = run.Worst(broken)
		return verdict
	}
	verdict.Harm = run.Worst(run.Harms)
	verdict.Accepted = verdict.Harm.Invariant != ""
	return verdict
}

// tellLateFromLost repeats the overdue runs of a cell with more patience. It stops at the first
// that stays overdue, since that decides the cell and long runs are costly.
func (h *searcher) tellLateFromLost(verdicts []crashtable.Verdict) error {
	for i := range verdicts {
		verdict := &verdicts[i]
		if !verdict.Harm.Overdue() {
			continue
		}
		plan := faults.Plan{Faults: []faults.Fault{verdict.Fault}}
		run, err := h.subject.runPatiently(plan, h.Seed)
		if err != nil || run == nil || slices.ContainsFunc(run.Harms, crashtable.Harm.Overdue) {
			return err
		}
		verdict.Harm.Outcome = crashtable.Late
		verdict.Recovery = run.Recovered
	}
	return nil
}

// runPatiently repeats a run of a crash table with longer deadlines. It returns nil if that run
// shows neither an overdue job nor a recovery, because something else has ended it.
func (s subject) runPatiently(plan faults.Plan, seed uint64) (*crashtable.Run, error) {
	var run *crashtable.Run
	s = s.longer()
	if s.options.Limit < defaultLimit {
		s.options.Limit = 0 // the user's would cut the extra time short
	}
	s.judged = func(r *crashtable.Run) { run = r }
	outcome, err := s.Run(plan, seed, world.Hooks{})
	if err != nil || outcome.Abandoned != "" {
		return nil, err
	}
	if !run.Finished && !slices.ContainsFunc(run.Harms, crashtable.Harm.Overdue) {
		return nil, nil
	}
	return run, nil
}
