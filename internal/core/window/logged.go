package window

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// What a program has logged because of a fault. That often names the branch which it has taken.

// timePrefix matches how the usual loggers begin a line.
var timePrefix = regexp.MustCompile(`^(\w+=)?"?\d{4}[-/]\d\d[-/]\d\d[T ][\d:.+Z-]+"?\s+`)

// loggedAfter returns the first line that the process of an event prints because of it: one unlike
// any of the usual output, and before the next request. A driver's line only repeats the fault.
func (t *Trace) loggedAfter(event int, usual []journal.Output) string {
	j := t.Outcome.Journal
	isUsual := map[string]bool{}
	for _, o := range usual {
		isUsual[state.General(o.Text)] = true
	}
	call := first(t.steps, func(s *step) bool { return s.task == j.Events[event].Task && !s.isReport() })
	isOfDriver := func(line string) bool { // which begins with the name of its store
		return call != nil && (strings.HasPrefix(line, fmt.Sprintf("[%s] ", call.Backend)) || strings.HasPrefix(line, fmt.Sprintf("%s: ", call.Backend)))
	}
	end := t.nextRequest(event)
	for _, o := range j.Output {
		isInRequest := event < o.Before && o.Before <= end && o.Process == j.Events[event].Process
		if !isInRequest || o.Note || isUsual[state.General(o.Text)] {
			continue
		}
		if line := timePrefix.ReplaceAllString(timeline.Printable(o.Text), ""); !isOfDriver(line) {
			return line
		}
	}
	return ""
}

// request matches the first line of one in HTTP/1.
var request = regexp.MustCompile(`\b[A-Z]{3,7} /\S*`)

// nextRequest returns the index of the event at which a process is sent one, after its call at an
// event has ended.
func (t *Trace) nextRequest(event int) int {
	j := t.Outcome.Journal
	own := j.Events[event]
	ends := func(e journal.Event) bool { return e.Kind == journal.Answered && e.Task == own.Task }
	ended := event + max(0, slices.IndexFunc(j.Events[event:], ends))
	return t.requestAfter(ended, j.ProcessName(own.Process))
}

// requestAfter returns the index of the event at which a process is next sent one.
func (t *Trace) requestAfter(event int, process string) int {
	next := first(t.steps, func(s *step) bool {
		return s.issued > event && s.Backend == faultspec.Network && s.Peer == process && request.MatchString(s.text)
	})
	if next == nil {
		return math.MaxInt
	}
	return next.issued
}
