package crashtable

// Which faults have fired, and whom they may have affected. A judge needs that to tell what a fault
// explains from what it does not. Each doubt goes in favor of the code under test.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// Hit is a fault that has fired.
type Hit struct {
	Actor
	Kind     faults.Kind
	Position faults.Position
	Span     time.Duration
	At, End  time.Duration
	// Event is the index of the event that records it.
	Event int
	// Hangs says that a call never returns. End is then when the claimed timeout expires, and Span
	// is that timeout. Without the claim, the caller may give up at any time, or never.
	Hangs bool
	// Lasting says that the fault stays for the rest of the run, as a skewed clock does.
	Lasting bool
	// Global says that it may affect every process, as a failover does.
	Global bool
}

// deaths are the faults that end an incarnation, and whose span is over when the next one starts.
var deaths = []faults.Kind{faults.Crash, faults.SilentCrash, faults.ReusePID, faults.PowerLoss, faults.Terminate}

// local are the other faults that affect only their own process.
var local = []faults.Kind{
	faults.Freeze, faults.Pause, faults.Stall, faults.Partition, faults.LoseCall, faults.LoseReply,
	faults.TruncateReply, faults.Latency, faults.HalfOpen, faults.SplitPacket, faults.Drop, faults.DropMessages,
	faults.LateCommand,
}

// Hits lists the faults that have fired so far, except those that only choose a schedule.
func (r *Run) Hits() []Hit {
	r.follow()
	return r.hits
}

// follow reads the events that are new.
func (r *Run) follow() {
	j := r.world.Journal()
	for ; r.read < len(j.Events); r.read++ {
		event := &j.Events[r.read]
		process := j.ProcessName(event.Process)
		switch event.Kind {
		case journal.ProcessStarted:
			r.restarted(process, event.Time)
		case journal.ProcessDied:
			r.diedAt[Actor{process, r.lives[process]}] = event.Time
		case journal.Issued, journal.Applied, journal.Answered:
			r.followCall(event, Actor{process, r.lives[process]})
		}
		if fault, ok := search.FaultOf(event); ok {
			r.fired(fault, process, event.Time)
		}
	}
}

func (r *Run) restarted(process string, now time.Duration) {
	r.lives[process]++
	for i := range r.hits {
		if hit := &r.hits[i]; hit.Process == process && slices.Contains(deaths, hit.Kind) {
			hit.End = min(hit.End, now)
		}
	}
}

func (r *Run) fired(fault faults.Fault, process string, now time.Duration) {
	definition, _ := injection.Lookup(fault.Kind)
	if definition.Harmless {
		return
	}
	// One fault drops several notifications, and counts at the last.
	if fault.Kind == faults.Drop || fault.Kind == faults.DropMessages {
		r.hits = slices.DeleteFunc(r.hits, func(h Hit) bool { return h.Kind == fault.Kind })
	}
	hit := Hit{Actor: Actor{process, r.lives[process]}, Kind: fault.Kind, Position: fault.Position, Span: fault.Span.Abs(), At: now, End: now, Event: r.read}
	if fault.Span == faults.Forever {
		hit.Hangs = true
		hit.Span = r.CallTimeout
	}
	hit.Lasting = definition.Lasts == injection.UntilHealed || fault.Count == faults.All
	hit.Global = r.isServer(process) || !slices.Contains(slices.Concat(deaths, local), fault.Kind)
	if !hit.Lasting {
		hit.End += hit.Span
	}
	r.hits = append(r.hits, hit)
	if hit.Hangs {
		r.Exercise(timesOut)
	}
	if r.Tolerates(hit) {
		r.Exercise(toleratesLatency)
	}
}

func (r *Run) hangs() bool {
	return slices.ContainsFunc(r.Hits(), func(h Hit) bool { return h.Hangs })
}

// ofOneCall are the faults that leave the other calls of their process alone.
var ofOneCall = []faults.Kind{faults.Stall, faults.LateCommand, faults.LoseCall, faults.LoseReply, faults.TruncateReply}

// IsOfOneCall reports whether the fault hits a single call of a worker.
func (h Hit) IsOfOneCall() bool { return slices.Contains(ofOneCall, h.Kind) && !h.Global }

// Calm returns when the faults that have fired are over, or 0 if there are none.
func (r *Run) Calm() time.Duration {
	var calm time.Duration
	for _, hit := range r.Hits() {
		calm = max(calm, hit.End)
	}
	return calm
}

// slowCalls is how many calls in a row a recovery may need, each of which a lasting latency delays.
const slowCalls = 20

// allowance is the time that lasting faults add to a recovery. A lease from a clock that is ahead
// expires later by the skew.
func (r *Run) allowance() time.Duration {
	var extra time.Duration
	for _, hit := range r.Hits() {
		switch {
		case hit.Kind == faults.SetClock:
			extra += hit.Span
		case hit.Lasting:
			extra += slowCalls * hit.Span
		}
	}
	return extra
}

// ActiveSince reports whether the fault has been active at or after a time.
func (h Hit) ActiveSince(since time.Duration) bool { return h.isEndless() || h.End >= since }

func (h Hit) isEndless() bool { return h.Lasting || (h.Hangs && h.Span == 0) }

// FiredSince reports whether a fault has fired since a time, or lasts.
func (r *Run) FiredSince(since time.Duration) bool {
	return slices.ContainsFunc(r.Hits(), func(h Hit) bool { return h.Lasting || h.At >= since })
}

// Targeted reports whether a fault of the process itself has been active since a time.
func (r *Run) Targeted(process string, since time.Duration) bool {
	return slices.ContainsFunc(r.Hits(), func(h Hit) bool {
		return h.Process == process && !h.Global && h.ActiveSince(since)
	})
}

// Disturbed reports whether a fault may have affected what an incarnation has done since a time. An
// earlier fault of that incarnation counts too, since it may have left a broken connection.
func (r *Run) Disturbed(a Actor, since time.Duration) bool {
	return slices.ContainsFunc(r.Hits(), func(h Hit) bool { return h.disturbs(a, since) })
}

func (h Hit) disturbs(a Actor, since time.Duration) bool {
	return h.Global || h.Actor == a || (h.Reaches(a) && h.ActiveSince(since))
}

// Reaches reports whether the fault acts on an incarnation while it is active.
func (h Hit) Reaches(a Actor) bool {
	return h.Global || h.Actor == a || (h.Process == a.Process && !slices.Contains(deaths, h.Kind))
}

// IsHealthy reports whether nothing has disturbed an incarnation since a time, except for the
// latency that the subject claims to tolerate.
func (r *Run) IsHealthy(a Actor, since time.Duration) bool {
	return !slices.ContainsFunc(r.Hits(), func(h Hit) bool { return h.disturbs(a, since) && !r.Tolerates(h) })
}

// Tolerates reports whether a fault is no more than the claimed latency.
func (r *Run) Tolerates(h Hit) bool { return h.Kind == faults.Latency && h.Span <= r.Latency }

// JustOver is how soon after the end of a delay a process acts on a reply that was held back.
const JustOver = 100 * time.Millisecond

// Delayed reports whether a fault is holding a process up, or has done so until just now. What the
// process believes may then be out of date.
func (r *Run) Delayed(process string, now time.Duration) bool {
	return slices.ContainsFunc(r.Hits(), func(h Hit) bool {
		applies := h.Global || (h.Process == process && !slices.Contains(deaths, h.Kind))
		return applies && (h.Span > 0 || h.Hangs) && (h.isEndless() || now <= h.End+JustOver)
	})
}
