package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// Checks that a workload's processes make themselves, since they know what was published and
// configured.

// withChecks wraps a task to check that it gets the published event, from its own topic, and within
// the concurrency limits.
func (r replica) withChecks(load TopicLoad, do task) task {
	workers := cmp.Or(r.Workers, defaultWorkers)
	limit := min(cmp.Or(load.Options.MaxConcurrency, workers), workers)
	if load.isOrdered() {
		limit = 1
	}
	if r.Workers == 0 {
		workers += min(max(1, len(r.Topics))-1, spareWorkers)
	}
	return func(ctx context.Context, event engine.Event[Order], perform effect) error {
		if event.Topic != load.Name {
			return fmt.Errorf("%s: an event of topic %s, and not of %s", journal.NotAsPublished, event.Topic, load.Name)
		}
		if key := event.Headers[protocol.OrderingKeyHeader]; event.OrderingKey != key && event.Data.Generation != ofJob {
			return fmt.Errorf("%s: ordering key %q, and not %q", journal.NotAsPublished, event.OrderingKey, key)
		}
		if number, known := r.numbers[event.ID]; known && number != event.Data.Number {
			return fmt.Errorf("%s: number %d, and not %d", journal.NotAsPublished, event.Data.Number, number)
		}
		for _, key := range []string{load.Name, ""} {
			r.running[key]++
			defer func() { r.running[key]-- }()
		}
		if r.running[load.Name] > limit || r.running[""] > workers {
			return fmt.Errorf("%s: %d handlers of the topic, and %d in all; the limits are %d and %d", journal.TooMany,
				r.running[load.Name], r.running[""], limit, workers)
		}
		r.remarkTimeout(load.Options.Timeout)
		return do(ctx, event, perform)
	}
}

// remarkTimeout tells the invariants the running handler's timeout. A guard stops that clock while
// it waits, so a guarded handler says nothing.
func (r replica) remarkTimeout(timeout time.Duration) {
	if timeout > 0 && r.Guard == Unguarded {
		world := r.actions.world
		world.RecordTask(journal.Remarked, world.Current(), &journal.Remark{Text: protocol.TimeoutRemark, Detail: timeout.String()})
	}
}

// The default of engine.Options.Workers, and how many spare ones further topics can add to it.
const (
	defaultWorkers = 4
	spareWorkers   = 4
)

// audit compares History and Backlog with the stored documents. Documents that change during the
// call are ignored.
func (r replica) audit(ctx context.Context, p *sim.Process, eng *engine.Engine) error {
	_ = eng.Health(ctx) // for its injection point; faults may well make it fail
	group := groupNames[r.group]
	before, steps := r.stored(p.World(), "history"), len(p.World().Journal().Events)
	page, err := eng.History(ctx, engine.HistoryQuery{ConsumerGroup: group})
	if err != nil {
		return err
	}
	after := r.stored(p.World(), "history")
	for _, attempt := range before {
		id := document.Text(attempt, "_id")
		i := slices.IndexFunc(page.Attempts, func(got engine.Attempt) bool { return got.ID == id })
		// A claim and its release leave the document as it was.
		written := slices.ContainsFunc(p.World().Journal().Events[steps:], func(event journal.Event) bool {
			return event.Kind == journal.Wrote && event.Data.(*journal.Write).Key == id
		})
		if written || !slices.ContainsFunc(after, func(other bson.D) bool { return reflect.DeepEqual(other, attempt) }) {
			continue
		}
		if i < 0 && page.Next == "" || i >= 0 && !sameAttempt(page.Attempts[i], attempt) {
			p.Report(fmt.Errorf("%s: the history lacks attempt %v, or tells it otherwise", journal.NotAsPublished, attempt))
		}
	}
	return r.auditBacklog(ctx, p, eng)
}

func sameAttempt(got engine.Attempt, stored bson.D) bool {
	number, _ := document.Get(stored, "attempt").(int64)
	return got.EventID == document.Text(stored, "eventId") && got.Topic == document.Text(stored, "topic") &&
		got.Number == int(number) && string(got.Status) == document.Text(stored, "status") &&
		got.LockToken == document.Text(stored, "lockToken")
}

func (r replica) auditBacklog(ctx context.Context, p *sim.Process, eng *engine.Engine) error {
	before, steps := [][]bson.D{r.stored(p.World(), "deliveries"), r.stored(p.World(), "history")}, len(p.World().Journal().Events)
	began := p.World().ServerNow()
	backlogs, err := eng.Backlog(ctx)
	if err != nil || slices.ContainsFunc(p.World().Journal().Events[steps:],
		func(event journal.Event) bool { return event.Kind == journal.Wrote }) {
		return err // the result may reflect either state
	}
	for _, got := range backlogs {
		count := func(documents []bson.D, status string, leased bool) (n int) {
			for _, doc := range documents {
				if document.Text(doc, "topic") == got.Topic && document.Text(doc, "status") == status &&
					(!leased || document.Has(doc, "lockToken")) {
					n++
				}
			}
			return n
		}
		pending, failed, running := count(before[0], "pending", false), count(before[0], "error", false), count(before[1], "pending", true)
		// Time passes during the call, and a router's clock can be a second off.
		waiting := func(at time.Time) int {
			return max(0, pending-running-countNotDue(before[0], before[1], got.Topic, at))
		}
		times := []time.Time{began, p.World().ServerNow()} // the clock may have been set back between them
		least := waiting(slices.MinFunc(times, time.Time.Compare).Add(-time.Second))
		most := waiting(slices.MaxFunc(times, time.Time.Compare).Add(time.Second))
		if got.Running != running || got.Waiting < least || got.Waiting > most || got.Failed != failed {
			p.Report(fmt.Errorf("%s: the backlog %+v, and not %d running, %d waiting, %d failed", journal.NotAsPublished,
				got, running, most, failed))
		}
	}
	return nil
}

// countNotDue counts the topic's first attempts that are delayed or snoozed beyond a time, and the
// deliveries without a pending attempt that are delayed beyond it.
func countNotDue(deliveries, attempts []bson.D, topic string, at time.Time) (n int) {
	pending := func(doc bson.D) bool {
		return document.Text(doc, "topic") == topic && document.Text(doc, "status") == "pending"
	}
	later := func(doc bson.D, field string) bool {
		due, _ := document.Get(doc, field).(bson.DateTime)
		return due.Time().After(at)
	}
	attempted := map[string]bool{}
	for _, attempt := range attempts {
		if !pending(attempt) {
			continue
		}
		attempted[document.Text(attempt, "deliveryId")] = true
		if attemptNumber(attempt) == 1 && later(attempt, "nextAttemptAt") {
			n++
		}
	}
	for _, delivery := range deliveries {
		if pending(delivery) && !attempted[document.Text(delivery, "_id")] && later(delivery, "notBefore") {
			n++
		}
	}
	return n
}

// stored returns the group's documents.
func (r replica) stored(world *sim.World, collection string) (own []bson.D) {
	for _, doc := range world.Documents(cmp.Or(r.Prefix, defaultPrefix) + "." + collection) {
		if document.Text(doc, "consumerGroup") == groupNames[r.group] {
			own = append(own, doc)
		}
	}
	return own
}

const defaultPrefix = "orionjs.pulse" // of engine.Options
