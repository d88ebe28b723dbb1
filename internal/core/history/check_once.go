package history

import (
	"fmt"
	"slices"
	"time"
)

const (
	// EffectTakes is how long an outside host takes to answer, so that a copy can arrive meanwhile.
	EffectTakes = 370 * time.Millisecond
	// RecordTakes is how long after its answer a replica may take to record an effect.
	RecordTakes = time.Second
	// BriefStall is shorter than any lease or timeout, and longer than a rival's whole request.
	BriefStall = 500 * time.Millisecond
)

// Once finds an effect that repeats. It judges each repeat by itself, so that one which no store
// of keys can prevent excuses no further one.
func Once(f *Facts) (harms []Harm) {
	for _, request := range f.Keys {
		for _, effect := range f.Effects {
			all := request.EffectsNamed(effect.Name)
			for i := 1; i < len(all); i++ {
				harms = append(harms, f.repeated(request, effect, all[i-1], all[i])...)
			}
		}
	}
	return harms
}

func (f *Facts) repeated(request *Key, effect NamedEffect, earlier, repeat Entry) []Harm {
	what := fmt.Sprintf("%s repeats the %s of %s, which %s has already had", repeat.author(), effect, request.Name, earlier.author())
	harm := request.harm(Twice, HappensOnce, what)
	explains := func(i Interval) bool { return f.explainsRepeat(i, request, earlier, repeat) }
	switch stop, graceful := f.onlyShutdown(); {
	case f.NeverRepeats:
	case slices.ContainsFunc(f.Stops, func(i Interval) bool { return earlier.isReachedBy(i) && explains(i) }):
		return nil // that is the harm of the checkup, and not of the run's fault
	case !f.Deduplicates:
		harm.Breaks = None
	case !slices.ContainsFunc(slices.Concat(f.Faults, f.Latent), explains):
		harm.What += "; no fault fell between that effect and its record"
	case graceful:
		harm.Breaks = Behaves
		harm.What += "; the only fault was a graceful stop of " + stop.Process
	default:
		harm.Breaks = None
	}
	return []Harm{harm}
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

// RecordedBy returns when an effect must have been recorded. No history shows the record. It is due
// just after the answer, or within Recovery if nobody waits for one.
func (f *Facts) RecordedBy(request *Key, effect Entry) time.Duration {
	if request.IsInBackground(effect) {
		return effect.At.Time + f.Recovery
	}
	by := effect.At.Time + EffectTakes
	for _, op := range request.Ops {
		switch {
		case !op.IsOpenAt(effect.At):
		case op.IsDone():
			by = max(by, op.Answered.Time)
		default:
			by = max(by, f.Now)
		}
	}
	return by + RecordTakes
}

func (e Entry) author() string {
	if len(e.Causes) == 0 {
		return "a replica"
	}
	return e.Causes[0].Process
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
