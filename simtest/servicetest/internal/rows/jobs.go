package rows

// The scene in which work in the background races with a poll.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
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
