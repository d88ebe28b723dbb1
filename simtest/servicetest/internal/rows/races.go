package rows

// Races between two requests, or with their work. One of the two is held at a call that touches
// the other's data, while the other runs. The result must be that of some sequential order.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

const inRace = "in a race"

// Races lists those of the workload.
func (w Workload) Races() []outline.Race { return w.Outline.Races(w.hasFlow()) }

// HoldFor is long enough for a step whose work takes a time, and ends before the client would give
// up.
func (w Workload) HoldFor(lag time.Duration) time.Duration {
	return min(time.Second+lag, traffic.Timeout(w.App.Recovery)-time.Second).Round(time.Millisecond)
}

// Race writes the scenes of a race, with one way to bring its requests together.
type Race struct {
	outline.Race
	Meeting  outline.Meeting
	workload Workload
	// prompt is nil unless the race comes right after the step before it.
	prompt *prompt
}

// Meet returns a race with the best of its meetings.
func (w Workload) Meet(r outline.Race) Race {
	return Race{Race: r, Meeting: r.Meetings[0], workload: w}
}

// Entries lists the scenes.
func (r Race) Entries() []Entry {
	if len(r.WithBackground) == 0 || r.IsWebhook || r.prompt != nil {
		return []Entry{r.Overtakes()}
	}
	return []Entry{r.Overtakes(), r.IsOvertaken()}
}

// Overtakes returns the scene in which the rival overtakes a call that is held.
func (r Race) Overtakes() Entry {
	return r.timed(r.entry("overtakes", scene.AtFault, func(b baseline, held, rival observed.Step) []crashtable.Span {
		from := held.Released()
		if r.IsWebhook {
			issue, ok := outline.IssueOf(b.HostReplies, held, rival)
			if !ok {
				return nil
			}
			from = issue.At
		}
		ofBackground := b.held(from, rival.Released(), r.WithBackground, r.Rival.Lag)
		for i, s := range ofBackground {
			if b.isOfRole(s, held.Role) && from.Event < held.Answered().Event {
				ofBackground[i].From = held.Answered()
			}
		}
		ofHandling := b.held(from, held.Answered(), r.WithHandling, r.Rival.Lag)
		return append(b.ofRole(held.Role, ofHandling), ofBackground...)
	}))
}

// IsOvertaken sends the rival before a poll has found the work, so that the rival can be held.
func (r Race) IsOvertaken() Entry {
	return r.timed(r.entry("is-overtaken", scene.AtAnswer, func(b baseline, _, rival observed.Step) []crashtable.Span {
		return b.ofRole(rival.Role, b.held(rival.Released(), rival.Answered(), r.WithBackground, r.Held.Lag))
	}))
}

func (r Race) entry(verb string, when scene.Timing, holds func(b baseline, held, rival observed.Step) []crashtable.Span) Entry {
	e := entry(fmt.Sprint(r.Rival.Place, "-", verb), inRace, r.scene(when), func(b baseline) []crashtable.Span {
		if b.Race == nil {
			return nil
		}
		return holds(b, b.Race.Held, b.Race.Rival)
	})
	e.Staging = crashtable.ForRival
	e.Listed.Routes = []string{r.Held.Route, r.Rival.Route}
	e.Listed.Race = r.String()
	if r.IsWebhook {
		e.Listed.IsLikely = true
		e.Listed.Note = r.Rival.Route + " was sent as a webhook, as soon as an outside host had issued its ID."
	} else { // a webhook that is refused is lost, and not aborted
		e.References.Overlap = &scene.Overlap{}
	}
	if r.Meeting != outline.AsNeighbours {
		e.References.NeedsRace = true
		e.References.ExcusesHold = true
		e.Listed.Name += fmt.Sprint("-in-", r.Held.Place)
		e.Listed.IsDeferred = true
		earlier, later := r.InOrder()
		areNeighbours := !earlier.Place.IsRead() && later.Place == history.Place{Step: earlier.Place.Step + 1}
		e.Listed.IsLikely = e.Listed.IsLikely || areNeighbours || earlier.Place == later.Place
		e.Listed.RepliesOf = InOrder
	}
	if r.IsTried {
		e.Listed.Name += "-tried"
		e.Listed.IsLikely = e.Listed.IsLikely || r.Held.Route == r.Rival.Route
		e.Listed.IsOptional = true
	}
	e.Listed.Apart = e.Listed.Name + "-apart"
	return e
}

// Apart returns the control of a race's entry, in which the rival waits for the held call.
func (e Entry) Apart() Entry {
	e.Listed.Name = e.Listed.Apart
	e.Listed.Apart = ""
	if own := e.References.Overlap; own != nil {
		e.References.Overlap = &scene.Overlap{IsContest: own.IsContest, Rival: own.Rival, IsControl: true}
	}
	e.Actions = slices.Clone(e.Actions)
	e.Actions[slices.IndexFunc(e.Actions, scene.Action.IsRival)].When = scene.AfterFault
	return e
}

// scene is judged after the rival, since a later step may overwrite the harm.
func (r Race) scene(when scene.Timing) scene.Scene {
	rival := scene.SendOf(r.Rival.Place)
	rival.When = when
	rival.NeedsAnswer = r.NeedsAnswer
	rival.Insists = r.IsWebhook
	before, ahead := r.approach()
	return scene.Scene{
		Actions:    append(before, scene.SendOf(r.Held.Place), rival, scene.Action{Kind: scene.End}, scene.Action{Kind: scene.GoOn}),
		Client:     scene.Client{IsPaced: true, RunsAhead: ahead, KeepsCookies: r.IsTried},
		References: scene.References{AnyOf: scene.ID(fmt.Sprint("the orders of ", r.Held.Place, " and ", r.Rival.Place))},
	}
}

// approach returns the steps before the race, and the requests that the flow does not wait for.
func (r Race) approach() (before scene.Actions, ahead []scene.Stretch) {
	earlier, later := r.InOrder()
	stretch := scene.Stretch{From: earlier.Place}
	for step, s := range r.workload.Outline.Steps {
		switch {
		case s.Place.Before(earlier.Place):
			before = append(before, scene.Action{Step: step})
		case r.Meeting == outline.AtLater && earlier.Place.Before(s.Place) && s.Place.Before(later.Place):
			before = append(before, scene.Action{Step: step})
			stretch.To = s.Place
			ahead = append(ahead, stretch)
			stretch.From = history.Place{Step: step, Read: 1}
		}
	}
	if r.Meeting == outline.AsNeighbours {
		return before, nil
	}
	isSentInTurn := r.Meeting == outline.AtEarlier && earlier.Place == r.Held.Place && !earlier.Place.IsRead()
	if isSentInTurn {
		stretch.From.Read++
	}
	stretch.To = later.Place
	if later.Place.IsRead() && !r.Rereads() {
		stretch.To.Read++
	}
	return before, append(ahead, stretch)
}
