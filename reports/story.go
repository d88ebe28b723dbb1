package reports

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// A story explains a violation: the few relevant events in order, and the point of no return.

type storyEntry struct {
	Step    int
	Time    string
	Process string
	Text    string
	Kind    string // CSS class: trouble, printed, turn, end, or empty
	Line    string // source line of a write or a fault
}

// maxStoryEvents does not count faults and the final entry.
const maxStoryEvents = 9

// maxUserStory is about how many lines lead to the violation of a user's invariant, besides its
// evidence.
const maxUserStory = 32

// path returns the lines that lead to the violation.
func (p *Page) path(names *names, sentences []string) (lines []timeline.Line) {
	j, v := p.Failure.Outcome.Journal, p.Failure.Violation
	if p.ofUser() {
		return slices.DeleteFunc(timeline.Excerpt(j, sentences, p.Evidence, maxUserStory+2*len(p.Evidence)), func(line timeline.Line) bool {
			return j.Events[line.Event].Kind == journal.RunEnded || j.Events[line.Event].Step > v.Step
		})
	}
	for _, i := range leadingTo(j, v, p.Evidence, names, sentences) {
		lines = append(lines, timeline.Line{Event: i, Process: j.Events[i].Process, Time: j.Events[i].Time, Text: sentences[i]})
	}
	return lines
}

// story returns the story of the failure.
func (p *Page) story(callers *explore.Callers, names *names, sentences []string) (story []storyEntry) {
	failure := p.Failure
	j, v := failure.Outcome.Journal, failure.Violation
	for _, line := range p.path(names, sentences) {
		event := &j.Events[line.Event]
		entry := storyEntry{Step: event.Step, Time: formatDuration(line.Time), Process: j.ProcessName(line.Process), Text: line.Text}
		switch {
		case line.Printed:
			entry.Kind = "printed"
		case isFaultEvent(event):
			entry.Kind = "trouble"
		}
		if !line.Printed && (event.Kind == journal.Wrote || event.Kind == journal.FaultStruck) {
			if lines := callers.Behind(line.Event); len(lines) > 0 {
				entry.Line = fmt.Sprintf("%s:%d", lines[0].File, lines[0].Line)
			}
		}
		story = append(story, entry)
	}
	if failure.Subject != nil {
		if turn, known := failure.NoReturn(); known {
			story = withNoReturn(story, turn, j)
		}
	}
	end := storyEntry{
		Step: v.Step, Time: formatDuration(v.Time),
		Text: strings.TrimSpace(violationTitle(v.Property) + ". " + staleWrite(j, v, names)), Kind: "end",
	}
	return append(story, end)
}

// leadingTo returns the journal indexes of the events that lead to a violation.
func leadingTo(j *journal.Journal, v properties.Violation, evidence []int, names *names, sentences []string) (chosen []int) {
	about, last := relatedIDs(j, v), lastEventOfStep(j, v)
	for i := range j.Events[:last+1] {
		event := &j.Events[i]
		if sentences[i] != "" && event.Kind != journal.RunEnded &&
			(isFaultEvent(event) || concerns(event, names, about) || slices.Contains(evidence, i)) {
			chosen = append(chosen, i)
		}
	}
	return trimStory(j, chosen, evidence)
}

// idOf returns the ID of a built-in invariant, or "" for a user's.
func idOf(property string) string {
	id, _, _ := strings.Cut(property, " ")
	if slices.ContainsFunc(properties.Everything(), func(p properties.Property) bool { return p.ID == id }) {
		return id
	}
	return ""
}

func violationTitle(property string) string {
	if idOf(property) != "" {
		return properties.Plain(property) + " is violated"
	}
	return "Invariant violated: " + property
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

// isFaultEvent reports whether the event is a fault, its direct effect or its end.
func isFaultEvent(event *journal.Event) bool {
	switch event.Kind {
	case journal.FaultStruck, journal.Withheld, journal.ProcessFrozen, journal.ProcessThawed, journal.HandlerCancelled,
		journal.StreamFailed, journal.PrimaryElected, journal.WritesRolledBack:
		return true
	}
	return false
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
		return n > 3 && n <= 3+left && !isFaultEvent(&j.Events[i]) && !slices.Contains(evidence, i)
	})
}

// withNoReturn inserts the point of no return after the entries of its step.
func withNoReturn(story []storyEntry, turn explore.NoReturn, j *journal.Journal) []storyEntry {
	line := storyEntry{Step: turn.Step, Kind: "turn"}
	switch {
	case turn.Step == 0:
		line.Text = "It happens without any fault, under the default schedule."
		return slices.Insert(story, 0, line)
	case turn.Fault != nil:
		line.Text = "From here on nothing could prevent it. Without this fault it does not happen."
	default:
		line.Text = "From here on nothing could prevent it. Another task was scheduled first; in the default order it does not happen."
	}
	if turn.Later > 0 {
		line.Text += " Without all that went wrong later, it still does."
	}
	for i := range j.Events {
		if j.Events[i].Step == turn.Step {
			line.Time = formatDuration(j.Events[i].Time)
			break
		}
	}
	after := slices.IndexFunc(story, func(t storyEntry) bool { return t.Step > turn.Step })
	if after < 0 {
		after = len(story)
	}
	return slices.Insert(story, after, line)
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
			write, j.ProcessName(s.Claimer(held.Token).Process), what, names.short[held.Token], formatDuration(held.Until))
	})
	return sentence
}
