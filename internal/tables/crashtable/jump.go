package crashtable

// Skipping idle time. A day of polls would cost more than the rest of a table, so the workers are
// suspended meanwhile. That can do harm of its own, so an outcome counts only if it needs no jump.

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

const (
	// Below minRecovery the polls cost too little to skip them.
	minRecovery = 2 * time.Minute
	// watchesPolls is for how long the workers must have only polled.
	watchesPolls = 20 * time.Second
)

type jumps struct {
	hasJumped bool
	// jumpsUntil is a time.Duration.
	jumpsUntil atomic.Int64
	// pollsSince is when the last work was over, or later.
	pollsSince Moment
}

// HasJumped reports whether the workers' timers may have been delayed.
func (r *Run) HasJumped() bool { return r.hasJumped }

// MayJump is false in a run that confirms another, once it has had its fault. Until then it needs
// the same jumps, since a fault finds its call by counting.
func (r *Run) MayJump() bool { return !r.WithoutJumps || (r.HasFaults && len(r.Faults) == 0) }

// IsSuspended reports whether the workers have yet to run again after a jump.
func (r *Run) IsSuspended() bool {
	return r.hasJumped && r.Now < time.Duration(r.jumpsUntil.Load())+Tick(r.Recovery)/2
}

// SkipPolls jumps if the workers have only polled for a while. A jump is no longer than that while,
// so a timer fires late by at most its own length. It ends before the next fault does.
func (r *Run) SkipPolls() {
	idle := r.Now - r.pollsSince.Time
	if r.Recovery < minRecovery || !r.MayJump() || idle < watchesPolls {
		return
	}
	if !window.OnlyPolls(r.world.Journal(), r.pollsSince.Event) {
		r.pollsSince = r.moment()
		return
	}
	span := min(idle, r.Recovery/2)
	for _, fault := range r.Faults {
		if fault.Calm > r.Now {
			span = min(span, fault.Calm-r.Now-2*Tick(r.Recovery))
		}
	}
	if span > Tick(r.Recovery) {
		r.Jump(span)
	}
}

// SlowRestarts lets the delay of a restart grow while a program fails at every start.
func (r *Run) SlowRestarts() { r.world.MaxRestartDelay = r.Recovery / 8 }

// Jump makes the observer suspend the workers for a while. Ticks pause too.
func (r *Run) Jump(span time.Duration) {
	r.hasJumped = true
	r.jumpsUntil.Store(int64(r.Now + span))
	r.next = append(r.next, action{fmt.Sprintf("▶ skips %v of idle time", span.Round(time.Second)), func() {
		r.Suspend(r.Subject.workers(), span)
	}})
}

// Suspend stops some workers for a while, which counts as no fault. Call it from Act or Report.
func (r *Run) Suspend(workers []string, span time.Duration) {
	for _, worker := range workers {
		r.world.Process(worker).Suspend(span)
	}
}

// confirm repeats a run without the jumps after its fault, if it is the first to fail with its
// outcome. The outcomes of that run replace its own.
func (t *Filler) confirm(trial Trial, o *tableOutcome) error {
	isNew := func(h Harm) bool {
		_, known := t.confirmed.Load(h.Subject)
		return h.ending != nil && h.ending.Status == outcome.NotApproved && !known
	}
	if !o.run.hasJumped || !slices.ContainsFunc(o.run.Harms, isNew) || t.Budget.IsCutOff() {
		return nil
	}
	request := runner.Aside(trial.Plan(), t.Seed)
	request.WithoutJumps = true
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
