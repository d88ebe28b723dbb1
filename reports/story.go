package reports

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
	"github.com/fencepost-sim/fencepost/properties"
)

// The events that lead to the violation of one of the engine's invariants.

// maxStoryEvents does not count faults and the final entry.
const maxStoryEvents = 9

// leadingTo returns the journal indexes of the events that lead to a violation.
func leadingTo(j *journal.Journal, v properties.Violation, evidence []int, names *names, sentences []string) (chosen []int) {
	about, last := relatedIDs(j, v), lastEventOfStep(j, v)
	for i := range j.Events[:last+1] {
		event := &j.Events[i]
		if sentences[i] != "" && event.Kind != journal.RunEnded &&
			(page.IsFaultEvent(event) || concerns(event, names, about) || slices.Contains(evidence, i)) {
			chosen = append(chosen, i)
		}
	}
	return trimStory(j, chosen, evidence)
}

// An engine that spins has a timeline of megabytes, which CI servers refuse in a report. So a
// violation's timeline has at most maxTimelineLines, of which linesAfterViolation may follow it.
const (
	maxTimelineLines    = 1000
	linesAfterViolation = 100
)

// timelineAround returns the run's timeline, or the part around the violation if it is too long.
// sentences has one for each event, which is empty if the timeline omits that event.
func timelineAround(j *journal.Journal, sentences []string, v properties.Violation) string {
	var shown []int
	for i, sentence := range sentences {
		if sentence != "" {
			shown = append(shown, i)
		}
	}
	at, _ := slices.BinarySearch(shown, lastEventOfStep(j, v)+1)
	end := min(len(shown), max(maxTimelineLines, at+linesAfterViolation))
	excerpt := shown[max(0, end-maxTimelineLines):end]

	var text strings.Builder
	if len(excerpt) < len(shown) {
		fmt.Fprintf(&text, "These are %d of the timeline's %d lines. The command that reproduces it prints all.\n", len(excerpt), len(shown))
	}
	_ = tellEvents(&text, j, excerpt, sentences) // a strings.Builder does not fail
	return text.String()
}

// tellEvents writes the lines of the events with these indexes.
func tellEvents(out io.Writer, j *journal.Journal, indexes []int, sentences []string) error {
	part := &journal.Journal{Processes: j.Processes}
	for _, i := range indexes {
		part.Events = append(part.Events, j.Events[i])
	}
	next := 0
	return part.Tell(out, func(*journal.Event) string {
		next++
		return sentences[indexes[next-1]]
	})
}

// idOf returns the ID of a built-in invariant, or "" for a user's.
func idOf(property string) string {
	id, _, _ := strings.Cut(property, " ")
	if slices.ContainsFunc(properties.Everything(), func(p properties.Property) bool { return p.ID == id }) {
		return id
	}
	return ""
}

// lastEventOfStep returns the index of the last event of the violation's step.
func lastEventOfStep(j *journal.Journal, v properties.Violation) int {
	last := len(j.Events) - 1
	for last > 0 && j.Events[last].Step > v.Step {
		last--
	}
	return last
}

// relatedIDs returns the IDs in the violation's message or, without any, those written at its step.
func relatedIDs(j *journal.Journal, v properties.Violation) (ids []string) {
	for _, found := range uuid.FindAllString(v.What, -1) {
		ids = append(ids, idIn(found))
	}
	if len(ids) > 0 {
		return ids
	}
	for i := range j.Events {
		if write, is := j.Events[i].Data.(*journal.Write); is && j.Events[i].Step == v.Step {
			ids = append(ids, write.Key)
		}
	}
	return ids
}

// concerns reports whether the event is about one of the IDs, or about the same event of a topic.
func concerns(event *journal.Event, names *names, ids []string) bool {
	if len(ids) == 0 {
		return true // the violation names nothing: everything may matter
	}
	var own []string
	switch data := event.Data.(type) {
	case *journal.Write:
		own = []string{data.Key, document.Text(data.Document, "eventId"), document.Text(data.Document, "deliveryId")}
	case *journal.Attempt:
		own = []string{data.Event, data.Delivery}
	case *journal.Script:
		own = []string{data.Key}
	case *journal.Effect:
		own = []string{data.Key, data.Delivery}
	}
	return slices.ContainsFunc(ids, func(id string) bool {
		return slices.Contains(own, id) || slices.ContainsFunc(own, func(o string) bool {
			return o != "" && names.event(o) != "" && names.event(o) == names.event(id)
		})
	})
}

// trimStory shortens a long story. It drops setup events first, then the middle.
func trimStory(j *journal.Journal, chosen, evidence []int) []int {
	if len(chosen) > maxStoryEvents { // drop the initial documents
		chosen = slices.DeleteFunc(chosen, func(i int) bool {
			return j.Events[i].Step == 0 && j.Events[i].Kind == journal.Wrote && !slices.Contains(evidence, i)
		})
	}
	for _, point := range []string{"event.publish", "delivery.create", "retention.delivery", "attempt.create"} {
		if len(chosen) <= maxStoryEvents {
			return chosen
		}
		chosen = slices.DeleteFunc(chosen, func(i int) bool {
			write, is := j.Events[i].Data.(*journal.Write)
			return is && write.Point == point
		})
	}
	left := len(chosen) - maxStoryEvents
	n := 0
	return slices.DeleteFunc(chosen, func(i int) bool {
		n++
		return n > 3 && n <= 3+left && !page.IsFaultEvent(&j.Events[i]) && !slices.Contains(evidence, i)
	})
}

// staleWrite describes a write made under another worker's lease: the token that it used, and the
// token that should have fenced it off.
func staleWrite(j *journal.Journal, v properties.Violation, names *names) (sentence string) {
	used := map[int]string{} // by task, the token of its last Store call
	properties.Fold(j, func(s *properties.State, event *journal.Event) {
		if question, is := event.Data.(*journal.Question); is {
			used[event.Task] = question.Token
		}
		if sentence != "" || event.Step != v.Step {
			return
		}
		token, what, held := used[event.Task], "", properties.Lease{}
		switch {
		case s.Attempt != nil && s.Attempt.Before != nil:
			what, held = "the attempt", properties.Lease{Token: s.Attempt.Before.Token, Until: s.Attempt.Before.LockedUntil}
		case s.Subscription != nil && s.Subscription.Before != nil && s.Subscription.Before.Order != s.Subscription.After.Order:
			what, held = "the topic's order", s.Subscription.Before.Order
		case s.Subscription != nil && s.Subscription.Before != nil:
			what, held = "the discovery", s.Subscription.Before.Discovery
		}
		if held.Token == "" || token == held.Token || held.Until <= s.Now {
			return
		}
		if token == "" && s.Claimer(held.Token).Process == event.Process {
			sentence = "The write named no fencing token. It came from the holder's process, " +
				"but would also have matched for a worker that had lost the lease."
			return
		}
		write := "The write"
		if at := slices.Index(names.ids, token); at >= 0 && at < slices.Index(names.ids, held.Token) {
			write = "The stale write"
		}
		if token != "" {
			write += " came with fencing token " + names.short[token] + ". It"
		}
		sentence = fmt.Sprintf("%s should have been refused: %s held %s with %s until %s.",
			write, j.ProcessName(s.Claimer(held.Token).Process), what, names.short[held.Token], page.FormatDuration(held.Until))
	})
	return sentence
}
