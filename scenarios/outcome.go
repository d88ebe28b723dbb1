package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Outcome is the result of one event in one consumer group, read from the journal. Times are
// virtual, in nanoseconds since the start of the run.
type Outcome struct {
	EventID string        `json:"event"`
	Group   string        `json:"group"` // empty until a group has a delivery
	Topic   string        `json:"topic"`
	Stored  time.Duration `json:"stored"`
	Starts  int           `json:"starts"`
	// Executions counts the starts of the guarded handler.
	Executions int           `json:"executions"`
	First      time.Duration `json:"first"` // start of the first handler
	Effects    int           `json:"effects"`
	Keys       []string      `json:"keys"` // idempotency keys of the effects, each once
	// Attempts holds "success", "pending" or the error code of each attempt, in order.
	Attempts []string `json:"attempts"`
	Status   string   `json:"status"` // of the delivery; empty if there is none
}

// outcomes builds the outcomes from a journal.
type outcomes struct {
	all      []Outcome
	delivery map[string][2]string // by ID: event and group
	attempts map[string]bson.D
	order    []string // of the attempts
}

// Outcomes lists the result of every event in every group, in publication order.
func Outcomes(j *journal.Journal) []Outcome {
	o := outcomes{delivery: map[string][2]string{}, attempts: map[string]bson.D{}}
	for i := range j.Events {
		o.observe(&j.Events[i])
	}
	slices.SortStableFunc(o.order, func(a, b string) int {
		return cmp.Compare(attemptNumber(o.attempts[a]), attemptNumber(o.attempts[b]))
	})
	for _, id := range o.order {
		attempt := o.attempts[id]
		outcome := o.of(document.Text(attempt, "eventId"), document.Text(attempt, "consumerGroup"))
		outcome.Attempts = append(outcome.Attempts, attemptResult(attempt))
	}
	return o.all
}

func (o *outcomes) observe(event *journal.Event) {
	switch event.Kind {
	case journal.HandlerStarted:
		started := event.Data.(*journal.Attempt)
		outcome := o.of(started.Event, started.Group)
		if outcome.Starts++; outcome.Starts == 1 {
			outcome.First = event.Time
		}
	case journal.ExecutionStarted:
		started := event.Data.(*journal.Attempt)
		o.of(started.Event, started.Group).Executions++
	case journal.EffectPerformed:
		effect := event.Data.(*journal.Effect)
		outcome := o.ofDelivery(effect.Delivery)
		outcome.Effects++
		if !slices.Contains(outcome.Keys, effect.Key) {
			outcome.Keys = append(outcome.Keys, effect.Key)
		}
	case journal.EffectForgotten:
		o.ofDelivery(event.Data.(*journal.Effect).Delivery).Effects--
	case journal.Wrote:
		o.wrote(event.Time, event.Data.(*journal.Write))
	}
}

func (o *outcomes) wrote(at time.Duration, write *journal.Write) {
	switch {
	case strings.HasSuffix(write.Collection, ".events"):
		if !slices.ContainsFunc(o.all, func(known Outcome) bool { return known.EventID == write.Key }) {
			o.all = append(o.all, Outcome{EventID: write.Key, Topic: document.Text(write.Document, "topic"), Stored: at})
		}
	case strings.HasSuffix(write.Collection, ".deliveries"):
		o.delivery[write.Key] = [2]string{document.Text(write.Document, "eventId"), document.Text(write.Document, "consumerGroup")}
		o.ofDelivery(write.Key).Status = document.Text(write.Document, "status")
	case strings.HasSuffix(write.Collection, ".history"):
		if o.attempts[write.Key] == nil {
			o.order = append(o.order, write.Key)
		}
		o.attempts[write.Key] = write.Document
	}
}

func (o *outcomes) ofDelivery(id string) *Outcome { return o.of(o.delivery[id][0], o.delivery[id][1]) }

// of returns the event's outcome in the group. The first group takes the entry created when the
// event was stored; further groups get entries after it.
func (o *outcomes) of(event, group string) *Outcome {
	last := -1
	for i := range o.all {
		if o.all[i].EventID != event {
			continue
		}
		if o.all[i].Group == group || o.all[i].Group == "" {
			o.all[i].Group = group
			return &o.all[i]
		}
		last = i
	}
	if last < 0 {
		return &Outcome{} // the event was not stored in this run
	}
	another := Outcome{EventID: event, Group: group, Topic: o.all[last].Topic, Stored: o.all[last].Stored}
	o.all = slices.Insert(o.all, last+1, another)
	return &o.all[last+1]
}

func attemptNumber(attempt bson.D) int64 {
	return document.Integer(document.Get(attempt, "attempt"))
}

func attemptResult(attempt bson.D) string {
	status := document.Text(attempt, "status")
	if status != "error" {
		return status
	}
	for _, field := range attempt {
		if field.Key == "error" {
			failure, _ := field.Value.(bson.D)
			return document.Text(failure, "code")
		}
	}
	return status
}

// Compared reports whether the run has an expected outcome: it belongs to a scenario, and uses that
// scenario's guard.
func (r *Run) Compared() bool {
	return r.Scenario != nil && (r.Guard == "" || r.Guard == r.Scenario.Workload.withDefaults().Guard)
}

// Unexpected compares the run with what its scenario expects in its variant. It returns one
// sentence for each difference, and nothing for a workload without a scenario.
func (r *Run) Unexpected() (differences []string) {
	if !r.Compared() {
		return nil
	}
	expected := r.Scenario.Expect(r.Variant)
	differ := func(what string, got, want any) {
		differences = append(differences, fmt.Sprintf("%s: %v, expected %v", what, got, want))
	}
	outcomes := Outcomes(r.Journal)
	if len(outcomes) == 0 {
		differ("events", 0, "at least 1")
	}
	for _, fault := range r.Unstruck {
		if fault.Count == 0 {
			differ("fault "+fault.String(), "not triggered", "to fire")
		}
	}
	for _, o := range outcomes {
		if o.Starts != expected.Starts {
			differ("handler starts", o.Starts, expected.Starts)
		}
		if o.Effects != expected.Effects {
			differ("side effects", o.Effects, expected.Effects)
		}
		if r.Scenario.Workload.Guard != "" && o.Executions != expected.Executions {
			differ("guarded executions", o.Executions, expected.Executions)
		}
		if len(o.Keys) > 1 {
			differ("idempotency keys", o.Keys, "one")
		}
		if !slices.Equal(o.Attempts, expected.Attempts) {
			differ("attempts", o.Attempts, expected.Attempts)
		}
		if o.Status != expected.Status {
			differ("delivery", o.Status, expected.Status)
		}
		if expected.Within > 0 && o.First-o.Stored > expected.Within {
			differ("time to the first handler start", o.First-o.Stored, "at most "+expected.Within.String())
		}
	}
	if expected.Fenced && !r.Reported("fenced out") {
		differ("stale outcome", "not refused", "refused and reported")
	}
	if expected.Reported != "" && !r.Reported(expected.Reported) {
		differ("reported errors", "without "+expected.Reported, "one with it")
	}
	return differences
}

// Reported reports whether an engine or a guard reported an error that contains text.
func (r *Run) Reported(text string) bool {
	return slices.ContainsFunc(r.Journal.Events, func(e journal.Event) bool {
		return e.Kind == journal.ErrorReported && strings.Contains(e.Data.(*journal.Problem).Error, text)
	})
}
