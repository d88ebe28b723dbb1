package searchtest

// What a failing test says about a violation.

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/properties"
)

// shownWrites is how many of the latest writes an explanation has.
const shownWrites = 14

// Explain quotes the guarantee that a run has broken, and lists the commands that have written the
// documents of the violation's event. Their names lead to the engine's source.
func Explain(j *journal.Journal, v properties.Violation) string {
	var lines, events []string
	stored, about := map[string]bson.D{}, eventsIn(j, v.What)
	for _, e := range j.Events {
		write, ok := e.Data.(*journal.Write)
		if !ok || e.Step > v.Step {
			continue
		}
		before := stored[write.Key]
		stored[write.Key] = write.Document
		event := document.Text(slices.Concat(write.Document, before), "eventId")
		if len(about) > 0 && !slices.Contains(about, write.Key) && !slices.Contains(about, event) {
			continue
		}
		collection := write.Collection[strings.LastIndex(write.Collection, ".")+1:]
		if collection == "events" {
			event = write.Key
		}
		if event != "" && !slices.Contains(events, event) {
			events = append(events, event)
		}
		name := "" // of a subscription or a lease
		if event != "" {
			name = fmt.Sprint("E", slices.Index(events, event)+1)
		}
		lines = append(lines, fmt.Sprintf("%10v  %-3s %s sends %s, and in %s %s",
			e.Time, name, j.ProcessName(e.Process), write.Point, collection, describeChange(before, write.Document)))
	}
	return fmt.Sprintf("%s\nthe guarantee: %s\nthe last writes before it; internal/protocol/steps.go has the commands' names:\n%s",
		v, properties.StatementOf(v.Property), strings.Join(lines[max(0, len(lines)-shownWrites):], "\n"))
}

// eventsIn returns the events that a text names, also by a delivery or an attempt.
func eventsIn(j *journal.Journal, text string) (events []string) {
	for _, e := range j.Events {
		if write, ok := e.Data.(*journal.Write); ok && strings.Contains(text, write.Key) {
			events = append(events, write.Key)
			if event := document.Text(write.Document, "eventId"); event != "" {
				events = append(events, event)
			}
		}
	}
	return events
}

// describeChange shows the values of statuses and numbers, and only the names of other fields.
func describeChange(before, after bson.D) string {
	if after == nil {
		return "deletes a document"
	}
	var changes []string
	for _, field := range after {
		switch {
		case reflect.DeepEqual(document.Get(before, field.Key), field.Value):
		case slices.Contains([]string{"status", "attempt", "consumerGroup"}, field.Key):
			changes = append(changes, fmt.Sprintf("%s=%v", field.Key, field.Value))
		case before != nil:
			changes = append(changes, field.Key)
		}
	}
	for _, field := range before {
		if !document.Has(after, field.Key) {
			changes = append(changes, "no "+field.Key)
		}
	}
	if before == nil {
		return strings.TrimSpace("inserts a document " + strings.Join(changes, ", "))
	}
	return "sets " + strings.Join(changes, ", ")
}
