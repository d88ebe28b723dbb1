package reports

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// A violated property is told as a story: the few events that matter, in order, and the moment from
// which nothing could help any more.

// told is one event of a story.
type told struct {
	Step    int
	Time    string
	Process string
	Text    string
	Kind    string // the class: trouble, turn, end, or nothing
	Line    string // of source, behind a write or a fault
}

// mostTold is how many events a story has at the most, besides faults and the end.
const mostTold = 9

// storyOf tells how it came to the violation.
func storyOf(failure *explore.Failure, evidence []int, callers *explore.Callers, names *names, say []string) (story []told) {
	j, v := failure.Outcome.Journal, failure.Violation
	for _, i := range leadingTo(j, v, evidence, names, say) {
		event := &j.Events[i]
		kind := ""
		if isTrouble(event) {
			kind = "trouble"
		}
		line := ""
		if lines := callers.Behind(i); len(lines) > 0 && (event.Kind == journal.Wrote || event.Kind == journal.FaultStruck) {
			line = fmt.Sprintf("%s:%d", lines[0].File, lines[0].Line)
		}
		story = append(story, told{event.Step, short(event.Time), j.ProcessName(event.Process), say[i], kind, line})
	}
	if failure.Subject != nil {
		if turn, known := failure.NoReturn(); known {
			story = withTurn(story, turn, j)
		}
	}
	end := told{Step: v.Step, Time: short(v.Time), Text: strings.TrimSpace(broken(v.Property) + ". " + staleWrite(j, v, names)), Kind: "end"}
	return append(story, end)
}

// leadingTo lists the events that lead to a violation, by their place in the journal.
func leadingTo(j *journal.Journal, v properties.Violation, evidence []int, names *names, say []string) (chosen []int) {
	about, last := aboutOf(j, v), until(j, v)
	for i := range j.Events[:last+1] {
		event := &j.Events[i]
		if say[i] != "" && event.Kind != journal.RunEnded && (isTrouble(event) || concerns(event, names, about) || slices.Contains(evidence, i)) {
			chosen = append(chosen, i)
		}
	}
	return fewer(j, chosen, evidence)
}

// idOf is the ID of a property, or nothing for what users have promised.
func idOf(property string) string {
	id, _, _ := strings.Cut(property, " ")
	if slices.ContainsFunc(properties.Everything(), func(p properties.Property) bool { return p.ID == id }) {
		return id
	}
	return ""
}

// broken says that the property does not hold.
func broken(property string) string {
	if idOf(property) != "" {
		return property + " is violated"
	}
	return "Invariant violated: " + property
}

// until is the last event of the violation's step.
func until(j *journal.Journal, v properties.Violation) int {
	last := len(j.Events) - 1
	for last > 0 && j.Events[last].Step > v.Step {
		last--
	}
	return last
}

// aboutOf returns the IDs that the violation names, and those of what was written at its step.
func aboutOf(j *journal.Journal, v properties.Violation) (ids []string) {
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

// isTrouble tells whether the event is something that went wrong, or its end.
func isTrouble(event *journal.Event) bool {
	switch event.Kind {
	case journal.FaultStruck, journal.Withheld, journal.ProcessFrozen, journal.ProcessThawed, journal.HandlerCancelled, journal.StreamFailed,
		journal.PrimaryElected, journal.WritesRolledBack:
		return true
	}
	return false
}

// concerns tells whether the event is about one of the IDs, or about the same event of a topic.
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
		return slices.Contains(own, id) || slices.ContainsFunc(own, func(o string) bool { return o != "" && names.event(o) != "" && names.event(o) == names.event(id) })
	})
}

// fewer leaves out of a long story what says least: first how things began, then its middle.
func fewer(j *journal.Journal, chosen, evidence []int) []int {
	if len(chosen) > mostTold { // what was there before anything happened
		chosen = slices.DeleteFunc(chosen, func(i int) bool {
			return j.Events[i].Step == 0 && j.Events[i].Kind == journal.Wrote && !slices.Contains(evidence, i)
		})
	}
	for _, point := range []string{"event.publish", "delivery.create", "retention.delivery", "attempt.create"} {
		if len(chosen) <= mostTold {
			return chosen
		}
		chosen = slices.DeleteFunc(chosen, func(i int) bool {
			write, is := j.Events[i].Data.(*journal.Write)
			return is && write.Point == point
		})
	}
	left := len(chosen) - mostTold
	n := 0
	return slices.DeleteFunc(chosen, func(i int) bool {
		n++
		return n > 3 && n <= 3+left && !isTrouble(&j.Events[i]) && !slices.Contains(evidence, i)
	})
}

// withTurn puts the moment of no return behind the event at its step.
func withTurn(story []told, turn explore.NoReturn, j *journal.Journal) []told {
	line := told{Step: turn.Step, Kind: "turn"}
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
			line.Time = short(j.Events[i].Time)
			break
		}
	}
	after := slices.IndexFunc(story, func(t told) bool { return t.Step > turn.Step })
	if after < 0 {
		after = len(story)
	}
	return slices.Insert(story, after, line)
}

// staleWrite names the token with which something was written that another held, and the one that
// should have refused it.
func staleWrite(j *journal.Journal, v properties.Violation, names *names) (sentence string) {
	used := map[int]string{} // the token in the last question of each task; looked up only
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
		write := "The write"
		if at := slices.Index(names.ids, token); at >= 0 && at < slices.Index(names.ids, held.Token) {
			write = "The stale write"
		}
		if token != "" {
			write += " came with fencing token " + names.short[token] + ". It"
		}
		sentence = fmt.Sprintf("%s should have been refused: %s held %s with %s until %s.",
			write, j.ProcessName(s.Claimer(held.Token).Process), what, names.short[held.Token], short(held.Until))
	})
	return sentence
}
