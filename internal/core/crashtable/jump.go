package crashtable

// Skipping idle time. A day of polls would cost more than the rest of a table, so the workers are
// suspended meanwhile. That can do harm of its own, so an outcome counts only if it needs no jump.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
)

// Jump makes the observer suspend the workers for a while. Ticks pause too.
func (r *Run) Jump(span time.Duration) {
	r.hasJumped = true
	r.jumpsUntil.Store(int64(r.Now + span))
	r.next = append(r.next, action{fmt.Sprintf("▶ skips %v of idle time", span.Round(time.Second)), func() {
		for _, worker := range r.Subject.workers() {
			r.world.Process(worker).Suspend(span)
		}
	}})
}

// confirm repeats a run without its jumps, if it is the first to fail with its outcome. The
// outcomes of that run replace its own.
func (t *Filler) confirm(trial Trial, o *tableOutcome) error {
	isNew := func(h Harm) bool {
		_, known := t.confirmed.Load(h.Subject)
		return h.ending != nil && h.ending.Status == outcome.NotApproved && !known
	}
	if !o.run.hasJumped || !slices.ContainsFunc(o.run.Harms, isNew) || t.Budget.IsCutOff() {
		return nil
	}
	request := runner.Aside(trial.Plan(), t.Seed)
	request.Patient = true
	slow, err := t.Simulate(request)
	if err != nil || slow.Abandoned != "" {
		return err
	}
	has := func(subject string) bool {
		return slices.ContainsFunc(slow.Run.Harms, func(h Harm) bool { return h.ending != nil && h.Subject == subject })
	}
	var doubted []string
	for _, harm := range o.run.Harms {
		switch {
		case harm.ending == nil:
		case has(harm.Subject):
			t.confirmed.Store(harm.Subject, true)
		default:
			doubted = append(doubted, harm.Subject)
		}
	}
	if len(doubted) == 0 {
		return nil
	}
	// What the slow run has in their place does not replay, but it is what the program does.
	o.failures = slices.DeleteFunc(o.failures, func(f finding.Failure) bool { return slices.Contains(doubted, f.Violation.Subject) })
	o.run.Harms = slow.Run.Harms
	if len(o.failures) == 0 {
		_, o.failures, err = t.FailuresOf(slow.Outcome)
	}
	return err
}
