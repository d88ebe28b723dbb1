package history

// What the faults may have done to a request of a service, and to its effects.

import (
	"slices"
	"time"
)

// mayExhaustRetries reports whether a fault has gone on for long after a request was accepted. A
// service claims no number of attempts, so the fault may have used them all up.
func (f *Facts) mayExhaustRetries(request *Key) bool {
	return slices.ContainsFunc(f.Faults, func(i Interval) bool {
		return i.Is(Wears) && !i.Is(Kills) && i.ActiveSince(request.Ops[0].Answered.Time+JustOver)
	})
}

// checkupExplainsRepeat reports whether the checkup's stop of a replica explains a repeat.
func (f *Facts) checkupExplainsRepeat(request *Key, earlier, repeat Entry) bool {
	return slices.ContainsFunc(f.Stops, func(i Interval) bool {
		return earlier.isReachedBy(i) && f.explainsRepeat(i, request, earlier, repeat)
	})
}

// faultExplainsRepeat reports whether a fault of the run explains a repeat.
func (f *Facts) faultExplainsRepeat(request *Key, earlier, repeat Entry) bool {
	return slices.ContainsFunc(slices.Concat(f.Faults, f.Latent), func(i Interval) bool {
		return f.explainsRepeat(i, request, earlier, repeat)
	})
}

// explainsRepeat reports whether a fault explains a repeat that no store of keys could prevent. It
// may have kept the effect from being recorded, or have outlasted the record. Or it may have held a
// replica up until its claim was stale, which explains nothing for a copy that is sent later. An
// error that another replica takes for "not seen" is none of those.
func (f *Facts) explainsRepeat(i Interval, request *Key, earlier, repeat Entry) bool {
	recorded := f.RecordedBy(request, earlier)
	lasts := (i.Is(Hangs|Lasts) || i.Span > BriefStall) && i.ActiveSince(earlier.At.Time-JustOver)
	if lasts && i.Is(Wears) && i.To <= repeat.At.Time {
		return true
	}
	sentLater := slices.ContainsFunc(request.Ops, func(op *Op) bool { return op.Submitted.Time > recorded && op.IsOpenAt(repeat.At) })
	hindersRecord := earlier.isReachedBy(i) && (earlier.precedes(i) || (lasts && !i.Is(OneCall)))
	outlastsClaim := lasts && !sentLater && (earlier.isReachedBy(i) || repeat.isReachedBy(i))
	return i.From.Time <= min(recorded, repeat.At.Time) && (hindersRecord || outlastsClaim)
}

// isReachedBy reports whether a fault acts on a replica that may have had the effect. Without any
// known cause, every replica may have.
func (e Entry) isReachedBy(i Interval) bool {
	return len(e.Causes) == 0 || slices.ContainsFunc(e.Causes, func(c *Call) bool { return i.Reaches(c.Actor) })
}

// precedes reports whether a fault may have fired after the effect.
func (e Entry) precedes(i Interval) bool {
	if len(e.Causes) == 0 {
		return i.From.Time >= e.At.Time-time.Second
	}
	return slices.ContainsFunc(e.Causes, func(c *Call) bool { return i.From.Event > c.At.Event })
}
