package player

// The long sleeps of a flow. One run has slept them out, and has shown when work happens meanwhile.
// The others skip the time in between.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// longSleep is for how many times Recovery a flow must sleep, for that to be a pause.
const longSleep = 4

// endPause is called whenever the flow does something.
func (f *flow) endPause() {
	if len(f.waiting) == 0 && f.player.Run.Now-f.heard > longSleep*f.player.Recovery {
		start := f.player.Run.Start()
		over := observed.Pause{Steps: len(f.player.steps), Begins: start.Add(f.heard), Ends: start.Add(f.player.Run.Now), RunBegins: start}
		f.pauses = append(f.pauses, over)
	}
	f.heard = f.player.Run.Now
}

// usualPause returns the one of the outline that the flow may be in, or nil.
func (f *flow) usualPause() *observed.Pause {
	usual := f.player.options.Pace.Pauses
	isHere := func(p observed.Pause) bool { return p.Steps == len(f.player.steps) }
	passed := 0
	for _, p := range f.pauses {
		if isHere(p) {
			passed++
		}
	}
	first := slices.IndexFunc(usual, isHere)
	if first < 0 || first+passed >= len(usual) || !isHere(usual[first+passed]) {
		return nil
	}
	return &usual[first+passed]
}

// await is called at each tick at which the flow neither waits for an answer nor has ended.
func (f *flow) await(now time.Duration) {
	silent, usual := now-f.heard, f.usualPause()
	limit := restless*f.player.Recovery + f.player.options.Pace.MaySleep
	if usual != nil {
		limit += usual.Ends.Sub(usual.Begins)
	}
	if err := f.overdue(now, limit); err != nil {
		f.fail(err)
		f.isOver = true
		return
	}
	if usual == nil || silent <= longSleep*f.player.Recovery || !f.player.maySkipTime() {
		return
	}
	start := f.player.Run.Start()
	if idle := idleAfter(usual, start, start.Add(f.heard), start.Add(now), f.player.Recovery); idle > f.player.Recovery {
		f.player.Run.Jump(idle)
	}
}

// overdue returns an error once it is certain that the flow stays silent for longer than the limit.
// Waiting for a month of virtual time would take half a minute.
func (f *flow) overdue(now, limit time.Duration) error {
	maySleep := f.player.options.Pace.MaySleep
	if maySleep > 0 && f.sleepsFor != nil && now >= f.wakes {
		f.wakes = now + min(f.sleepsFor(), 2*limit) // a sleep may be nearly the largest duration
	}
	switch {
	case f.wakes > now && f.wakes-f.heard > limit:
		return ErrSleepsTooLong
	case now-f.heard <= limit:
		return nil
	case maySleep > 0:
		return fmt.Errorf("%w within %d days, which is the limit", errFlowHangs, maySleep/(24*time.Hour))
	}
	return errFlowHangs
}

// idleAfter returns for how long nothing is expected to happen, in a run that has begun at another
// time, as has its pause. Work may follow from either beginning or from the wall clock, so all
// three times count. Around them, the programs get time to take their leases again.
func idleAfter(p *observed.Pause, runBegun, begun, now time.Time, recovery time.Duration) time.Duration {
	delays := []time.Duration{0, runBegun.Sub(p.RunBegins), begun.Sub(p.Begins)}
	for _, at := range append(slices.Clip(p.Work), p.Ends) {
		wakes := at.Add(slices.Min(delays) - 2*recovery)
		rests := at.Add(slices.Max(delays) + 2*recovery)
		if now.Before(rests) {
			return wakes.Sub(now)
		}
	}
	return 0
}
