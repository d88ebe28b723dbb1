package history

// Questions that a history answers without any doubt.

import (
	"slices"
	"time"
)

func filter[T any](all []T, keep func(T) bool) []T {
	var kept []T
	for _, one := range all {
		if keep(one) {
			kept = append(kept, one)
		}
	}
	return kept
}

// Running lists the holds that have not ended.
func (h *History) Running() []*Hold {
	return filter(h.Holds, func(hold *Hold) bool { return hold.Result == Open })
}

// Load counts the holds of an actor that have lasted from one time until another.
func (h *History) Load(of Actor, from, to time.Duration) int {
	load := 0
	for _, hold := range h.Holds {
		if hold.Actor == of && hold.Begin.Time <= from && hold.lastsBeyond(to) {
			load++
		}
	}
	return load
}

// HoldsSince lists the holds that have begun after a time.
func (h *History) HoldsSince(at time.Duration) []*Hold {
	return filter(h.Holds, func(hold *Hold) bool { return hold.Begin.Time > at })
}

// exitOf returns when an actor has ended.
func (h *History) exitOf(a Actor) (at time.Duration, exited bool) {
	for i := range h.Entries {
		if e := &h.Entries[i]; e.Kind == Exit && e.Actor == a {
			return e.At.Time, true
		}
	}
	return 0, false
}

// IsDone reports whether the op has its final answer.
func (op *Op) IsDone() bool { return op.Result == Succeeded || op.Result == Rejected }

// IsOpenAt reports whether a client was still trying at a moment.
func (op *Op) IsOpenAt(m Moment) bool {
	return op.Submitted.IsSet() && op.Submitted.Event <= m.Event && (!op.IsDone() || m.Event < op.Answered.Event)
}

// HasFailed reports whether a try has had an error.
func (op *Op) HasFailed() bool { return op.failure != "" }

// IsOfCheckup reports whether the checkup has offered the key.
func (k *Key) IsOfCheckup() bool { return len(k.Ops) > 0 && k.Ops[0].Offer.Number > 0 }

// Count counts the holds with a result.
func (k *Key) Count(result Result) int {
	count := 0
	for _, hold := range k.Holds {
		if hold.Result == result {
			count++
		}
	}
	return count
}

// EffectsNamed lists the occurrences of one effect.
func (k *Key) EffectsNamed(name string) []Entry {
	return filter(k.Effects, func(e Entry) bool { return e.Text == name })
}

// IsInBackground reports whether an effect has come while no client was waiting.
func (k *Key) IsInBackground(effect Entry) bool {
	return !slices.ContainsFunc(k.Ops, func(op *Op) bool { return op.IsOpenAt(effect.At) })
}

// freed returns when the last hold has ended, or 0.
func (k *Key) freed() time.Duration {
	var last time.Duration
	for _, hold := range k.Holds {
		last = max(last, hold.End.Time)
	}
	return last
}

// evidence lists what a timeline must show of a job or a request.
func (k *Key) evidence() []Moment {
	var moments []Moment
	for _, op := range k.Ops {
		moments = append(moments, op.Submitted)
		if op.IsDone() {
			moments = append(moments, op.Answered)
		}
	}
	for _, hold := range k.Holds {
		moments = append(moments, hold.Begin)
		if hold.Result != Died {
			moments = append(moments, hold.End)
		}
	}
	for _, e := range slices.Concat(k.Effects, k.Undone) {
		moments = append(moments, e.At)
	}
	return filter(moments, Moment.IsSet)
}

func (h *Hold) lastsBeyond(at time.Duration) bool { return h.Result == Open || at < h.End.Time }

// isOpenAt also orders the events of one instant.
func (h *Hold) isOpenAt(m Moment) bool {
	return h.Begin.Event <= m.Event && (h.Result == Open || m.Event < h.End.Event)
}

func (h *Hold) isCutShort() bool { return h.Result == Cancelled || h.Result == Died }

// earlier lists the holds on the same key that have begun before this one.
func (h *Hold) earlier() []*Hold { return h.Key.Holds[:slices.Index(h.Key.Holds, h)] }

// next returns the hold on the same key that has begun after this one, or nil.
func (h *Hold) next() *Hold {
	if i := len(h.earlier()) + 1; i < len(h.Key.Holds) {
		return h.Key.Holds[i]
	}
	return nil
}
