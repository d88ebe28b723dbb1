package rig

// How time passes. If the server and the programs follow the rig's clock, each wait skips idle
// time, as far as Rig.Pace allows.

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	// PollInterval is how often conditions without a notification are checked.
	PollInterval = 10 * time.Millisecond
	// SettleTime is how long workers may take to recover, apart from their leases.
	SettleTime = time.Minute
	// skipInterval is how often a wait tries to skip.
	skipInterval = time.Millisecond
	// startGrace is the real time in which a new process may wait for what the clock cannot see.
	startGrace = 3 * time.Second
)

// Skips reports whether the processes follow the rig's clock.
func (r *Rig) Skips() bool { return r.options.Server != nil }

// Now returns the time since the rig began.
func (r *Rig) Now() time.Duration { return r.Clock.Now().Sub(r.Began) }

// Wait polls the condition, and reports whether it held before the timeout. Only the goroutine that
// drives the rig may call it, since the clock skips only here.
func (r *Rig) Wait(timeout time.Duration, condition func() bool) (inTime bool, err error) {
	for deadline := r.Now() + timeout; !condition(); {
		if r.Now() >= deadline {
			return false, nil
		}
		select {
		case <-r.wake:
		case <-time.After(r.skipToward(deadline)): // the end of a fault is not signalled
		case err := <-r.errs:
			return false, err
		case <-r.Context.Done():
			return false, context.Cause(r.Context)
		}
	}
	return true, nil
}

// Pause is Wait without a condition.
func (r *Rig) Pause(span time.Duration) error {
	_, err := r.Wait(span, func() bool { return false })
	return err
}

// Wake makes a wait check its condition at once.
func (r *Rig) Wake() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// skipToward skips once if it can, and returns the real time until the next try.
func (r *Rig) skipToward(deadline time.Duration) time.Duration {
	if r.Pace == nil {
		return PollInterval
	}
	span := r.Pace()
	if span == 0 || !r.Skips() || slices.ContainsFunc(r.Programs, (*Program).isStarting) {
		return PollInterval
	}
	if err := r.Clock.Err(); err != nil {
		r.Fail(fmt.Errorf("%w: a process cannot follow the table's clock, as when it becomes another user: %w; "+
			"run it as the user of simrun", ErrInconclusive, err))
	}
	if r.Clock.Skip(min(span, deadline-r.Now())) {
		r.skippedAt = time.Now()
	}
	return min(PollInterval, skipInterval+time.Since(r.skippedAt)/8) // each try takes CPU time from busy workers
}

func (g *Program) isStarting() bool {
	p := g.Running()
	return p != nil && time.Since(p.startedAt) <= startGrace && (!p.HasSentCommand() || g.IsPublisher())
}

// Disturb keeps the rig from settling until done is called. It is for a fault that is still in
// effect, and for a call that is under way.
func (r *Rig) Disturb() (done func()) {
	r.disturbances.Add(1)
	return func() { r.disturbances.Add(-1) }
}

// IsDisturbed reports whether some call of Disturb is not done.
func (r *Rig) IsDisturbed() bool { return r.disturbances.Load() > 0 }

// Delay waits for a span on the clock, as a disturbance.
func (r *Rig) Delay(span time.Duration) {
	defer r.Disturb()()
	r.Clock.Sleep(r.Context, span)
}

// Disturbing runs a task in the background, as a disturbance.
func (r *Rig) Disturbing(task func()) {
	done := r.Disturb()
	r.Go(func() {
		defer done()
		task()
	})
}

// Backlog is the work that Settle waits for.
type Backlog struct {
	// Size counts the unfinished work, and IsComplete says that no more will come.
	Size       func() int
	IsComplete func() bool
	// CatchUp brings Size up to date, which may lag behind the database.
	CatchUp func() error
	// MayBeSlow restarts the timeout whenever the backlog is smaller than ever before in the wait.
	MayBeSlow bool
}

// Settle waits until a backlog is complete and empty, and nothing disturbs the rig. It reports
// whether that happened in time. A failover restarts the timeout.
func (r *Rig) Settle(timeout time.Duration, backlog Backlog) (settled bool, err error) {
	isSettled := func() bool { return backlog.IsComplete() && !r.IsDisturbed() && backlog.Size() == 0 }
	smallest := backlog.Size()
	hasShrunk := func() bool { return backlog.MayBeSlow && backlog.Size() < smallest }
	for deadline := r.Now() + timeout; ; {
		inTime, err := r.Wait(deadline-r.Now(), func() bool { return r.IsFailingOver() || hasShrunk() || isSettled() })
		if err != nil {
			return false, err
		}
		if hasShrunk() {
			smallest = min(smallest-1, backlog.Size())
			deadline = r.Now() + timeout
			continue
		}
		if r.IsFailingOver() {
			if err := r.awaitFailovers(); err != nil {
				return false, err
			}
			deadline = r.Now() + timeout
			continue
		}
		if err := backlog.CatchUp(); err != nil {
			return false, err
		}
		settled = isSettled()
		if settled || !inTime {
			return settled, nil
		}
	}
}

// Sleep waits in real time, until the context ends at the latest.
func Sleep(ctx context.Context, span time.Duration) {
	timer := time.NewTimer(span)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
