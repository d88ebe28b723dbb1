package history

// What several checkers of a queue, and its driver, have to know about a job.

import (
	"slices"
	"time"
)

// jobs lists the keys that were enqueued.
func (f *Facts) jobs() []*Key { return filter(f.Keys, (*Key).isSubmitted) }

func (k *Key) isSubmitted() bool { return len(k.Ops) > 0 && k.Ops[0].Submitted.IsSet() }

// succeeds reports whether each attempt of a job is the successor of the one before it.
func (f *Facts) succeeds(job *Key) bool {
	return len(job.Holds) > 1 && job.isSubmitted() && !f.AtMostOnce && !job.MayBeDuplicated()
}

// backToBack is the gap within which a worker goes on with a delivery that it already has.
const backToBack = 100 * time.Millisecond

// mayBeOld reports whether an attempt's delivery may be much older than its start, because it has
// waited in a worker that a fault held up. A broker can push several, and the worker then runs one
// after the other.
func (f *Facts) mayBeOld(a *Hold) bool {
	if !f.Has(Delays) {
		return false
	}
	chain := []*Hold{a}
	for _, e := range slices.Backward(f.Holds[:a.ID-1]) {
		follows := func(later *Hold) bool {
			return e.Actor == later.Actor && !e.isOpenAt(later.Begin) && later.Begin.Time-e.End.Time <= backToBack
		}
		if slices.ContainsFunc(chain, follows) {
			chain = append(chain, e)
		}
	}
	return slices.ContainsFunc(chain, func(e *Hold) bool {
		return e.beganLate || (e != a && f.isTakenOver(e))
	})
}

// isTakenOver reports whether the next attempt has begun while a fault held this one's worker up.
func (f *Facts) isTakenOver(a *Hold) bool {
	next := a.next()
	if next == nil || !f.succeeds(a.Key) {
		return false
	}
	at := next.Begin.Time
	own := func(i Interval) bool { return !i.Is(Global) && i.holdsUp(a.Actor, at) && i.ActiveSince(at) }
	if !slices.ContainsFunc(f.Faults, own) {
		return false
	}
	exit, exited := f.exitOf(a.Actor)
	return !exited || exit > at
}

// rightful returns an earlier attempt that makes this one needless: it is running or has succeeded,
// and is in no doubt. It returns nil if there is none.
func (f *Facts) rightful(a *Hold) *Hold {
	for _, e := range a.earlier() {
		if (e.isOpenAt(a.Begin) || e.Result == Succeeded) && !e.isInDoubt(a.Begin.Time) {
			return e
		}
	}
	return nil
}

// StaleBefore returns the first attempt that another has replaced before a moment without its
// knowledge, or nil.
func (f *Facts) StaleBefore(job *Key, m Moment) *Hold {
	if !f.succeeds(job) {
		return nil
	}
	for _, a := range job.Holds {
		if f.isTakenOver(a) && a.next().Begin.Event < m.Event {
			return a
		}
		if a.Begin.Event < m.Event && f.rightful(a) != nil && f.mayBeOld(a) {
			return a
		}
	}
	return nil
}

// Replaces reports whether an attempt is the first of its job to take over from a worker that will
// come back.
func (f *Facts) Replaces(a *Hold) bool {
	earlier := a.earlier()
	if len(earlier) == 0 || !f.isTakenOver(earlier[len(earlier)-1]) {
		return false
	}
	return f.StaleBefore(a.Key, a.Begin) == nil && (f.rightful(a) == nil || !f.mayBeOld(a))
}

// HasAttemptsLeft is for a job with a stale attempt. The fault behind that has used up no other.
func (f *Facts) HasAttemptsLeft(job *Key) bool {
	return f.MaxAttempts == 0 || (len(job.Holds)+len(f.Faults)-1 < f.MaxAttempts && !f.Has(Exhausts))
}

// isOwedRetry reports whether only the success of a stale attempt could keep the queue from
// retrying its successor.
func (f *Facts) isOwedRetry(job *Key) bool {
	n := len(job.Holds)
	if n < 2 {
		return false
	}
	stale, last := job.Holds[n-2], job.Holds[n-1]
	inOrder := stale.Result == Succeeded && last.Result == Failed && stale.End.Event < last.End.Event
	return inOrder && f.Replaces(last) && !last.isInDoubt(last.End.Time) && f.HasAttemptsLeft(job)
}

// Awaits reports whether the queue still has to do something about a job.
func (f *Facts) Awaits(job *Key) bool {
	switch {
	case job.Abandoned != Open || len(job.Ops) == 0:
		return false
	case !job.Ops[0].IsDone(), f.isOwedRetry(job):
		return true
	case f.AtMostOnce:
		return len(job.Holds) == 0
	}
	return job.Count(Succeeded) == 0 && (f.MaxAttempts == 0 || len(job.Holds) < f.MaxAttempts)
}

// countless is more attempts than any job has.
const countless = 1 << 20

// attemptsAtStake returns how many attempts the faults may have cost a job, or added to it.
func (f *Facts) attemptsAtStake(job *Key) int {
	return f.attemptsOf(job, func(Interval) bool { return true })
}

// unseenAttempts returns how many attempts the faults may have used up without starting a handler.
// A fault of the producer uses up none, and a brief one in an attempt only that attempt. That lasts
// until its result is recorded.
func (f *Facts) unseenAttempts(job *Key) int {
	return f.attemptsOf(job, func(i Interval) bool {
		isOfProducer := i.Process == job.Ops[0].Actor.Process && !slices.Contains(f.Live, i.Process)
		isInAttempt := slices.ContainsFunc(job.Holds, func(a *Hold) bool { return a.Actor == i.Actor && a.isOpenAt(i.From) })
		isBrief := !i.Is(Global | Delays | Graceful | Wears | Corrupts | Lasts)
		isOfEarlierAttempt := isBrief && (isInAttempt || f.precedesClaim(i, job))
		return i.Is(Global) || !(isOfProducer || isOfEarlierAttempt)
	})
}

// attemptsOf counts an attempt for each of some faults. A clock that stays wrong can cut attempts
// short, but does not keep a job from starting.
func (f *Facts) attemptsOf(job *Key, counts func(Interval) bool) int {
	offered, count := job.Ops[0].Offer.At.Time, 0
	for _, i := range f.Faults {
		switch {
		case !i.meets(offered, f.Now), !counts(i):
		case i.Is(Corrupts) && i.Until < offered && len(job.Holds) == 0:
		case i.Is(Exhausts):
			return countless
		default:
			count++
		}
	}
	return count
}

// extraAttempts returns how many attempts the faults may have added to a job. A skewed clock can
// add any number.
func (f *Facts) extraAttempts(job *Key) int {
	if f.Has(Lasts) {
		return countless
	}
	return f.attemptsAtStake(job) + len(f.Latent)
}

// lateAttempts bounds the attempts that the faults may cause once they are over. During a long
// fault a broker may push copies of a job, which their worker runs only afterwards. No lease is
// shorter than a second.
func (f *Facts) lateAttempts() int {
	attempts := 2 * len(f.Faults)
	for _, i := range f.Faults {
		if i.Is(Exhausts) {
			attempts += int(i.Span.Seconds())
		}
	}
	return attempts
}

// HasRoom reports whether every worker is known to be able to start a job. One worker with room is
// not enough: it may be a standby, or a full one may have prefetched the job. Without the claim
// Slots, the job must also have run beside the others before, since a queue may keep them in order.
func (f *Facts) HasRoom(job *Key) bool {
	return !slices.ContainsFunc(f.Running(), func(a *Hold) bool {
		switch load := f.Load(a.Actor, f.Now, f.Now); {
		case a.Key == job:
			return true
		case f.Slots > 0:
			return load >= f.Slots
		default:
			return !job.ranBeside(a.Key) || load >= f.capacity()
		}
	})
}

// capacity returns how many jobs a worker has been seen to have room for. Handlers that had only
// just started say nothing, since it may wait for a whole batch to end. Nor does a worker after a
// fault, where a handler may be running without its slot.
func (f *Facts) capacity() int {
	capacity := 0
	for _, a := range f.Holds {
		if !a.isInDoubt(a.Begin.Time) {
			capacity = max(capacity, 1+f.Load(a.Actor, a.Begin.Time-backToBack, a.Begin.Time))
		}
	}
	return capacity
}

// ranBeside reports whether the first attempts of two jobs have run at once.
func (k *Key) ranBeside(other *Key) bool {
	if len(k.Holds) == 0 {
		return false
	}
	a, b := k.Holds[0], other.Holds[0]
	return a.isOpenAt(b.Begin) || b.isOpenAt(a.Begin)
}
