package invariant

// Periodic jobs, which I17 judges: each tick is stored once, not before its time, and soon after it
// if a replica runs the job. A workload has at most one job in a topic.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// job is a call of Schedule that has returned nil.
type job struct {
	protocol.Scheduled
	process int
	from    time.Duration
}

// ticks has the jobs of a run, and when each tick was first stored.
type ticks struct {
	jobs   []job
	stored map[tick]time.Duration
	last   *Event
	slow   []slowCall
}

// slowCall is a time in which a process could publish no other tick.
type slowCall struct {
	protocol.Slow
	process int
	from    time.Duration
}

type tick struct {
	topic string
	at    time.Duration
}

func (t *ticks) observe(s *State, event *journal.Event) {
	switch data := event.Data.(type) {
	case *journal.Remark:
		if data.Text == protocol.HasScheduled {
			t.jobs = append(t.jobs, job{decode[protocol.Scheduled](data), event.Process, s.Now})
		}
		if data.Text == protocol.IsSlow {
			t.slow = append(t.slow, slowCall{decode[protocol.Slow](data), event.Process, s.Now})
		}
	case *journal.Write:
		if stored := s.EventOf(data.Key); stored != nil && stored.isTick && stored != t.last && stored.step == event.Step && !stored.Gone {
			t.last = stored
			t.checkStored(s, stored)
		}
	}
	if event.Kind == journal.ProcessDied || event.Kind == journal.ProcessClosing {
		for i := range t.jobs {
			if t.jobs[i].process == event.Process {
				t.jobs[i].Until = min(t.jobs[i].Until, s.Now)
			}
		}
	}
}

// wasStopped reports whether a job of the process has ended, which cancels its publication.
func (t *ticks) wasStopped(s *State, process int) bool {
	return slices.ContainsFunc(t.jobs, func(j job) bool { return j.process == process && j.Until <= s.Now+s.driftOver(s.Now) })
}

func (t *ticks) checkStored(s *State, event *Event) {
	s.checked()
	this := tick{event.Topic, time.Unix(event.number, 0).Sub(s.start)}
	if _, isRepeated := t.stored[this]; isRepeated && !s.faultedSince(allProcesses, this.at) {
		s.Violate("expected one event for the tick at %v of topic %s; saw a second, %s", this.at, this.topic, event.ID)
	}
	if early := this.at - s.Now; early > time.Second+s.setBack+s.jump+s.driftOver(s.Now) {
		s.Violate("expected the tick at %v of topic %s to be published at its time; saw it %v early", this.at, this.topic, early)
	}
	if _, ok := t.stored[this]; !ok {
		t.stored[this] = s.Now
	}
}

// freeAt returns from when on a process can publish a tick, and whether it waits for that
// tick's own data.
func (t *ticks) freeAt(process int, tick time.Duration) (free time.Duration, isOwn bool) {
	free = tick
	for _, call := range t.slow {
		if call.process == process && call.from <= free+time.Second && call.Until > free {
			free, isOwn = call.Until, call.Tick == tick
		}
	}
	return free, isOwn
}

// allowed is how long the publication of a tick may take.
const allowed = 2 * time.Second

// checkCaughtUp requires the latest tick before a job's start, if an earlier job has waited for it.
func (t *ticks) checkCaughtUp(s *State, j job, until time.Duration) {
	at, due := j.from.Truncate(j.Every), j.from+allowed
	hasWaited := func(earlier job) bool { return earlier.Topic == j.Topic && earlier.from+time.Second < at }
	isNear := func(d disturbance) bool { return d.from <= due && d.until >= j.from }
	if !slices.ContainsFunc(t.jobs, hasWaited) || due >= min(until, at+j.Every) || len(t.slow) > 0 ||
		slices.ContainsFunc(s.disturbances, isNear) || s.stallTime(allProcesses, 0, due) > 0 {
		return
	}
	if stored, ok := t.stored[tick{j.Topic, at}]; !ok || stored > due {
		s.Violate("expected an event for the missed tick at %v of topic %s within %v of a start; saw none by then", at, j.Topic, allowed)
	}
}

// finish requires each tick around which a job has run without a fault.
func (t *ticks) finish(s *State) {
	if s.setBack+s.jump > 0 || len(s.drift) > 0 {
		return
	}
	for _, j := range t.jobs {
		until := min(j.Until, s.Now)
		t.checkCaughtUp(s, j, until)
		for at := (j.from + time.Second).Truncate(j.Every) + j.Every; at+allowed < until; at += j.Every {
			free, isOwn := t.freeAt(j.process, at)
			due := free + allowed
			if due >= until || (due >= at+j.Every && !isOwn) { // only the latest due tick is published
				continue
			}
			isNear := func(d disturbance) bool { return d.from <= due && d.until >= at-j.Every-2*s.longestLease() }
			if slices.ContainsFunc(s.disturbances, isNear) || s.stallTime(allProcesses, 0, due) > 0 {
				continue
			}
			if stored, ok := t.stored[tick{j.Topic, at}]; !ok || stored > due {
				s.Violate("expected an event for the tick at %v of topic %s within %v; saw none by then", at, j.Topic, due-at)
			}
		}
	}
}
