package history

import (
	"fmt"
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
	switch stop, graceful := f.onlyShutdown(); {
	case f.NeverRepeats:
	case f.checkupExplainsRepeat(request, earlier, repeat):
		return nil // that is the harm of the checkup, and not of the run's fault
	case !f.Deduplicates:
		harm.Breaks = None
	case !f.faultExplainsRepeat(request, earlier, repeat):
		harm.What += "; no fault fell between that effect and its record"
	case graceful:
		harm.Breaks = Behaves
		harm.What += "; the only fault was a graceful stop of " + stop.Process
	default:
		harm.Breaks = None
	}
	return []Harm{harm}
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
