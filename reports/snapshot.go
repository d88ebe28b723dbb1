package reports

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// Moment writes the state after a step: the processes, what their tasks were doing, the leases, and
// every document.
func Moment(out io.Writer, j *journal.Journal, step int) error {
	m := snapshotAt(j, step)
	var b strings.Builder
	fmt.Fprintf(&b, "after step %d of %d, at %s\n\nprocesses\n", step, j.Steps(), journal.Clock(m.now))
	for i, p := range m.processes {
		fmt.Fprintf(&b, "  %-20s %s\n", j.Processes[i], p.state)
		for _, t := range p.tasks {
			fmt.Fprintf(&b, "    task %-4d %-14s %s\n", t.id, t.name, t.activity)
		}
	}
	b.WriteString("\nleases\n")
	for _, lease := range m.leases(j.At(step)) {
		fmt.Fprintf(&b, "  %s\n", lease)
	}
	database := j.At(step)
	for _, collection := range database.Collections() {
		documents := database.Documents(collection)
		fmt.Fprintf(&b, "\n%s (%d)\n", collection, len(documents))
		for _, document := range documents {
			fmt.Fprintf(&b, "  %s\n", extendedJSON(document))
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}

func extendedJSON(document bson.D) string {
	text, err := bson.MarshalExtJSON(document, false, false)
	if err != nil {
		return fmt.Sprint(document)
	}
	return string(text)
}

// snapshot is the fold of the journal up to a step, apart from the documents.
type snapshot struct {
	now       time.Duration
	start     time.Time
	processes []processSnapshot
}

type processSnapshot struct {
	state string
	tasks []taskSnapshot
}

type taskSnapshot struct {
	id             int
	name, activity string
}

func snapshotAt(j *journal.Journal, step int) *snapshot {
	m := &snapshot{processes: make([]processSnapshot, len(j.Processes))}
	for i := range j.Events {
		event := &j.Events[i]
		if event.Step > step {
			break
		}
		m.now = event.Time
		if event.Kind == journal.RunStarted {
			m.start = time.UnixMilli(event.Data.(*journal.Start).Clock)
		}
		if event.Process > 0 {
			m.processes[event.Process-1].observe(event)
		}
	}
	return m
}

func (p *processSnapshot) observe(event *journal.Event) {
	switch event.Kind {
	case journal.ProcessStarted:
		p.state, p.tasks = fmt.Sprintf("runs (incarnation %d)", event.Data.(*journal.Life).Number), nil
	case journal.ProcessDied:
		p.state, p.tasks = "is dead ("+event.Data.(*journal.End).Reason+")", nil
	case journal.ProcessFrozen:
		p.state = "is frozen"
	case journal.ProcessThawed:
		p.state = "runs"
	case journal.ProcessClosing:
		p.state = "is closing"
	case journal.ProcessClosed:
		p.state = "has closed its engines"
	case journal.TaskStarted:
		p.tasks = append(p.tasks, taskSnapshot{event.Task, event.Data.(*journal.Task).Name, "has not been scheduled yet"})
	case journal.TaskEnded:
		p.tasks = slices.DeleteFunc(p.tasks, func(t taskSnapshot) bool { return t.id == event.Task })
	default:
		i := slices.IndexFunc(p.tasks, func(t taskSnapshot) bool { return t.id == event.Task })
		if i >= 0 {
			p.tasks[i].observe(event)
		}
	}
}

// observe remembers what the task did last.
func (t *taskSnapshot) observe(event *journal.Event) {
	switch event.Kind {
	case journal.Resumed:
		if t.activity == "has not been scheduled yet" {
			t.activity = "has begun"
		}
	case journal.Issued:
		t.activity = "has sent " + event.Data.(*journal.Command).Point
	case journal.Applied:
		t.activity = "waits for the reply to " + event.Data.(*journal.Reply).Point + ", which was applied"
	case journal.Answered:
		t.activity = "has the reply to " + event.Data.(*journal.Reply).Point
	case journal.HandlerStarted:
		attempt := event.Data.(*journal.Attempt)
		t.activity = fmt.Sprintf("runs the handler of event %s, attempt %d", attempt.Event, attempt.Number)
	case journal.HandlerEnded:
		t.activity = "its handler has returned"
	}
}

// leaseFields lists the document fields that hold a lease's token and expiry.
var leaseFields = []struct{ collection, what, token, until string }{
	{".subscriptions", "discovery of topic", "discoveryLockToken", "discoveryLockedUntil"},
	{".subscriptions", "order of topic", "orderedLockToken", "orderedLockedUntil"},
	{".history", "attempt", "lockToken", "lockedUntil"},
}

func (m *snapshot) leases(database *journal.Database) (lines []string) {
	for _, collection := range database.Collections() {
		for _, document := range database.Documents(collection) {
			fields := map[string]any{}
			for _, field := range document {
				fields[field.Key] = field.Value
			}
			for _, lease := range leaseFields {
				token, held := fields[lease.token]
				if !strings.HasSuffix(collection, lease.collection) || !held || lease.what == "attempt" && fields["status"] != "pending" {
					continue
				}
				of := fields["topic"]
				if lease.what == "attempt" {
					of = fmt.Sprintf("%v of event %v", fields["attempt"], fields["eventId"])
				}
				lines = append(lines, fmt.Sprintf("%v: %s %v, token %v, %s", fields["consumerGroup"], lease.what, of,
					token, m.describeExpiry(fields[lease.until])))
			}
		}
	}
	return lines
}

func (m *snapshot) describeExpiry(date any) string {
	until, ok := date.(bson.DateTime)
	if !ok {
		return "no expiry"
	}
	left := until.Time().Sub(m.start.Add(m.now))
	if left <= 0 {
		return fmt.Sprintf("expired %v ago", -left)
	}
	return fmt.Sprintf("expires in %v", left)
}

// Changes writes the timeline of the steps in (from, to], and a diff of each document that changed.
func Changes(out io.Writer, j *journal.Journal, from, to int) error {
	var b strings.Builder
	part := &journal.Journal{Processes: j.Processes}
	for _, event := range j.Events {
		if event.Step > from && event.Step <= to {
			part.Events = append(part.Events, event)
		}
	}
	fmt.Fprintf(&b, "after step %d, up to step %d\n\n", from, to)
	sentence := Sentence(j)
	for i := 0; i < len(j.Events) && j.Events[i].Step <= from; i++ {
		sentence(&j.Events[i]) // names such as E2 depend on the earlier events
	}
	if err := part.Tell(&b, sentence); err != nil {
		return err
	}
	before, after := j.At(from), j.At(to)
	names := slices.Compact(slices.Sorted(slices.Values(append(before.Collections(), after.Collections()...))))
	for _, collection := range names {
		for _, key := range changedKeys(part, collection) {
			was, is := before.Get(collection, key), after.Get(collection, key)
			fmt.Fprintf(&b, "\n%s %s\n", collection, key)
			writeDifference(&b, was, is)
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}

func changedKeys(part *journal.Journal, collection string) (keys []string) {
	for i := range part.Events {
		write, changes := part.Events[i].Data.(*journal.Write)
		if changes && write.Collection == collection && !slices.Contains(keys, write.Key) {
			keys = append(keys, write.Key)
		}
	}
	return keys
}

func writeDifference(b *strings.Builder, was, is bson.D) {
	switch {
	case was == nil && is == nil:
		b.WriteString("  inserted and deleted\n")
		return
	case is == nil:
		b.WriteString("  is gone\n")
		return
	}
	text := func(document bson.D, key string) string {
		for _, field := range document {
			if field.Key == key {
				return extendedJSON(bson.D{field})
			}
		}
		return ""
	}
	for _, field := range is {
		if now, before := extendedJSON(bson.D{field}), text(was, field.Key); now != before {
			fmt.Fprintf(b, "  %s → %s\n", orNothing(before), now)
		}
	}
	for _, field := range was {
		if text(is, field.Key) == "" {
			fmt.Fprintf(b, "  %s → nothing\n", extendedJSON(bson.D{field}))
		}
	}
}

func orNothing(text string) string {
	if text == "" {
		return "nothing"
	}
	return text
}
