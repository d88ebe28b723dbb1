package museum

import (
	"fmt"
	"io"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Timeline writes one line for each significant event of a run: virtual time, scheduler step,
// process and a sentence. It stops after step last, unless that is zero.
func Timeline(out io.Writer, j *journal.Journal, last int) error {
	sentence := Sentence()
	return j.Tell(out, func(event *journal.Event) string {
		if last > 0 && event.Step > last {
			return ""
		}
		return sentence(event)
	})
}

// Sentence returns the function that Timeline describes events with. Call it on events in order.
func Sentence() func(*journal.Event) string {
	seen := jobs{}
	return func(event *journal.Event) string {
		if write, is := event.Data.(*journal.Write); is && event.Kind == journal.Wrote && write.Collection == "jobs" {
			return write.Key + ": " + seen.changed(write.Key, write.Document)
		}
		return timeline.Describe(event)
	}
}

// jobs holds the last version of each job.
type jobs map[string]bson.D

// changed describes the fields of a job that differ from its last version.
func (t jobs) changed(job string, now bson.D) string {
	before := t[job]
	t[job] = now
	var changes []string
	for _, field := range now {
		if was := document.Get(before, field.Key); field.Key != "_id" && was != field.Value {
			changes = append(changes, fmt.Sprintf("%s %s", field.Key, formatValue(field.Value)))
		}
	}
	if len(changes) == 0 {
		return "as it was"
	}
	return strings.Join(changes, ", ")
}

// formatValue formats a field's value, with dates as times of day.
func formatValue(v any) string {
	switch v := v.(type) {
	case nil:
		return "nothing"
	case bson.DateTime:
		return v.Time().UTC().Format("15:04:05")
	case string:
		if len(v) > 13 {
			return v[:13] + "…" // tokens
		}
	}
	return fmt.Sprint(v)
}
