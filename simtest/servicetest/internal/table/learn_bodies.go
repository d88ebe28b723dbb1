package table

// The references of a body that ends early are the states around its step, which the survey has.

import (
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

func (l *learner) listShortBodies(survey *probe) (entries []rows.Entry) {
	whole := survey.Observation
	for i, step := range l.workload.Outline.Steps {
		e, ok := l.workload.CutShort(step)
		if !ok || l.usual() == nil || !step.Answer.IsAccepted {
			continue
		}
		around := &observed.Observation{Before: whole.Between[i], State: whole.After(i)}
		l.further[e.Listed.Name] = &furtherRace{
			entries: func() []rows.Entry { return []rows.Entry{e} },
			learn: func(_ *learner, own *furtherRace) error {
				own.library.AddKnown(&judge.Reference{ID: e.References.AnyOf, Plain: around})
				return nil
			},
		}
		entries = append(entries, e)
		if e.Listed.IsLikely && !l.test.App.SendsOnce && i < len(l.work.Steps) {
			entries = append(entries, l.workload.CutAndRetried(i, l.work.Steps[i].Twice.Subjects()))
		}
	}
	return entries
}
