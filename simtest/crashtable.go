package simtest

// The crash table of packages queuetest and locktest: its runs come before the general search.

import (
	"cmp"
	"errors"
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

// fillTable runs the table's plans. As with the crashes of an engine, only a budget that the user
// has set cuts them short.
func (h *searcher) fillTable() {
	table, plans := crashtable.Plans(h.table, &h.Searcher)
	h.report.CrashTable = table
	verdicts := h.runTable(plans)
	err := search.Each(len(table.Cells), func(cell int) error {
		var ofCell []crashtable.Verdict
		for _, plan := range plans {
			if verdict := verdicts[plan.Fault]; plan.Cell == cell && verdict.Fault.Kind != "" {
				ofCell = append(ofCell, *verdict)
			}
		}
		err := h.tellLateFromLost(ofCell)
		h.table.Fill(&table.Cells[cell], ofCell)
		return err
	})
	h.Err = cmp.Or(h.Err, err)
}

// runTable returns a verdict for each fault. That of a run which has no result is zero.
func (h *searcher) runTable(plans []crashtable.Plan) map[faults.Fault]*crashtable.Verdict {
	var all []faults.Fault
	verdicts := map[faults.Fault]*crashtable.Verdict{}
	for _, plan := range plans {
		if verdicts[plan.Fault] == nil {
			verdicts[plan.Fault] = &crashtable.Verdict{}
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
		if fault := trial.Plan.Faults[0]; outcome.Abandoned == "" && len(search.Injected(j)) > 0 {
			*verdicts[fault] = verdictOf(fault, run, failures)
		}
		return j, h.recorder(failures), err
	}
	h.Every("plans of the crash table", all)
	return verdicts
}

// verdictOf sums up a run. failures are its violations that the options do not accept.
func verdictOf(fault faults.Fault, run *crashtable.Run, failures []finding.Failure) crashtable.Verdict {
	verdict := crashtable.Verdict{Fault: fault, Recovery: run.Recovered}
	var broken []crashtable.Harm
	for _, failure := range failures {
		v := failure.Violation
		harm := crashtable.Harm{Outcome: crashtable.Fails, Invariant: v.PlainName(), What: v.Headline()}
		if i := slices.IndexFunc(run.Harms, func(h crashtable.Harm) bool { return h.Invariant == v.Property }); i >= 0 {
			harm = run.Harms[i]
		}
		broken = append(broken, harm)
	}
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

// runPatiently repeats a run of a crash table with longer deadlines. It returns nil if that run is
// abandoned.
func (s subject) runPatiently(plan faults.Plan, seed uint64) (*crashtable.Run, error) {
	var run *crashtable.Run
	s = s.longer()
	s.judged = func(r *crashtable.Run) { run = r }
	outcome, err := s.Run(plan, seed, world.Hooks{})
	if err != nil || outcome.Abandoned != "" {
		return nil, err
	}
	return run, nil
}
