package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// What the processes of a workload can judge themselves: they know what was published and asked
// for.

// expected checks that a handler gets what was published under the event's ID, from its own topic,
// and beside no more others than were allowed.
func (r replica) expected(load TopicLoad, do task) task {
	workers := cmp.Or(r.Workers, usualWorkers)
	most := min(cmp.Or(load.Options.MaxConcurrency, workers), workers)
	if !load.Options.Unordered {
		most = 1
	}
	return func(ctx context.Context, event engine.Event[Order], perform effect) error {
		if event.Topic != load.Name {
			return fmt.Errorf("%s: an event of topic %s, and not of %s", journal.NotAsPublished, event.Topic, load.Name)
		}
		if number, told := r.numbers[event.ID]; told && number != event.Data.Number {
			return fmt.Errorf("%s: number %d, and not %d", journal.NotAsPublished, event.Data.Number, number)
		}
		for _, of := range []string{load.Name, ""} {
			r.running[of]++
			defer func() { r.running[of]-- }()
		}
		if r.running[load.Name] > most || r.running[""] > workers {
			return fmt.Errorf("%s: %d handlers of the topic, and %d in all; allowed are %d and %d", journal.TooMany,
				r.running[load.Name], r.running[""], most, workers)
		}
		return do(ctx, event, perform)
	}
}

const usualWorkers = 4 // of engine.Options

// audit compares what History and Backlog tell with what is stored, before and after the call. Only
// what was the same all the time has to be told.
func (r replica) audit(ctx context.Context, p *sim.Process, eng *engine.Engine) error {
	group := groupNames[r.group]
	before := r.stored(p.World(), "history")
	page, err := eng.History(ctx, engine.HistoryQuery{ConsumerGroup: group})
	if err != nil {
		return err
	}
	after := r.stored(p.World(), "history")
	for _, attempt := range before {
		id := document.Text(attempt, "_id")
		i := slices.IndexFunc(page.Attempts, func(told engine.Attempt) bool { return told.ID == id })
		if !slices.ContainsFunc(after, func(other bson.D) bool { return reflect.DeepEqual(other, attempt) }) {
			continue
		}
		if i < 0 && page.Next == "" || i >= 0 && !sameAttempt(page.Attempts[i], attempt) {
			p.Report(fmt.Errorf("%s: the history lacks attempt %v, or tells it otherwise", journal.NotAsPublished, attempt))
		}
	}
	return r.auditBacklog(ctx, p, eng)
}

func sameAttempt(told engine.Attempt, stored bson.D) bool {
	number, _ := document.Get(stored, "attempt").(int64)
	return told.EventID == document.Text(stored, "eventId") && told.Topic == document.Text(stored, "topic") &&
		told.Number == int(number) && string(told.Status) == document.Text(stored, "status") && told.LockToken == document.Text(stored, "lockToken")
}

func (r replica) auditBacklog(ctx context.Context, p *sim.Process, eng *engine.Engine) error {
	before, steps := [][]bson.D{r.stored(p.World(), "deliveries"), r.stored(p.World(), "history")}, len(p.World().Journal().Events)
	backlogs, err := eng.Backlog(ctx)
	if err != nil || slices.ContainsFunc(p.World().Journal().Events[steps:], func(event journal.Event) bool { return event.Kind == journal.Wrote }) {
		return err // it may tell of either state
	}
	for _, told := range backlogs {
		count := func(documents []bson.D, status string, leased bool) (n int) {
			for _, one := range documents {
				if document.Text(one, "topic") == told.Topic && document.Text(one, "status") == status && (!leased || document.Has(one, "lockToken")) {
					n++
				}
			}
			return n
		}
		pending, failed, running := count(before[0], "pending", false), count(before[0], "error", false), count(before[1], "pending", true)
		if told.Running != running || told.Waiting != max(0, pending-running) || told.Failed != failed {
			p.Report(fmt.Errorf("%s: the backlog %+v, and not %d running, %d waiting, %d failed", journal.NotAsPublished, told, running, max(0, pending-running), failed))
		}
	}
	return nil
}

// stored are the group's documents.
func (r replica) stored(world *sim.World, collection string) (own []bson.D) {
	for _, one := range world.Documents(cmp.Or(r.Prefix, usualPrefix) + "." + collection) {
		if document.Text(one, "consumerGroup") == groupNames[r.group] {
			own = append(own, one)
		}
	}
	return own
}

const usualPrefix = "orionjs.pulse" // of engine.Options
