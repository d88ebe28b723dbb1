package rows

// The scenes that end after one step, since a retry or a later step would repair what they are
// about.

import (
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// UpTo returns the scene that sends so many steps, and then ends.
func (w Workload) UpTo(steps int) scene.Scene {
	return w.Paced(append(inSequence(steps), scene.Action{Kind: scene.End}))
}

// endingAfter gives the span of the last step, which ends with its answer or else with its work.
func (w Workload) endingAfter(s outline.Step, name, row string, effort crashtable.Effort) Entry {
	step := s.Place.Step
	e := entry(nameOf(step, name), row, w.UpTo(step+1), func(b baseline) []crashtable.Span {
		if step >= len(b.Sent()) {
			return nil
		}
		last := b.Steps[step]
		span := crashtable.Span{Later: true, Effort: effort}
		if effort == crashtable.LastTry {
			return b.ofWorkers(last.Released(), last.Answered(), span)
		}
		return b.ofWorkers(last.Released(), b.Idle, span)
	})
	e.References = scene.References{AnyOf: scene.ID(e.Listed.Name)}
	e.Listed.Routes = []string{s.Route}
	e.Listed.IsDeferred = true
	return e
}

// LastTry returns the scene in which the client leaves a step at its first error.
func (w Workload) LastTry(s outline.Step, isLikely bool) Entry {
	e := w.endingAfter(s, "tried-once", "without a retry", crashtable.LastTry)
	e.Actions[s.Place.Step].TriesOnce = true
	e.References.Before = "before " + e.References.AnyOf
	e.Listed.Note = "The client got an error, and did not try again. The earlier data is gone, or the new data is not all there."
	e.Listed.IsLikely = isLikely
	return e
}

// PowerLoss returns the scene in which the power fails after a step.
func (w Workload) PowerLoss(s outline.Step) Entry {
	e := w.endingAfter(s, "loses-power", "in a power loss", crashtable.PowerLoss)
	e.References.LosesPower = true
	e.Listed.Note = "Sync each file, and its folder after a creation or a rename, or approve this if the data can be restored."
	e.Listed.IsLikely = true
	return e
}
