package page

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

// A run that never recovers can poll for hours and produce hundreds of thousands of similar events.
// Its page shows an excerpt.

// A page shows every event up to maxEvents. Beyond that it shows the start, the end, and the events
// around faults and the evidence.
const (
	maxEvents   = 100_000
	firstEvents = 8_000
	lastEvents  = 2_000
	aroundFault = 300
)

// excerpt reports for each event whether the page shows it.
func excerpt(j *journal.Journal, evidence []int) []bool {
	shown := make([]bool, len(j.Events))
	show := func(from, to int) {
		for i := max(0, from); i < min(to, len(shown)); i++ {
			shown[i] = true
		}
	}
	if len(shown) <= maxEvents {
		show(0, len(shown))
		return shown
	}
	show(0, firstEvents)
	show(len(shown)-lastEvents, len(shown))
	for _, i := range evidence {
		show(i-aroundFault, i+aroundFault)
	}
	for i, faults := 0, 0; i < len(shown); i++ {
		event := &j.Events[i]
		if faults < 50 && (IsFaultEvent(event) || event.Kind == journal.ProcessDied) {
			show(i-aroundFault, i+aroundFault)
			faults++
		}
		shown[i] = shown[i] || event.Kind == journal.FaultStruck
	}
	return shown
}

// omissions tracks a range of omitted events and the writes in it.
type omissions struct {
	record  *record
	from    *journal.Event // the first omitted event; nil outside a range
	pending []omittedWrite
}

type omittedWrite struct {
	journal.Change
	subject string
}

func (l *omissions) omit(event *journal.Event, subject string) {
	if l.from == nil {
		l.from = event
	}
	if changer, is := event.Data.(journal.Changer); is {
		write := omittedWrite{changer.Change(), subject}
		for i, earlier := range l.pending {
			if earlier.Collection == write.Collection && earlier.Key == write.Key {
				l.pending[i] = write
				return
			}
		}
		l.pending = append(l.pending, write)
	}
}

// flush ends the omitted range before the next shown event, and returns its writes.
func (l *omissions) flush(next *journal.Event) []omittedWrite {
	if l.from == nil {
		return nil
	}
	r := l.record
	r.Events = append(r.Events, [8]any{
		next.Step, float64(next.Time.Microseconds()) / 1000, 0, r.text(""), r.text(""),
		r.text(fmt.Sprintf("… steps %d to %d are left out: the same happens again and again", l.from.Step, next.Step-1)), 1, r.text(""),
	})
	changed := l.pending
	l.from, l.pending = nil, nil
	return changed
}

// idleFilter collapses repeated polling while nothing happens, which can go on for hours.
type idleFilter struct {
	record *record
	rows   map[idleKey]*idleRow // since the last significant event
	all    []*idleRow
}

// idleKey identifies a repeated message of a process.
type idleKey struct {
	process int
	text    string
}

// idleRow counts a message's repeats, and holds the last row that shows it.
type idleRow struct{ times, row, omitted int }

// maxIdleRepeats is how often the same message is shown.
const maxIdleRepeats = 3

// suppress reports whether to omit the event.
func (s *idleFilter) suppress(event *journal.Event, text string, significant bool) bool {
	if significant {
		clear(s.rows)
		return false
	}
	key := idleKey{event.Process, text}
	row := s.rows[key]
	if row == nil {
		row = &idleRow{}
		s.rows[key], s.all = row, append(s.all, row)
	}
	if row.times++; row.times > maxIdleRepeats {
		row.omitted++
		return true
	}
	row.row = len(s.record.Events)
	return false
}

// annotate appends the number of omitted repeats to each row.
func (s *idleFilter) annotate() {
	for _, row := range s.all {
		if row.omitted > 0 {
			event := &s.record.Events[row.row]
			event[5] = s.record.text(fmt.Sprintf("%s (and %d times more, while nothing happens)",
				s.record.Texts[event[5].(int)], row.omitted))
		}
	}
}
