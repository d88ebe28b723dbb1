package page

// A story explains a violation: the few relevant events in order, and the point of no return.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

type storyEntry struct {
	Step    int
	Time    string
	Process string
	Text    string
	Kind    string // CSS class: trouble, printed, turn, end, or empty
	Line    string // source line of a write or a fault
}

// maxUserStory is about how many lines lead to the violation of a user's invariant, besides its
// evidence.
const maxUserStory = 32

// path returns the lines that lead to the violation.
func (p *Page) path(sentences []string) (lines []timeline.Line) {
	j, v := p.Failure.Outcome.Journal, p.Failure.Violation
	if p.Path == nil {
		return slices.DeleteFunc(timeline.Excerpt(j, sentences, p.Evidence, maxUserStory+2*len(p.Evidence)), func(line timeline.Line) bool {
			return j.Events[line.Event].Kind == journal.RunEnded || j.Events[line.Event].Step > v.Step
		})
	}
	for _, i := range p.Path() {
		lines = append(lines, timeline.Line{Event: i, Process: j.Events[i].Process, Time: j.Events[i].Time, Text: sentences[i]})
	}
	return lines
}

// story returns the story of the failure.
func (p *Page) story(callers *finding.Callers, sentences []string) (story []storyEntry) {
	failure := p.Failure
	j, v := failure.Outcome.Journal, failure.Violation
	for _, line := range p.path(sentences) {
		event := &j.Events[line.Event]
		entry := storyEntry{Step: event.Step, Time: FormatDuration(line.Time), Process: j.ProcessName(line.Process), Text: line.Text}
		switch {
		case line.Printed && !line.Note:
			entry.Kind = "printed"
		case IsFaultEvent(event):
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
		Step: v.Step, Time: FormatDuration(v.Time),
		Text: strings.TrimSpace(p.violationTitle() + ". " + p.Explanation), Kind: "end",
	}
	return append(story, end)
}

// turns describes the events of the account.
func (p *Page) turns(sentences []string) (entries []storyEntry) {
	if p.Account == nil {
		return nil
	}
	j := p.Run.Journal
	for _, i := range p.Account.Events {
		event := &j.Events[i]
		entry := storyEntry{
			Step: event.Step, Time: FormatDuration(event.Time), Process: j.ProcessName(event.Process), Text: sentences[i],
		}
		if IsFaultEvent(event) {
			entry.Kind = "trouble"
		}
		entries = append(entries, entry)
	}
	return entries
}

// IsFaultEvent reports whether the event is a fault, its direct effect or its end.
func IsFaultEvent(event *journal.Event) bool {
	switch event.Kind {
	case journal.FaultStruck, journal.Withheld, journal.ProcessFrozen, journal.ProcessThawed, journal.HandlerCancelled,
		journal.StreamFailed, journal.PrimaryElected, journal.WritesRolledBack:
		return true
	}
	return false
}

// withNoReturn inserts the point of no return after the entries of its step.
func withNoReturn(story []storyEntry, turn finding.NoReturn, j *journal.Journal) []storyEntry {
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
			line.Time = FormatDuration(j.Events[i].Time)
			break
		}
	}
	after := slices.IndexFunc(story, func(t storyEntry) bool { return t.Step > turn.Step })
	if after < 0 {
		after = len(story)
	}
	return slices.Insert(story, after, line)
}
