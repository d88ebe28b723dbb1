package rows

// The scenes in which a step is sent twice.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// copyOf sends a step again, to another replica if there is one.
func copyOf(step int, when scene.Timing) scene.Action {
	return scene.Action{Step: step, When: when, Replica: 1}
}

// withCopy sends so many steps, and one of them twice.
func withCopy(steps, step int, when scene.Timing) scene.Actions {
	return slices.Insert(inSequence(steps), step+1, copyOf(step, when))
}

// withRepeats sends each step, and then each again. The oldest comes last, so that it can undo the
// later ones.
func withRepeats(steps int) scene.Actions {
	actions := inSequence(steps)
	for step := steps - 1; step >= 0; step-- {
		actions = append(actions, copyOf(step, scene.InTurn))
	}
	return actions
}

// Repeat returns the reference that sends one step twice in a row.
func (w Workload) Repeat(step int) (scene.ID, scene.Scene) {
	return scene.ID(fmt.Sprint("step ", step+1, " twice")), w.Paced(withCopy(step+1, step, scene.InTurn))
}

// overlapping is Scene for actions in which copies overlap.
func (w Workload) overlapping(actions scene.Actions) scene.Scene {
	s := w.Scene(actions)
	for step := range w.steps() {
		id, _ := w.Repeat(step)
		s.References.Repeats = append(s.References.Repeats, id)
	}
	return s
}

func (w Workload) mixturesOfRequests() (all []Entry) {
	steps := w.steps()
	var twice, together scene.Actions
	for step := range steps {
		twice = append(twice, scene.Action{Step: step}, copyOf(step, scene.WithLast))
		together = append(together, scene.Action{Step: step, When: scene.WithLast, Replica: step})
	}
	racing := crashtable.Span{Repeats: true, Effort: crashtable.Racing}
	if !w.App.SendsOnce {
		all = append(all,
			entry("sent-again", SentAgain, w.Scene(withRepeats(steps)), wholeWorkload(steps, crashtable.Span{Repeats: true})),
			entry("two-at-once", TwoAtOnce, w.overlapping(twice), wholeWorkload(0, racing), briefly(heldCopies)))
	}
	if steps > 1 {
		racing.Batches = true
		all = append(all, entry("all-at-once", "all at once", w.Scene(together), wholeWorkload(0, racing)))
	}
	return all
}

// copiesOfSteps repeats one step of a flow in each scene, so that its outcome is that step's alone.
func (w Workload) copiesOfSteps() (all []Entry) {
	steps := w.steps()
	for step := range steps {
		all = append(all, entry(nameOf(step, "again"), SentAgain, w.Scene(withCopy(steps, step, scene.InTurn)), secondCopy(step)))
		if step < steps-1 && !w.Outline.Steps[step].Request.LastWriteWins() {
			late := entry(nameOf(step, "again-at-the-end"), SentAgain, w.Scene(append(inSequence(steps), copyOf(step, scene.InTurn))))
			late.Listed.Note = "The copy arrives after the later steps, as a delayed retry does."
			all = append(all, late)
		}
	}
	return all
}

func nameOf(step int, what string) string { return fmt.Sprint("step-", step+1, "-", what) }

func secondCopy(step int) target {
	return func(b baseline) []crashtable.Span {
		if len(b.Steps) <= step || len(b.Steps[step].Copies) < 2 {
			return nil
		}
		from := b.Steps[step].Copies[1].Released
		return b.ofWorkers(from, b.until(from), crashtable.Span{Later: true, Repeats: true})
	}
}

// heldCopies holds one copy of a step until the other has finished, with its work in the
// background.
func heldCopies(b baseline) (spans []crashtable.Span) {
	for i, s := range b.Sent() {
		if len(s.Copies) < 2 || i >= len(b.Outline.Steps) {
			continue
		}
		own := b.Outline.Steps[i]
		objects := outline.TouchedBy(own.Handling).Conflicts(outline.TouchedBy(own.Handling, own.Background))
		last := slices.MaxFunc(s.Copies, func(a, b observed.Copy) int { return a.Answered.Event - b.Answered.Event })
		spans = append(spans, b.ofRole(s.Role, b.held(s.Released(), last.Answered, objects, own.Lag))...)
	}
	return spans
}

// briefly is for a scene that has other faults too. There only a brief hold counts as no fault.
func briefly(holds target) target {
	return func(b baseline) []crashtable.Span {
		spans := holds(b)
		for i := range spans {
			spans[i].Hold = history.BriefStall
		}
		return spans
	}
}
