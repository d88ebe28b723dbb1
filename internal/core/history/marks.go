package history

// The marks that doubt leaves on a history. A checker reads these and the answers of jobs.go,
// turns.go and requests.go. It never sees a fault, so a new kind of fault changes no checker.

import (
	"math"
	"slices"
	"time"
)

// holdMarks is what the faults may have done to a hold.
type holdMarks struct {
	// Each time is the start of the first fault that covers the hold, or never. leaseInDoubt leaves
	// out tolerated latency, and delayInDoubt the faults that kill.
	inDoubt, leaseInDoubt, delayInDoubt time.Duration
	// beganLate says that a fault may have held back the news on which the hold has begun.
	beganLate bool
	// stopped says that the checkup has stopped the hold's actor.
	stopped bool
}

const never time.Duration = math.MaxInt64

// opMarks is what the faults may have done to an op.
type opMarks struct {
	// mayBeRepeated says that a fault may have made the client send a command twice.
	mayBeRepeated bool
	// mayBeDisturbed says that a fault falls between the key's first try and the op's last answer.
	mayBeDisturbed bool
}

// Mark replaces the doubt of a history, and marks its holds and ops. Add marks the later ones.
func (h *History) Mark(doubt Doubt) {
	h.Doubt = doubt
	for _, hold := range h.Holds {
		h.markHold(hold)
	}
	h.markOps(h.Ops)
}

func (d Doubt) markHold(h *Hold) {
	h.holdMarks = holdMarks{
		inDoubt:      d.firstCover(h, 0),
		leaseInDoubt: d.firstCover(h, Tolerated),
		delayInDoubt: d.firstCover(h, Kills),
		beganLate:    d.isHeldUp(h.Actor, h.Begin.Time),
		stopped:      d.isStopped(h.Actor),
	}
}

// firstCover returns the time from which a hold may have lost its lease or its result. Faults with
// one of the traits do not count.
func (d Doubt) firstCover(h *Hold, except Trait) time.Duration {
	first := never
	for _, i := range slices.Concat(d.Faults, d.Stops, d.Latent) {
		if i.touches(h.Actor, h.Begin.Time) && i.meets(h.Asked, never) && !i.Is(except) {
			first = min(first, i.From.Time)
		}
	}
	return first
}

func (d Doubt) markOps(ops []*Op) {
	for _, op := range ops {
		began := op.Key.Ops[0].Submitted.Time
		op.opMarks = opMarks{
			mayBeRepeated:  slices.ContainsFunc(d.Faults, func(i Interval) bool { return i.mayRepeat(op) }),
			mayBeDisturbed: d.any(func(i Interval) bool { return i.meets(began, op.Answered.Time) }),
		}
	}
}

func (i Interval) mayRepeat(op *Op) bool {
	if op.IsDone() && i.From.Event > op.Answered.Event {
		return false
	}
	if i.Is(Lasts) && i.Is(Corrupts) { // a wrong clock delays no call
		return i.From.Time >= op.Submitted.Time
	}
	return i.Reaches(op.Actor) && i.ActiveSince(op.Submitted.Time)
}

// isInDoubt reports whether the hold may have lost its lease or its result by a time.
func (h *Hold) isInDoubt(by time.Duration) bool { return h.inDoubt <= by }

// mayHaveLostLease is isInDoubt without the latency that the subject claims to tolerate.
func (h *Hold) mayHaveLostLease(by time.Duration) bool { return h.leaseInDoubt <= by }

// mayBeDelayed is isInDoubt without the faults that only end the hold's actor.
func (h *Hold) mayBeDelayed(by time.Duration) bool { return h.delayInDoubt <= by }

// MayBeDuplicated reports whether the queue may hold a job twice through no fault of its own: its
// enqueue was repeated, or a fault may have made the client repeat a command.
func (k *Key) MayBeDuplicated() bool { return k.Ops[0].Tries > 1 || k.Ops[0].mayBeRepeated }

// isFaultFree reports whether no fault of the plan has fired.
func (d Doubt) isFaultFree() bool { return len(d.Faults) == 0 }

// mayBackOff reports whether a correct client may have backed off for longer than Recovery.
func (d Doubt) mayBackOff() bool { return d.Has(Wears) }

// clocksMayBeWrong reports whether a fault may have changed the clock of any process or server.
func (d Doubt) clocksMayBeWrong() bool { return d.Has(Global) }

// isCalmSince reports whether all faults have fired before a time, and none of them lasts.
func (d Doubt) isCalmSince(at time.Duration) bool {
	return !slices.ContainsFunc(d.Faults, func(i Interval) bool {
		return (i.Active && i.Is(Lasts)) || i.From.Time >= at
	})
}

// stoppedLast returns the process that the checkup has stopped last, or "".
func (d Doubt) stoppedLast() string {
	if len(d.Stops) == 0 {
		return ""
	}
	return d.Stops[len(d.Stops)-1].Process
}

// shutdown is SIGTERM for a worker, by a fault or by the checkup.
type shutdown struct {
	Actor
	at    Moment
	grace time.Duration
	// cause tells the shutdown from the other faults.
	cause Interval
}

func shutdownOf(i Interval) shutdown {
	return shutdown{Actor: i.Actor, at: i.From, grace: i.Span, cause: i}
}

func (i Interval) stopsWorker() bool { return i.Is(Graceful) && !i.Is(Global) }

func (d Doubt) shutdowns() []shutdown {
	var all []shutdown
	for _, i := range slices.Concat(d.Faults, d.Stops) {
		if i.stopsWorker() {
			all = append(all, shutdownOf(i))
		}
	}
	return all
}

// onlyShutdown returns the run's only fault, if that is the graceful stop of a worker.
func (d Doubt) onlyShutdown() (shutdown, bool) {
	if len(d.Faults) != 1 || !d.Faults[0].stopsWorker() {
		return shutdown{}, false
	}
	return shutdownOf(d.Faults[0]), true
}

// unhinderedFrom returns when the other faults until a time no longer hold up a shutdown. It
// returns never while one of them lasts.
func (d Doubt) unhinderedFrom(stop shutdown, until time.Duration) time.Duration {
	free := stop.at.Time
	for _, i := range d.Faults {
		switch {
		case i == stop.cause || i.From.Time > until:
		case i.Active && !i.Is(Hangs):
			return never
		default:
			free = max(free, i.Calm)
		}
	}
	return free
}
