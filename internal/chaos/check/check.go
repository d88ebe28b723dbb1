// Package check judges the runs of a crash table. Each check is a function of a run's history, the
// queue's description and the runs without faults, so it can be tested on a written trace.
package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/reports"
)

// Verdict is what one run has shown.
type Verdict struct {
	Checks []reports.Check
	// Open says why the run has no answer, or is empty.
	Open string
	// Bookkeeping names the differences that were left out as the queue's record of attempts.
	// Presumed has those of them for which neither the user nor this run vouches: its handler has
	// worked more than once, so they may be the handler's.
	Bookkeeping, Presumed []string
	// Recurring names the differences that were left out because time alone causes them.
	Recurring []string
}

// Judge takes the run of a trial. want is nil if the data is not to be compared. recurring has the
// subjects that change without any fault as time passes.
func Judge(trial rows.Trial, run *history.Run, q *queue.Description, want *Reference, recurring []string) (v Verdict) {
	isRefused := run.Trace.FirstRefusal() >= 0
	var harms []harm
	if want != nil && !MayGiveUp(trial, run.Trace, q) {
		if field := want.DueLater(run.Data); field != "" && run.Settled && !want.IsComplete(run.Data) && !isRefused {
			v.Open = fmt.Sprintf("the job still waits: its %s is due in %v; shorten the queue's delays",
				field, run.Data.Due[field].Round(time.Second))
			return v
		}
		for _, h := range withCauses(want.compare(run.Data), run.Data) {
			if !h.isOfAttempts && slices.Contains(recurring, h.subject) {
				v.Recurring = append(v.Recurring, h.subject)
			} else {
				harms = append(harms, h)
			}
		}
		v.Checks = dataChecks(harms)
		v.Recurring = append(v.Recurring, want.keepsBusy(run, recurring)...)
	}
	if isRefused {
		return Verdict{Checks: checksOfRefusal(trial.Name, run, q, harms)}
	}
	_, isGiven := q.Given.Bookkeeping()
	for _, h := range harms {
		if !h.isOfAttempts {
			continue
		}
		v.Bookkeeping = append(v.Bookkeeping, h.entry())
		if !isGiven && !want.counters.Has(h.entry()) && q.HandlerSteps(run.Trace) > want.handlerSteps {
			v.Presumed = append(v.Presumed, h.entry())
		}
	}
	if len(v.Recurring) > 0 { // other jobs have run too, so the attempts cannot be counted
		return v
	}
	checks, isOpen := guaranteeChecks(trial.Name, run, q, harms)
	v.Checks = append(v.Checks, checks...)
	if isOpen {
		v.Open = Stalled
	}
	return v
}

// keepsBusy names what has kept the workers of a run from coming to rest, if their job is done and
// that also changes without any fault.
func (r *Reference) keepsBusy(run *history.Run, recurring []string) []string {
	work := r.q.Work(run.Trace)
	if run.Settled || len(work) == 0 || !r.IsComplete(run.Data) {
		return nil
	}
	last := work[len(work)-1]
	source := cmp.Or(last.Collection, last.Name)
	isInSource := func(subject string) bool { return IsWithin(subject, source) }
	if slices.Contains(r.unsteady, source) || slices.ContainsFunc(recurring, isInSource) {
		return []string{source}
	}
	return nil
}

// IsViolated reports whether a check has failed.
func IsViolated(c reports.Check) bool { return len(c.Violations) > 0 }

// IsProven reports whether a check has failed in a way that no skipped job explains.
func IsProven(c reports.Check) bool {
	kind, _, _ := SplitHarm(&c)
	return IsViolated(c) && (kind == Doubled || kind == Changed || c.Name == Fencing || c.Name == NextAttempt)
}

// Repeats returns a failed check for each effect outside the queue that some data has more often
// than the reference.
func (r *Reference) Repeats(data history.Data) []reports.Check {
	harms := slices.DeleteFunc(r.compare(data), func(h harm) bool { return h.kind != Doubled || r.q.Has(h.source) })
	if len(harms) == 0 {
		return nil
	}
	return dataChecks(harms)
}

// RefusedKeys returns a failed check for each kind of call that was refused because of its key.
func RefusedKeys(data history.Data) []reports.Check { return dataChecks(refusals(data)) }

// Rejected returns a call of a run without faults that never has an effect, or nil. No repetition
// of it would show.
func (r *Reference) Rejected(trace history.Trace) *history.Step {
	for _, step := range trace {
		if step.IsRejected && !r.stored[step.Name] {
			return &step
		}
	}
	return nil
}

// WhyUnfinished says why the job of a run without faults was not handled, or has not come to rest.
func WhyUnfinished(trace history.Trace, q *queue.Description) string {
	var published history.Names
	for _, step := range trace {
		if step.Process == history.Publisher && step.Changes {
			published.Add(step.Collection)
		}
	}
	work := q.Work(trace)
	failed := slices.IndexFunc(trace, func(s history.Step) bool { return s.Fails })
	var why string
	switch {
	case trace.Restarting() != "":
		why = trace.Restarting() + " keeps exiting by itself, but must run until SIGTERM"
	case len(work) > 0:
		why = fmt.Sprintf("the workers do not come to rest, and keep sending %q, as they do if the job fails each time, "+
			"or for a recurring job; turn that off, or leave its writes out with --ignore", work[len(work)-1].Name)
	case failed >= 0:
		why = fmt.Sprintf("%q of %s fails with %s; if the model lacks a feature, give --mongodb local=1",
			trace[failed].Name, trace[failed].Process, trace[failed].Result)
	case len(published.Sorted()) == 0:
		why = "the publisher has exited without writing a job; it must wait for its writes, and use the connection string that it is given"
	default:
		why = fmt.Sprintf("the publisher has written to %s, but the workers, which poll %s, have written and called nothing for it",
			strings.Join(published.Sorted(), ", "), strings.Join(q.Collections, ", "))
	}
	if printed := trace.LastOutput(); printed != "" {
		why += "; " + printed
	}
	return why
}
