package reports

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
	"github.com/fencepost-sim/fencepost/properties"
)

// Timeline writes one line for each significant event: virtual time, scheduler step, process, and a
// sentence. It omits empty polls, lease renewals and engine startup.
func Timeline(out io.Writer, j *journal.Journal) error {
	return j.Tell(out, Sentence(j))
}

// FullTimeline is Timeline with the minor events too, except task switches.
func FullTimeline(out io.Writer, j *journal.Journal) error {
	sentence, names := Sentence(j), namesOf(j)
	return j.Tell(out, func(event *journal.Event) string {
		if text := sentence(event); text != "" {
			return text
		}
		return page.DescribeMinorEvent(event, "written again", names)
	})
}

// Abbreviate replaces the IDs in a text with the names that the timeline has for them.
func Abbreviate(j *journal.Journal, text string) string { return namesOf(j).Abbreviate(text) }

// PathToViolation writes the lines of the timeline that lead to the run's earliest violation. It
// writes nothing if there is none.
func PathToViolation(out io.Writer, j *journal.Journal) error {
	var all []properties.Violation
	for _, verdict := range properties.Check(j) {
		all = append(all, verdict.Violations...)
	}
	if len(all) == 0 {
		return nil
	}
	first := slices.MinFunc(all, func(a, b properties.Violation) int { return a.Step - b.Step })
	names, sentences := namesOf(j), sentencesOf(j, Sentence(j))
	path := leadingTo(j, first, nil, names, sentences)
	if len(path) == 0 {
		return nil
	}
	fmt.Fprintf(out, "These steps lead to the violation at step %d:\n", first.Step)
	err := tellEvents(out, j, path, sentences)
	fmt.Fprintln(out)
	return err
}

// sentencesOf describes each event, with short names for its IDs.
func sentencesOf(j *journal.Journal, sentence func(*journal.Event) string) (all []string) {
	names := namesOf(j)
	for i := range j.Events {
		text := names.Abbreviate(sentence(&j.Events[i]))
		if write, ok := j.Events[i].Data.(*journal.Write); ok { // drop the ID, now a duplicate name
			text = strings.Replace(text, ", "+names.short[write.Key]+")", ")", 1)
		}
		all = append(all, text)
	}
	return all
}

// Sentence returns the function that describes events for Timeline. Call it on the events in order.
// It returns "" for those that Timeline omits.
func Sentence(j *journal.Journal) func(*journal.Event) string {
	view := &engineView{names: map[string]string{}, written: map[string]bool{}, lastReply: map[int]string{}}
	return view.sentence
}
