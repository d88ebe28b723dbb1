package rows

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rival"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// The races that scene.Overlap calls contests.

// Contest is between two neighbours in the flow, or else between a step and the rival that Recipe
// makes of it.
type Contest struct {
	Race
	Recipe *rival.Recipe
	// HoldsRival says that the request of Recipe is sent first.
	HoldsRival bool
}

// Against returns the contest of a step with a rival.
func (w Workload) Against(step outline.Step, recipe rival.Recipe) Contest {
	r := outline.Race{Held: step, Rival: step}
	r.WithHandling = outline.TouchedBy(step.Handling).Conflicts(outline.TouchedBy(step.Handling, step.Background))
	return Contest{Race: Race{Race: r, Meeting: outline.AtEarlier, workload: w}, Recipe: &recipe}
}

// Reversed swaps the roles of the two requests.
func (c Contest) Reversed() Contest {
	c.Held, c.Rival = c.Rival, c.Held
	c.HoldsRival = !c.HoldsRival
	return c
}

// HasHolds reports whether the contest can have any run with an overlap.
func (c Contest) HasHolds() bool {
	return len(c.WithHandling) > 0 || c.Held.SharesMemory || c.longestLease() > 0
}

func (c Contest) longestLease() (longest time.Duration) {
	for _, call := range c.Held.Handling {
		for _, lease := range call.Leases {
			if crashtable.IsLease(lease, c.workload.App.Recovery) {
				longest = max(longest, lease)
			}
		}
	}
	return longest
}

func (c Contest) String() string {
	if c.Recipe == nil {
		return c.Race.String()
	}
	return c.Held.Name + " and " + c.Recipe.String()
}

// Entry returns the one scene of the contest.
func (c Contest) Entry() Entry {
	e := c.entry("contests", scene.AtFault, c.holds)
	e.References.Overlap = &scene.Overlap{IsContest: true}
	e.Listed.Race = c.String()
	e.Listed.IsOptional = true
	e.Listed.IsLikely = false
	if c.Recipe != nil {
		c.addRival(&e)
	}
	e.References.AnyOf = scene.ID(e.Listed.Name)
	e.MaxHold = c.hold()
	e.Actions[slices.IndexFunc(e.Actions, scene.Action.IsRival)].Lead = e.MaxHold
	e.Client.Patience = crashtable.Outlasting(c.longestLease(), e.MaxHold)
	return c.timed(e)
}

// hold lasts until the rival has its answer, however slow its handler is.
func (c Contest) hold() time.Duration {
	handling := c.Rival.Answered().Time - c.Rival.Copies[0].Submitted.Time
	return c.workload.HoldFor(c.Rival.Lag) + handling.Round(100*time.Millisecond)
}

// IsDoubleClick reports whether the contest is the row TwoAtOnce of its step.
func (c Contest) IsDoubleClick() bool {
	return c.Recipe != nil && c.Recipe.IsCopy()
}

// addRival ends the flow at the contest with another user, of whom its assertions know nothing.
func (c Contest) addRival(e *Entry) {
	step := c.Held.Place.Step
	first, second := scene.Action{Step: step}, copyOf(step, scene.AtFault)
	e.Listed.Name = nameOf(step, "meets-"+c.Recipe.Name)
	if c.HoldsRival {
		first.As = c.Recipe
		e.Listed.Name += "-held"
	} else {
		second.As = c.Recipe
	}
	e.Actions = append(inSequence(step), first, second, scene.Action{Kind: scene.End})
	e.Client.RunsAhead = nil
	e.Listed.RepliesOf = ""
	e.Listed.Apart = e.Listed.Name + "-apart"
	e.Listed.IsOptional = !c.Recipe.IsGiven
	e.Listed.IsLikely = !c.Recipe.IsCopy()
	e.References.Overlap.Rival = scene.AnotherUser
	if c.Recipe.IsCopy() {
		e.References.Overlap.Rival = scene.Itself
	}
	if c.IsDoubleClick() {
		e.Actions = append(e.Actions, scene.Action{Kind: scene.GoOn})
		e.Listed.Windows = []string{TwoAtOnce}
		e.Listed.IsLikely = true
		e.Listed.IsOptional = false
	}
}

func (c Contest) holds(b baseline, held, _ observed.Step) []crashtable.Span {
	spans := b.ofRole(held.Role, b.held(held.Released(), held.Answered(), c.WithHandling, c.Rival.Lag))
	for i := range spans {
		spans[i].Hold = c.hold()
		spans[i].Syncs = b.SyncsIn(held)
		spans[i].OutlastsLeases = true
	}
	return spans
}
