package window

import (
	"regexp"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// What a program has logged because of a fault. That often names the branch which it has taken.

// timePrefix matches how the usual loggers begin a line.
var timePrefix = regexp.MustCompile(`^(\w+=)?"?\d{4}[-/]\d\d[-/]\d\d[T ][\d:.+Z-]+"?\s+`)

// loggedAfter returns the first line that the process of an event prints after it, unless the usual
// output has a line like it.
func loggedAfter(j *journal.Journal, event int, usual []journal.Output) string {
	isUsual := map[string]bool{}
	for _, o := range usual {
		isUsual[state.General(o.Text)] = true
	}
	for _, o := range j.Output {
		if o.Before > event && o.Process == j.Events[event].Process && !o.Note && !isUsual[state.General(o.Text)] {
			return timePrefix.ReplaceAllString(timeline.Printable(o.Text), "")
		}
	}
	return ""
}
