package rows

// Races between a step and the work before it. One of the two is held at a call that touches the
// other's data, while the other runs. The result must be that of some sequential order.

import (
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// Races lists those of the workload.
func (w Workload) Races() []outline.Race { return w.Outline.Races(w.hasFlow()) }

// HoldFor is long enough for a step whose work takes a time, and ends before the client would give
// up.
func (w Workload) HoldFor(lag time.Duration) time.Duration {
	return min(time.Second+lag, traffic.Timeout(w.App.Recovery)-time.Second).Round(time.Millisecond)
}

// race ends with the rival, since the steps after it are meant for the usual order.
func (w Workload) race(r outline.Race, name string, when scene.Timing, holds func(b baseline, first, rival observed.Step) []crashtable.Span) Entry {
	s := scene.Scene{
		Actions:    append(inSequence(r.Rival), scene.Action{Step: r.Rival, When: when, NeedsAnswer: r.NeedsAnswer}, scene.Action{Kind: scene.End}),
		Client:     scene.Client{IsPaced: true},
		References: scene.References{AnyOf: scene.ID(fmt.Sprint("the orders of step ", r.Rival+1))},
	}
	e := entry(nameOf(r.Rival, name), "in a race", s, func(b baseline) []crashtable.Span {
		if len(b.Sent()) <= r.Rival {
			return nil
		}
		return holds(b, b.Steps[r.Rival-1], b.Steps[r.Rival])
	})
	e.Staging = crashtable.ForRival
	return e
}

// Overtakes returns the scene in which the rival overtakes a call that is held.
func (w Workload) Overtakes(r outline.Race) Entry {
	return w.race(r, "overtakes", scene.AtFault, func(b baseline, first, rival observed.Step) []crashtable.Span {
		lag := w.Outline.Steps[r.Rival].Lag
		ofBackground := b.held(first.Released(), rival.Released(), r.WithBackground, lag)
		for i, s := range ofBackground {
			if b.isOfRole(s, first.Role) {
				ofBackground[i].From = first.Answered()
			}
		}
		ofHandling := b.held(first.Released(), first.Answered(), r.WithHandling, lag)
		return append(b.ofRole(first.Role, ofHandling), ofBackground...)
	})
}

// IsOvertaken sends the rival before a poll has found the work, so that the rival can be held.
func (w Workload) IsOvertaken(r outline.Race) Entry {
	return w.race(r, "is-overtaken", scene.AtAnswer, func(b baseline, _, rival observed.Step) []crashtable.Span {
		return b.ofRole(rival.Role, b.held(rival.Released(), rival.Answered(), r.WithBackground, w.Outline.Steps[r.Rival-1].Lag))
	})
}
