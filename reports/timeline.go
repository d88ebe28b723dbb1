package reports

import (
	"io"

	"github.com/fencepost-sim/fencepost/internal/core/page"
	"github.com/fencepost-sim/fencepost/sim/journal"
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

// Sentence returns the function that describes events for Timeline. Call it on the events in order.
// It returns "" for those that Timeline omits.
func Sentence(j *journal.Journal) func(*journal.Event) string {
	view := &engineView{names: map[string]string{}, written: map[string]bool{}, lastReply: map[int]string{}}
	return view.sentence
}
