package reports

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// A page's swim lanes show what each process did, from left to right. Most activity happens in many
// steps at a few instants. So each significant event gets a slot of equal width, and idle time
// shrinks to a narrow gap.

// lane is what one process did.
type lane struct {
	Name string
	Rows int
	Bars []*bar
}

// bar is an interval in a lane, or a mark if it has no duration.
type bar struct {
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

	process  int
	delivery string
	number   int64
	token    string
	until    time.Duration
}

// position orders a run by virtual time, then by event.
type position struct {
	time  time.Duration
	event int // index in the journal
}

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.time, other.time), cmp.Compare(p.event, other.event))
}

// lanes collects the bars from the journal.
type lanes struct {
	names     *names
	sentences []string // for each event; empty if it is minor
	bars      []*bar
	open      map[string]*bar
	now       position
}

func lanesOf(j *journal.Journal, shown []bool, names *names, sentences []string) *lanes {
	l := &lanes{names: names, sentences: sentences, open: map[string]*bar{}}
	properties.Fold(j, func(s *properties.State, event *journal.Event) {
		l.observe(s, event)
		l.now.event++
	})
	l.now.event-- // the last one
	l.bars = slices.DeleteFunc(l.bars, func(b *bar) bool { return !shown[b.from.event] })
	for _, b := range l.bars {
		if b.to == (position{}) {
			l.end(b, l.now, "")
		}
	}
	return l
}

func (l *lanes) observe(s *properties.State, event *journal.Event) {
	l.now.time = event.Time
	if s.Attempt != nil {
		l.attempt(s, event)
	}
	if s.Subscription != nil {
		l.order(s, event)
	}
	process := fmt.Sprint("process ", event.Process)
	switch event.Kind {
	case journal.ProcessDied:
		l.stop(event)
		l.finish(process, event, "") // it may have been frozen
		if reason := event.Data.(*journal.End).Reason; reason == "done" {
			l.begin(process, &bar{Kind: "done", Label: "ended", Title: "has ended"}, event)
		} else {
			l.begin(process, &bar{Kind: "dead", Label: "dead", Title: "dead: " + reason}, event)
		}
	case journal.ProcessStarted:
		l.finish(process, event, "")
	case journal.ProcessFrozen:
		l.begin(process, &bar{Kind: "frozen", Label: "frozen", Title: "frozen"}, event)
	case journal.ProcessThawed:
		l.finish(process, event, "")
	case journal.HandlerStarted:
		a := event.Data.(*journal.Attempt)
		l.begin(fmt.Sprint("handler ", event.Task), &bar{Kind: "handler", delivery: a.Delivery, number: a.Number}, event)
	case journal.HandlerEnded:
		ends := "success"
		if event.Data.(*journal.Attempt).Error != "" {
			ends = "error"
		}
		l.finish(fmt.Sprint("handler ", event.Task), event, ends)
	case journal.EffectPerformed:
		effect := event.Data.(*journal.Effect)
		l.mark(&bar{Kind: "effect", delivery: effect.Delivery, number: effect.Number}, event)
	case journal.FaultStruck, journal.Withheld:
		l.mark(&bar{Kind: "fault", Label: faultLabel(event)}, event)
	default:
		if l.sentences[l.now.event] != "" && event.Kind != journal.RunEnded {
			l.mark(&bar{Kind: "note", Label: l.sentences[l.now.event]}, event)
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
func (l *lanes) violation(j *journal.Journal, v properties.Violation) {
	for i, event := range slices.Backward(j.Events) {
		if event.Step == v.Step && (event.Process > 0 || event.Kind == journal.RunEnded) {
			here := position{event.Time, i}
			l.bars = append(l.bars, &bar{
				Kind: "violation", Label: cmp.Or(idOf(v.Property), "✗"), Title: violationTitle(v.Property),
				Step: v.Step, process: event.Process, from: here, to: here,
			})
			return
		}
	}
}

// begin opens a bar. Its title defaults to the event's sentence.
func (l *lanes) begin(key string, b *bar, event *journal.Event) {
	b.process, b.from, b.Step = event.Process, l.now, event.Step
	b.Title = cmp.Or(b.Title, l.sentences[l.now.event])
	l.bars = append(l.bars, b)
	l.open[key] = b
}

func (l *lanes) mark(b *bar, event *journal.Event) {
	l.begin("", b, event)
	b.to = b.from
}

func (l *lanes) finish(key string, event *journal.Event, ends string) {
	if b := l.open[key]; b != nil {
		l.end(b, l.now, ends)
		delete(l.open, key)
	}
}

// stop ends the handlers of a dead process. Its leases stay until they expire.
func (l *lanes) stop(event *journal.Event) {
	for _, b := range l.bars {
		if b.process == event.Process && b.Kind == "handler" && b.to == (position{}) {
			l.end(b, l.now, "cut")
		}
	}
}

// end closes a bar. A lease ends at its expiry, even if that is noticed later.
func (l *lanes) end(b *bar, when position, ends string) {
	if b.until > 0 && b.until <= when.time {
		when, ends = position{b.until - 1, math.MaxInt}, "expired"
	}
	b.to, b.Ends = when, ends
	if b.until > 0 && ends == "expired" {
		b.Title += ", and expires at " + journal.Clock(b.until)
	}
}

// attempt tracks the lease of an attempt.
func (l *lanes) attempt(s *properties.State, event *journal.Event) {
	now, before := s.Attempt.After, s.Attempt.Before
	key := "attempt " + now.ID
	held := l.open[key]
	if held != nil && held.token == now.Token && now.Status == "pending" {
		if now.LockedUntil != held.until {
			held.until = now.LockedUntil
			l.mark(&bar{
				Kind: "beat", Title: "renews its lease until " + journal.Clock(held.until), delivery: now.DeliveryID,
				number: now.Number,
			}, event)
		}
		return
	}
	if held != nil {
		ends := "released"
		if now.Status != "pending" {
			ends = now.Status
		}
		l.finish(key, event, ends)
	}
	if now.Status != "pending" || now.Token == "" || before != nil && before.Token == now.Token {
		return
	}
	token := l.names.short[now.Token]
	l.begin(key, &bar{
		Kind: "lease", Label: token, token: now.Token, until: now.LockedUntil, delivery: now.DeliveryID, number: now.Number,
		Title: fmt.Sprintf("leases %s with fencing token %s", l.names.short[now.ID], token),
	}, event)
}

// order tracks a topic's ordering lease, which a worker needs to take the next event.
func (l *lanes) order(s *properties.State, event *journal.Event) {
	now := s.Subscription.After
	key := "order " + now.ID
	held := l.open[key]
	switch lease := now.Order; {
	case held != nil && held.token == lease.Token:
		held.until = lease.Until
		return
	case held != nil:
		l.finish(key, event, "released")
		fallthrough
	default:
		if lease.Token != "" {
			l.begin(key, &bar{
				Kind: "order", token: lease.Token, until: lease.Until,
				Title: fmt.Sprintf("holds the ordering lease of topic %s, with token %s", now.Topic, l.names.short[lease.Token]),
			}, event)
		}
	}
}

// byProcess lays out the bars, one lane per process. Overlapping leases get separate rows, and an
// attempt's bars share the row of its lease.
func (l *lanes) byProcess(j *journal.Journal, scale *scale, evidence []int) (all []lane) {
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
			if handler.Kind != "handler" || lease.Kind != "lease" || lease.delivery != handler.delivery ||
				lease.number != handler.number || lease.to.compare(handler.from) < 0 || lease.to.compare(handler.to) >= 0 {
				continue
			}
			ln.Bars = append(ln.Bars, &bar{
				Kind: "stale", Title: "the handler goes on without its lease", Row: handler.Row, Step: handler.Step,
				Left: end, Width: handler.Left + handler.Width - end,
			})
		}
	}
}

// fitLabels limits each label to the space before the next bar in its row.
func (ln *lane) fitLabels() {
	low := func(b *bar) bool {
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
	var before *bar // the previous remark, which shares the space between them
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
func isDowntime(b *bar) bool { return b.Kind == "dead" || b.Kind == "frozen" || b.Kind == "done" }

func (ln *lane) row(b *bar) int {
	if b.delivery == "" {
		return 0
	}
	for _, other := range slices.Backward(ln.Bars) {
		if other.Kind == "lease" && b.Kind != "lease" && other.delivery == b.delivery && other.number == b.number {
			return other.Row
		}
	}
	for row := 0; ; row++ {
		taken := slices.ContainsFunc(ln.Bars, func(other *bar) bool {
			return other.Row == row && (other.Kind == "lease" || other.Kind == "handler") && other.Left+other.Width > b.Left
		})
		if !taken {
			return row
		}
	}
}
