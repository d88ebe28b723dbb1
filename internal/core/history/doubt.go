package history

// Turns the faults that have fired into intervals: what each may have done, to whom, and from when
// until when.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// Injection is a fault that has fired.
type Injection struct {
	Fault faults.Fault
	Actor Actor
	At    Moment
	// AtServer says that its process is a broker, on which all others depend.
	AtServer bool
	// Ended is when its process has restarted, and Healed when the run has ended all lasting
	// faults. Each is 0 until then.
	Ended, Healed time.Duration
	Origin        Origin
}

// Origin says why an injection has happened.
type Origin int

// The origins.
const (
	// Planned is a fault of the plan.
	Planned Origin = iota
	// Staged is the stop of a worker by the checkup.
	Staged
	// Latent is a call on a connection that an earlier fault had broken while it was idle.
	Latent
)

// Trait is a set of things that a fired fault does. They follow from its definition, its span and
// the subject's claims.
type Trait uint32

// The traits.
const (
	// Global faults may affect every process.
	Global Trait = 1 << iota
	// Kills ends an incarnation, and Graceful lets it shut down first.
	Kills
	Graceful
	// Delays holds up what a process hears. Suspends also keeps it from running.
	Delays
	Suspends
	// Outage is a delay that a plan can end at any time.
	Outage
	// OneCall leaves the other calls of the process alone.
	OneCall
	// Straggles holds one request back, for ever or for less than Recovery.
	Straggles
	// Hangs is a call that never returns.
	Hangs
	// Corrupts changes a clock or undoes a write. It keeps nobody from renewing a lease.
	Corrupts
	// Lasts goes on until the run heals it.
	Lasts
	// Tolerated is no more than the latency which the subject claims to tolerate.
	Tolerated
	// Wears is so long, or repeats so often, that a correct client may back off.
	Wears
	// Exhausts can cost a job any number of attempts.
	Exhausts
)

// RaceSpan is shorter than any timeout. Up to that span, a fault that lets other clients run in the
// middle of a command is only a schedule of the store, and casts no doubt.
const RaceSpan = 150 * time.Millisecond

// Interval is a time in which an actor may have lost a lease, or the result of a call.
type Interval struct {
	Actor
	Traits Trait
	// Span is the fault's own. For a call that hangs it is the claimed timeout, if there is one.
	Span time.Duration
	// The fault is active from From until To. Clients may back off until Calm, and leases that it
	// has cost have been taken over by Until.
	From            Moment
	To, Calm, Until time.Duration
	// Active says that the fault has not ended, and has no end of its own. The times above then
	// count from its start.
	Active bool
}

// Doubt has the intervals of a run, by their origin.
type Doubt struct{ Faults, Stops, Latent []Interval }

// DoubtOf derives the intervals from the faults that have fired.
func DoubtOf(injections []Injection, rules Rules) Doubt {
	var d Doubt
	for _, in := range injections {
		interval := intervalOf(in, rules)
		isRace := injection.TraitsOf(in.Fault.Kind).Has(injection.Interleaves) && in.Fault.Span <= RaceSpan
		switch {
		case isRace:
		case in.Origin == Staged:
			d.Stops = append(d.Stops, interval)
		case in.Origin == Latent:
			d.Latent = append(d.Latent, interval)
		default:
			d.Faults = append(d.Faults, interval)
		}
	}
	return d
}

func intervalOf(in Injection, rules Rules) Interval {
	i := Interval{Actor: in.Actor, Traits: traitsOf(in, rules), Span: in.Fault.Span.Abs(), From: in.At}
	if i.Is(Hangs) {
		i.Span = rules.CallTimeout
		i.Active = rules.CallTimeout == 0
	}
	i.To = in.At.Time + i.Span
	switch {
	case i.Is(Lasts) && in.Healed > 0 && in.Fault.Count != faults.All:
		i.To = in.Healed + i.Span // what a skewed clock has written is off by that much
	case i.Is(Lasts):
		i.To = in.At.Time
		i.Active = true
	case i.Is(Kills) && in.Ended > 0:
		i.To = min(i.To, in.Ended)
	}
	i.Calm = i.To
	if i.Is(Wears) && (i.Is(Global) || !i.Is(Kills)) {
		i.Calm += i.Span // an exponential backoff has grown to about the length of the outage
	}
	i.Until = i.Calm + rules.Recovery
	return i
}

func traitsOf(in Injection, rules Rules) Trait {
	fault := in.Fault
	definition, _ := injection.Lookup(fault.Kind)
	does := definition.Traits.Has
	var t Trait
	add := func(trait Trait, applies bool) {
		if applies {
			t |= trait
		}
	}
	add(Global, !does(injection.Local) || in.AtServer)
	add(OneCall, does(injection.OneCall) && !in.AtServer)
	add(Kills, does(injection.Kills))
	add(Graceful, does(injection.Graceful))
	add(Suspends, does(injection.Suspends))
	add(Outage, does(injection.Resumable))
	add(Corrupts, does(injection.Corrupts))
	add(Lasts, definition.Lasts == injection.UntilHealed || fault.Count == faults.All)
	add(Hangs, fault.Span == faults.Forever)
	add(Delays, fault.Span != 0 && (t&Kills == 0 || t&Global != 0))
	add(Tolerated, does(injection.Slows) && fault.Span <= rules.Latency)
	ofRequest := does(injection.OneCall|injection.Holds) && fault.Position == faults.Before
	add(Straggles, ofRequest && (t&Hangs != 0 || fault.Span < rules.Recovery))
	long := fault.Span > 2*rules.Recovery && t&(Graceful|Hangs|Corrupts|Lasts|OneCall) == 0
	add(Wears, long || (t&OneCall != 0 && fault.Count > 1))
	add(Exhausts, long && t&Kills == 0)
	return t
}

// Is reports whether the fault has one of the traits.
func (i Interval) Is(traits Trait) bool { return i.Traits&traits != 0 }

// Reaches reports whether the fault acts on an incarnation while it is active.
func (i Interval) Reaches(a Actor) bool {
	return i.Is(Global) || i.Actor == a || (i.Process == a.Process && !i.Is(Kills))
}

// ActiveSince reports whether the fault has been active at or after a time.
func (i Interval) ActiveSince(since time.Duration) bool { return i.Active || i.To >= since }

// meets reports whether the interval overlaps a stretch of time.
func (i Interval) meets(from, to time.Duration) bool {
	return i.From.Time <= to && (i.Active || i.Until >= from)
}

// touches reports whether the fault may have left a trace in an incarnation that works at a time.
func (i Interval) touches(a Actor, at time.Duration) bool {
	return i.Is(Global) || i.Actor == a || (i.Reaches(a) && i.ActiveSince(at))
}

// JustOver is how soon after the end of a delay a process acts on a reply that was held back.
const JustOver = 100 * time.Millisecond

// holdsUp reports whether what an actor believes at a time may be out of date.
func (i Interval) holdsUp(a Actor, at time.Duration) bool {
	return i.Is(Delays) && i.Reaches(a) && i.From.Time <= at && i.ActiveSince(at-JustOver)
}

func (d Doubt) any(is func(Interval) bool) bool {
	return slices.ContainsFunc(d.Faults, is) || slices.ContainsFunc(d.Stops, is) || slices.ContainsFunc(d.Latent, is)
}

// Has reports whether a fault has one of the traits.
func (d Doubt) Has(traits Trait) bool {
	return slices.ContainsFunc(d.Faults, func(i Interval) bool { return i.Is(traits) })
}

func (d Doubt) latest(end func(Interval) time.Duration) time.Duration {
	var latest time.Duration
	for _, i := range d.Faults {
		latest = max(latest, end(i))
	}
	return latest
}

// Over returns when the faults so far are over, or 0 if there are none.
func (d Doubt) Over() time.Duration { return d.latest(func(i Interval) time.Duration { return i.To }) }

// Calm returns the time from which deadlines count.
func (d Doubt) Calm() time.Duration {
	return d.latest(func(i Interval) time.Duration { return i.Calm })
}

// IsClearFrom reports whether no fault excuses anything from a time on.
func (d Doubt) IsClearFrom(at time.Duration) bool {
	return !slices.ContainsFunc(d.Faults, func(i Interval) bool { return i.Active || i.Until >= at })
}

// HasTouched reports whether a fault, however old, may have left a trace in an incarnation. It
// tells a checkup whom to examine, and excuses nothing.
func (d Doubt) HasTouched(a Actor, at time.Duration) bool {
	return slices.ContainsFunc(d.Faults, func(i Interval) bool { return i.touches(a, at) })
}

// isHeldUp reports whether what an actor believes at a time may be out of date.
func (d Doubt) isHeldUp(a Actor, at time.Duration) bool {
	return slices.ContainsFunc(d.Faults, func(i Interval) bool { return i.holdsUp(a, at) })
}

// isStopped reports whether the checkup has stopped an incarnation.
func (d Doubt) isStopped(a Actor) bool {
	return slices.ContainsFunc(d.Stops, func(i Interval) bool { return i.Actor == a })
}

// thawGrace is how long a thawed process has to notice what it has lost. Nothing can stop a frozen
// process from holding a stale belief.
const thawGrace = time.Second

// awakeFrom returns the first time, from one on, at which none of the actors is suspended.
func (d Doubt) awakeFrom(at time.Duration, actors ...Actor) time.Duration {
	for _, i := range d.Faults { // they are in the order of their starts
		if i.Is(Suspends) && slices.Contains(actors, i.Actor) && i.From.Time <= at {
			at = max(at, i.To+thawGrace)
		}
	}
	return at
}
