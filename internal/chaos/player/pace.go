package player

// How time passes in a run. If its server and its programs follow its clock, the run skips idle
// time whenever it waits. A timer that falls into a skip fires at its end, so skips begin small
// after each step of a job, and grow with the silence: a timer is late by a part of its own length,
// and ten minutes take about fifty skips.

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	minSkip = 25 * time.Millisecond
	// maxSkip is below the timeouts of MongoDB's cursors and sessions.
	maxSkip = 4 * time.Minute
	// longPollSkip keeps the reply to a wait on a change stream within the timeout of its client.
	longPollSkip = 2 * time.Second
	// skipInterval is how often a wait tries to skip.
	skipInterval = 500 * time.Microsecond
	// startGrace is the real time in which a new process may wait for what the clock cannot see.
	startGrace = 3 * time.Second
	// slowHandler is how long a handler is taken to work until its time is known.
	slowHandler = 10 * time.Second
)

// skips reports whether the run's processes follow its clock.
func (r *run) skips() bool { return r.options.Server != nil }

// nextSkip returns how far the clock may be set forward now, which may be zero.
func (r *run) nextSkip() time.Duration {
	if !r.skips() || r.hasStartingProcess() {
		return 0
	}
	silence, limit := r.record.pace()
	if r.isOnlyJobOver() { // nothing can be late
		return min(limit, 4*minSkip+silence)
	}
	// A handler may sleep many times in a row, and fast growth would stretch that beyond its lease.
	handling := 2 * r.life().Takes
	if r.record.profile.life.Load() == nil && r.record.isHandling() {
		handling = slowHandler
	}
	return min(limit, minSkip+silence/100+max(0, silence-handling)/5)
}

// isOnlyJobOver reports whether the trial has one job, and its end is the last change.
func (r *run) isOnlyJobOver() bool {
	life := r.life()
	if len(life.Ends) == 0 || life.Attempts != 1 || r.eventsOfTrial() != 1 || r.activeFaults.Load() > 0 {
		return false
	}
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	for _, step := range slices.Backward(r.record.trace) {
		if step.Changes {
			return step.Name == life.Ends[len(life.Ends)-1]
		}
	}
	return false
}

func (r *run) hasStartingProcess() bool {
	for _, p := range r.processes {
		l := p.alive(0)
		if l == nil || time.Since(l.startedAt) > startGrace {
			continue
		}
		l.mu.Lock()
		isStarting := !l.sentCommand || p.name == publisher
		l.mu.Unlock()
		if isStarting {
			return true
		}
	}
	return false
}

// pace returns the time since the last step, and the longest skip that the queue tolerates.
func (r *record) pace() (silence, limit time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	limit = maxSkip
	switch {
	case r.queue != nil:
		limit = r.queue.maxSkip
	case r.foreign == "" && len(r.prefixes) > 0:
		limit = protocolSkip(r.lease)
	}
	if r.hasLongPolls {
		limit = min(limit, longPollSkip)
	}
	return r.now() - r.steppedAt, limit
}

// protocolSkip stays well within the slack of the invariants. A short lease is not worth skipping.
func protocolSkip(lease time.Duration) time.Duration {
	if lease < 5*time.Second {
		return 0
	}
	return min(lease/40, maxSkip)
}

// noteStep makes the next skip a small one.
func (r *record) noteStep() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.steppedAt = r.now()
}

// wait polls the condition, and reports whether it held before the timeout. Only the goroutine that
// drives the run may call it, since the clock skips only here.
func (r *run) wait(timeout time.Duration, condition func() bool) (inTime bool, err error) {
	for deadline := r.clock.Now().Add(timeout); !condition(); {
		if !r.clock.Now().Before(deadline) {
			return false, nil
		}
		r.keepExpiring()
		select {
		case <-r.record.changed:
		case <-time.After(r.skipToward(deadline)): // the end of a fault is not signalled
		case err := <-r.errs:
			return false, err
		case <-r.context.Done():
			return false, context.Cause(r.context)
		}
	}
	return true, nil
}

// skipToward skips once if it can, and returns the real time until the next try.
func (r *run) skipToward(deadline time.Time) time.Duration {
	span := r.nextSkip()
	if span == 0 {
		return pollInterval
	}
	if err := r.clock.Err(); err != nil {
		r.fail(fmt.Errorf("%w: a process cannot follow the table's clock, as when it becomes another user: %w; "+
			"run it as the user of simrun", ErrInconclusive, err))
	}
	r.clock.Skip(min(span, deadline.Sub(r.clock.Now())))
	return skipInterval
}

// pause is wait without a condition.
func (r *run) pause(span time.Duration) error {
	_, err := r.wait(span, func() bool { return false })
	return err
}

// since is time.Since by the run's clock.
func (r *run) since(t time.Time) time.Duration { return r.clock.Now().Sub(t) }
