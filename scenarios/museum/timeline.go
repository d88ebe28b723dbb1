package museum

import (
	"fmt"
	"io"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim/journal"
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
	t := &timeline{jobs: map[string]bson.D{}}
	return t.sentence
}

// timeline holds the last version of each job.
type timeline struct {
	jobs map[string]bson.D
}

func (t *timeline) sentence(event *journal.Event) string {
	switch event.Kind {
	case journal.ProcessStarted:
		if life := event.Data.(*journal.Life).Number; life > 1 {
			return fmt.Sprintf("restarts (incarnation %d)", life)
		}
		return "starts"
	case journal.ProcessDied:
		return "✗ DIES"
	case journal.ProcessFrozen:
		return "✗ FREEZES for " + event.Data.(*journal.Pause).Span.String()
	case journal.ProcessThawed:
		return "goes on"
	case journal.FaultStruck:
		return "✗ FAULT: " + event.Data.(*journal.Fault).String()
	case journal.Wrote:
		if write := event.Data.(*journal.Write); write.Collection == "jobs" {
			return write.Key + ": " + t.changed(write.Key, write.Document)
		}
	case journal.Remarked:
		return event.Data.(*journal.Remark).Text
	}
	return ""
}

// changed describes the fields of a job that differ from its last version.
func (t *timeline) changed(job string, now bson.D) string {
	before := t.jobs[job]
	t.jobs[job] = now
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
