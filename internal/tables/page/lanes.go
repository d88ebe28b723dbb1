package page

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// A page's swim lanes show what each process did, from left to right. Most activity happens in many
// steps at a few instants. So each significant event gets a slot of equal width, and idle time
// shrinks to a narrow gap.

// lane is what one process did.
type lane struct {
	Name string
	Rows int
	Bars []*Bar
}

// Bar is an interval in a lane, or a mark if it has no duration.
type Bar struct {
	Kind     string // CSS class: lease, order, handler, beat, effect, fault, note, dead, frozen
	Label    string
	Title    string
	Row      int
	Step     int // target of a click
	Ends     string
	from, to position
	// Layout, in percent of the width.
	Left, Width float64
	Room        float64 // to the next one, for a label

	Group   string        // bars of one group share a row
	Token   string        // of a lease
	Until   time.Duration // when a lease expires
	process int
}

// position orders a run by virtual time, then by event.
type position struct {
	time  time.Duration
	event int // index in the journal
}

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.time, other.time), cmp.Compare(p.event, other.event))
}

// Lanes collects the bars from the journal.
type Lanes struct {
	sentences []string // for each event; empty if it is minor
	bars      []*Bar
	Open      map[string]*Bar // the bars that have not ended, by key
	now       position
}

func lanesOf(j *journal.Journal, shown []bool, draw func(*Lanes), sentences []string) *Lanes {
	l := &Lanes{sentences: sentences, Open: map[string]*Bar{}, now: position{event: -1}}
	if draw != nil {
		draw(l)
	} else {
		for i := range j.Events {
			l.Next(&j.Events[i])
			l.Draw(&j.Events[i])
		}
	}
	l.bars = slices.DeleteFunc(l.bars, func(b *Bar) bool { return !shown[b.from.event] })
	for _, b := range l.bars {
		if b.to == (position{}) {
			l.end(b, l.now, "")
		}
	}
	return l
}

// Next moves on to the next event of the journal.
func (l *Lanes) Next(event *journal.Event) { l.now = position{event.Time, l.now.event + 1} }

// Draw adds what the current event means in any run.
func (l *Lanes) Draw(event *journal.Event) {
	process := fmt.Sprint("process ", event.Process)
	switch event.Kind {
	case journal.ProcessDied:
		l.stop(event)
		l.Finish(process, event, "") // it may have been frozen
		if reason := timeline.Death(event.Data.(*journal.End)); reason == "done" {
			l.Begin(process, &Bar{Kind: "done", Label: "ended", Title: "has ended"}, event)
		} else {
			l.Begin(process, &Bar{Kind: "dead", Label: "dead", Title: "dead: " + reason}, event)
		}
	case journal.ProcessStarted:
		l.Finish(process, event, "")
	case journal.ProcessFrozen:
		l.Begin(process, &Bar{Kind: "frozen", Label: "frozen", Title: "frozen"}, event)
	case journal.ProcessThawed:
		l.Finish(process, event, "")
	case journal.FaultStruck, journal.Withheld:
		l.Mark(&Bar{Kind: "fault", Label: faultLabel(event)}, event)
	default:
		if l.sentences[l.now.event] != "" && event.Kind != journal.RunEnded {
			l.Mark(&Bar{Kind: "note", Label: l.sentences[l.now.event]}, event)
		}
	}
}

// faultLabel names the fault. Crashes and freezes have their own labelled bars.
func faultLabel(event *journal.Event) string {
	switch data := event.Data.(type) {
	case *journal.Fault:
		if data.Kind != faults.Crash && data.Kind != faults.Freeze {
			return string(data.Kind)
		}
	case *journal.Obstacle:
		return string(data.Fault.Kind)
	}
	return ""
}

// violation adds the mark of a violation.
func (l *Lanes) violation(j *journal.Journal, v finding.Violation, id, title string) {
	for i, event := range slices.Backward(j.Events) {
		if event.Step == v.Step && (event.Process > 0 || event.Kind == journal.RunEnded) {
			here := position{event.Time, i}
			l.bars = append(l.bars, &Bar{
				Kind: "violation", Label: cmp.Or(id, "✗"), Title: title,
				Step: v.Step, process: event.Process, from: here, to: here,
			})
			return
		}
	}
}

// Begin opens a bar. Its title defaults to the event's sentence.
func (l *Lanes) Begin(key string, b *Bar, event *journal.Event) {
	b.process, b.from, b.Step = event.Process, l.now, event.Step
	b.Title = cmp.Or(b.Title, l.sentences[l.now.event])
	l.bars = append(l.bars, b)
	l.Open[key] = b
}

// Mark adds a bar without a duration.
func (l *Lanes) Mark(b *Bar, event *journal.Event) {
	l.Begin("", b, event)
	b.to = b.from
}

// Finish ends the open bar with the key, if there is one.
func (l *Lanes) Finish(key string, event *journal.Event, ends string) {
	if b := l.Open[key]; b != nil {
		l.end(b, l.now, ends)
		delete(l.Open, key)
	}
}

// stop ends the handlers of a dead process. Its leases stay until they expire.
func (l *Lanes) stop(event *journal.Event) {
	for _, b := range l.bars {
		if b.process == event.Process && b.Kind == "handler" && b.to == (position{}) {
			l.end(b, l.now, "cut")
		}
	}
}

// end closes a bar. A lease ends at its expiry, even if that is noticed later.
func (l *Lanes) end(b *Bar, when position, ends string) {
	if b.Until > 0 && b.Until <= when.time {
		when, ends = position{b.Until - 1, math.MaxInt}, "expired"
	}
	b.to, b.Ends = when, ends
	if b.Until > 0 && ends == "expired" {
		b.Title += ", and expires at " + journal.Clock(b.Until)
	}
}

// byProcess lays out the bars, one lane per process. Overlapping leases get separate rows, and an
// attempt's bars share the row of its lease.
func (l *Lanes) byProcess(j *journal.Journal, scale *scale, evidence []int) (all []lane) {
	for process := range len(j.Processes) + 1 {
		ln := lane{Name: laneName(j, process), Rows: 1}
		for _, b := range l.bars {
			if b.process != process {
				continue
			}
			b.Left = scale.at(b.from)
			b.Width = math.Round(1e3*(scale.at(b.to)-b.Left)) / 1e3
			b.Row = ln.row(b)
			ln.Rows = max(ln.Rows, b.Row+1)
			ln.Bars = append(ln.Bars, b)
		}
		ln.markOverruns()
		ln.placeEvidence(j, evidence)
		ln.fitLabels()
		ln.flipLastLabel()
		if process > 0 || len(ln.Bars) > 0 {
			all = append(all, ln)
		}
	}
	return all
}

// laneName names the lane of a process. What belongs to none is the database's, if there is one.
func laneName(j *journal.Journal, process int) string {
	usesMongoDB := func(event journal.Event) bool {
		command, is := event.Data.(*journal.Command)
		return is && command.Operation().Peer == operation.MongoDB || event.Kind == journal.Wrote || event.Kind == journal.EngineOpened
	}
	if process == 0 && !slices.ContainsFunc(j.Events, usesMongoDB) {
		return "the test"
	}
	return j.ProcessName(process)
}

// placeEvidence moves the remarks that are evidence of a violation to their own row, where their
// labels fit.
func (ln *lane) placeEvidence(j *journal.Journal, evidence []int) {
	row := ln.Rows
	for _, b := range ln.Bars {
		if b.Kind == "note" && j.Events[b.from.event].Kind == journal.Remarked && slices.Contains(evidence, b.from.event) {
			b.Row, b.Ends, ln.Rows = row, "told", row+1
		}
	}
}

// markOverruns marks where a handler keeps running after its lease has ended.
func (ln *lane) markOverruns() {
	for _, handler := range ln.Bars {
		for _, lease := range ln.Bars {
			end := lease.Left + lease.Width
			if handler.Kind != "handler" || lease.Kind != "lease" || lease.Group != handler.Group ||
				lease.to.compare(handler.from) < 0 || lease.to.compare(handler.to) >= 0 {
				continue
			}
			ln.Bars = append(ln.Bars, &Bar{
				Kind: "stale", Title: "the handler goes on without its lease", Row: handler.Row, Step: handler.Step,
				Left: end, Width: handler.Left + handler.Width - end,
			})
		}
	}
}

// fitLabels limits each label to the space before the next bar in its row.
func (ln *lane) fitLabels() {
	low := func(b *Bar) bool {
		return b.Kind == "note" || b.Kind == "handler" || b.Kind == "effect" || b.Kind == "stale"
	}
	for _, b := range ln.Bars {
		b.Room = 100 - b.Left
		for _, other := range ln.Bars {
			if b.Kind == "note" && other.Kind == "handler" && other.Row == b.Row && other.Left < b.Left &&
				other.Left+other.Width > b.Left {
				b.Room, b.Ends = 1, "on" // drawn on the handler's bar
				break
			}
			beside := other.Row == b.Row && low(other) == low(b) && other.Kind != "order" && other.Kind != "beat"
			if other.Left > b.Left && (beside || isDowntime(other) && b.Ends != "told") {
				b.Room = min(b.Room, math.Round(1e3*(other.Left-b.Left))/1e3)
			}
		}
	}
}

// flipLastLabel puts the label of a remark near the right edge to the left of its mark.
func (ln *lane) flipLastLabel() {
	const narrow = 15
	var before *Bar // the previous remark, which shares the space between them
	for _, b := range ln.Bars {
		switch {
		case b.Ends != "told":
			continue
		case b.Left > 100-narrow:
			free := b.Left
			if before != nil {
				free = (b.Left - before.Left) / 2
				before.Room = min(before.Room, free)
			}
			b.Ends, b.Room = "told last", math.Round(1e3*free)/1e3
		}
		before = b
	}
}

// isDowntime reports whether the bar shows a stopped process. Such a bar fills the lane's height.
func isDowntime(b *Bar) bool { return b.Kind == "dead" || b.Kind == "frozen" || b.Kind == "done" }

func (ln *lane) row(b *Bar) int {
	if b.Group == "" {
		return 0
	}
	for _, other := range slices.Backward(ln.Bars) {
		if other.Kind == "lease" && b.Kind != "lease" && other.Group == b.Group {
			return other.Row
		}
	}
	for row := 0; ; row++ {
		taken := slices.ContainsFunc(ln.Bars, func(other *Bar) bool {
			return other.Row == row && (other.Kind == "lease" || other.Kind == "handler") && other.Left+other.Width > b.Left
		})
		if !taken {
			return row
		}
	}
}

// Bars returns all bars of a run, without a layout.
func Bars(j *journal.Journal, draw func(*Lanes), sentences []string) []*Bar {
	return lanesOf(j, slices.Repeat([]bool{true}, len(j.Events)), draw, sentences).bars
}

// Extent returns the process of the bar, and its ends by the given times of the events.
func (b *Bar) Extent(times []time.Duration) (process int, from, to time.Duration) {
	when := func(p position) time.Duration {
		if p.event < len(times) {
			return times[p.event]
		}
		return p.time
	}
	return b.process, when(b.from), max(when(b.from), when(b.to))
}
