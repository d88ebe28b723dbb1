package rows

// The scenes about work in the background: its race with a poll, and the checkup of its consumer.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

func (w Workload) hasJobs() bool {
	return slices.ContainsFunc(w.Outline.Steps, func(s outline.Step) bool {
		return slices.ContainsFunc(s.Background, func(c observed.Call) bool { return c.IsDurable && len(c.Uses) > 0 })
	})
}

func (w Workload) racingJobs() Entry {
	e := entry("jobs-overlap", inRace, w.Paced(inSequence(w.steps())), eachBackground)
	e.Staging = crashtable.ForRival
	e.Listed.Note = "The job was held between its read and its claim, until the next poll had found it too."
	return e
}

func eachBackground(b baseline) (spans []crashtable.Span) {
	for _, s := range b.Sent() {
		held := crashtable.Span{Later: true, Effort: crashtable.HeldJobs}
		spans = append(spans, b.ofWorkers(s.Answered(), b.until(s.Released()), held)...)
	}
	return spans
}

// Checkup returns the scene in which a step's background work gets the faults, and the step is sent
// again after them. That is the only new work which a test has for a consumer.
func (w Workload) Checkup(step int, reactions []observed.Duty) Entry {
	s := w.Paced(append(withCopy(step+1, step, scene.InTurn), scene.Action{Kind: scene.End}))
	s.Actions[step+1].Replica = 0
	s.Client.AwaitsRecovery = true
	s.References = scene.References{IsCheckup: true}
	e := entry(nameOf(step, "and-checkup"), "with a checkup", s, func(b baseline) (spans []crashtable.Span) {
		if step >= len(b.Sent()) {
			return nil
		}
		first := b.Steps[step]
		for _, duty := range reactions {
			from := first.Released()
			if duty.Role == first.Role && first.Request.URL != "" {
				from = first.Answered()
			}
			spans = append(spans, b.ofRole(duty.Role, b.ofWorkers(from, b.until(from), crashtable.Span{Later: true, Repeats: true}))...)
		}
		return spans
	})
	e.Duties = reactions
	e.Listed.Routes = []string{w.Outline.Steps[step].Route}
	return e
}
