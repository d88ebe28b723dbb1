package servicetest

// The long sleeps of a flow. One run has slept them out, and has shown when work happens meanwhile.
// The others skip the time in between.

import (
	"slices"
	"time"
)

// pause is a long sleep, by the wall clock.
type pause struct {
	// steps counts those before it.
	steps        int
	begins, ends time.Time
	// runBegins is when the programs have started.
	runBegins time.Time
	// work has when a process has written, apart from its heartbeats. A write that has found
	// nothing to change counts too, since it may find something if it comes late.
	work []time.Time
}

// longSleep is for how many times Recovery a flow must sleep, for that to be a pause.
const longSleep = 4

// endPause is called whenever the flow does something.
func (d *serviceDriver) endPause() {
	if len(d.flow.waiting) == 0 && d.run.Now-d.flow.heard > longSleep*d.recovery {
		start := d.run.Start()
		over := pause{steps: len(d.steps), begins: start.Add(d.flow.heard), ends: start.Add(d.run.Now), runBegins: start}
		d.flow.pauses = append(d.flow.pauses, over)
	}
	d.flow.heard = d.run.Now
}

// usualPause returns the one of the outline that the flow may be in, or nil.
func (d *serviceDriver) usualPause() *pause {
	isHere := func(p pause) bool { return p.steps == len(d.steps) }
	passed := 0
	for _, p := range d.flow.pauses {
		if isHere(p) {
			passed++
		}
	}
	first := slices.IndexFunc(d.outline.pauses, isHere)
	if first < 0 || first+passed >= len(d.outline.pauses) || !isHere(d.outline.pauses[first+passed]) {
		return nil
	}
	return &d.outline.pauses[first+passed]
}

// awaitFlow is called at each tick at which the flow neither waits for an answer nor has ended.
func (d *serviceDriver) awaitFlow(now time.Duration) {
	silent, usual := now-d.flow.heard, d.usualPause()
	limit := restless * d.recovery
	switch {
	case d.probe != nil && d.probe.isSurvey:
		limit += maxSleep
	case usual != nil:
		limit += usual.ends.Sub(usual.begins)
	}
	if silent > limit {
		d.failFlow(errFlowHangs)
		d.flow.isOver = true
		return
	}
	if usual == nil || silent <= longSleep*d.recovery || !d.maySkipTime() {
		return
	}
	start := d.run.Start()
	if idle := usual.idleAfter(start, start.Add(d.flow.heard), start.Add(now), d.recovery); idle > d.recovery {
		d.run.Jump(idle)
	}
}

// idleAfter returns for how long nothing is expected to happen, in a run that has begun at another
// time, as has its pause. Work may follow from either beginning or from the wall clock, so all
// three times count. Around them, the programs get time to take their leases again.
func (p *pause) idleAfter(runBegun, begun, now time.Time, recovery time.Duration) time.Duration {
	delays := []time.Duration{0, runBegun.Sub(p.runBegins), begun.Sub(p.begins)}
	for _, at := range append(slices.Clip(p.work), p.ends) {
		wakes := at.Add(slices.Min(delays) - 2*recovery)
		rests := at.Add(slices.Max(delays) + 2*recovery)
		if now.Before(rests) {
			return wakes.Sub(now)
		}
	}
	return 0
}
