package engine_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// The documents that a real server examines. Only its profiler shows which plan it has chosen.

var examinedEvents = flag.Int("events", 2000, "how many events the tests that print examined documents store")

// profiledDatabase is a fresh database on the MongoDB that the environment names.
type profiledDatabase struct {
	*fixture
	database *mongo.Database
}

func newProfiled(t *testing.T) profiledDatabase {
	platform := newMongoDB(t)
	t.Cleanup(func() { platform.close(context.Background()) })
	return profiledDatabase{&fixture{platform: platform, T: t, ctx: t.Context()}, platform.database}
}

func (p profiledDatabase) check(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p profiledDatabase) collection(name string) *mongo.Collection {
	return p.database.Collection("orionjs.pulse." + name)
}

// await waits until that many documents match. Only the timeout of go test limits a large run.
func (p profiledDatabase) await(collection string, filter bson.M, want int) {
	p.Helper()
	for {
		n, err := p.collection(collection).CountDocuments(p.ctx, filter)
		p.check(err)
		if int(n) == want {
			return
		}
		p.wait(200 * time.Millisecond)
	}
}

// examinedByStep is what the commands of one protocol step have examined.
type examinedByStep struct {
	Step    string `bson:"_id"`
	Total   int    `bson:"total"`
	Largest int    `bson:"largest"`
}

// profile returns what the engine's commands examine during run, by step and in all.
func (p profiledDatabase) profile(run func()) (steps map[string]examinedByStep, total int) {
	p.check(p.database.CreateCollection(p.ctx, "system.profile", options.CreateCollection().SetCapped(true).SetSizeInBytes(1<<32)))
	p.check(p.database.RunCommand(p.ctx, bson.M{"profile": 2}).Err())
	run()
	p.check(p.database.RunCommand(p.ctx, bson.M{"profile": 0}).Err())
	cursor, err := p.database.Collection("system.profile").Aggregate(p.ctx, bson.A{
		bson.M{"$match": bson.M{"command.comment": bson.M{"$gt": ""}, "docsExamined": bson.M{"$exists": true}}},
		bson.M{"$group": bson.M{
			"_id": "$command.comment", "total": bson.M{"$sum": "$docsExamined"}, "largest": bson.M{"$max": "$docsExamined"},
		}},
	})
	p.check(err)
	var rows []examinedByStep
	p.check(cursor.All(p.ctx, &rows))
	steps = map[string]examinedByStep{}
	for _, row := range rows {
		steps[row.Step] = row
		total += row.Total
	}
	return steps, total
}

// multiply stores n copies of an event with its deliveries and attempts, older by the age.
func (p profiledDatabase) multiply(id string, n int, age time.Duration) {
	for collection, field := range map[string]string{"events": "_id", "deliveries": "eventId", "history": "eventId"} {
		for _, original := range p.find(collection, bson.D{{Key: field, Value: id}}) {
			for from := 0; from < n; from += 5000 {
				var batch []bson.D
				for i := from; i < min(n, from+5000); i++ {
					batch = append(batch, agedCopy(original, i, age))
				}
				_, err := p.collection(collection).InsertMany(p.ctx, batch)
				p.check(err)
			}
		}
	}
}

func agedCopy(original bson.D, number int, age time.Duration) bson.D {
	fields := slices.Clone(original)
	for i, field := range fields {
		switch value := field.Value.(type) {
		case string:
			if slices.Contains([]string{"_id", "eventId", "deliveryId"}, field.Key) {
				fields[i].Value = fmt.Sprintf("%s-%d-%07d", value, int(age.Hours()), number)
			}
		case bson.DateTime:
			if value != lifecycle.Never {
				fields[i].Value = lifecycle.After(value, -age)
			}
		case bson.Timestamp:
			fields[i].Value = bson.Timestamp{T: value.T - uint32(age.Seconds()), I: value.I + uint32(number) + 1}
		}
	}
	return fields
}

// Group billing handles these topics, except that it never returns to the first.
var (
	abandonedTopic = engine.NewTopic[string]("abandoned")
	failingTopic   = engine.NewTopic[string]("failing")
	keyedTopic     = engine.NewTopic[string]("keyed")
)

// originals are the IDs of events that an engine has left in each state.
type originals struct{ finished, undiscovered, failed, queued string }

// subscribeAll subscribes a handler that fails the event "a1" for good, and each "retried" once.
func (p profiledDatabase) subscribeAll(eng *engine.Engine) {
	handler := func(ctx context.Context, event engine.Event[string]) error {
		switch {
		case event.Data == "a1":
			return declineForGood(ctx, event)
		case event.Data == "retried" && event.Attempt == 1:
			return errors.New("not yet")
		}
		return nil
	}
	p.subscribe(eng, concurrent, handler)
	_, err := failingTopic.Subscribe(p.ctx, eng, unset, handler)
	p.check(err)
	_, err = keyedTopic.Subscribe(p.ctx, eng, keyOrdered, handler)
	p.check(err)
}

func (p profiledDatabase) publishTo(topic engine.Topic[string], eng *engine.Engine, data ...string) []string {
	ids, err := topic.PublishAll(p.ctx, eng, keyed(data...))
	p.check(err)
	return ids
}

// storeOriginals leaves the cursors of the served topics after these events and their copies, and a
// pass of the collector due.
func (p profiledDatabase) storeOriginals() originals {
	eng := p.engine(quietly("billing"))
	p.subscribeAll(eng)
	away, err := abandonedTopic.Subscribe(p.ctx, eng, unset, declineForGood)
	p.check(err)
	away.Unsubscribe()
	o := originals{
		finished: p.publishTo(jobs, eng, "b1")[0], undiscovered: p.publishTo(abandonedTopic, eng, "b1")[0],
		failed: p.publishTo(failingTopic, eng, "a1")[0], queued: p.publishTo(keyedTopic, eng, "a1", "a2")[1],
	}
	p.await("deliveries", bson.M{}, 4)
	p.await("deliveries", bson.M{"status": "pending"}, 1)
	p.check(eng.Close(p.ctx))
	last := lifecycle.DecodeEvent(p.find("events", bson.D{{Key: "_id", Value: o.queued}})[0]).Sequence
	_, err = p.collection("subscriptions").UpdateMany(p.ctx, bson.M{"topic": bson.M{"$ne": abandonedTopic.Name()}},
		bson.M{"$set": bson.M{"cursorSequence": bson.Timestamp{T: last.T, I: math.MaxInt32}, "cursorSequenceEventId": "z"}})
	p.check(err)
	_, err = p.collection("coordination").DeleteMany(p.ctx, bson.M{})
	p.check(err)
	p.wait(time.Second) // later events get stamps after those cursors
	return o
}

func (p profiledDatabase) awaitPass() {
	p.await("coordination", bson.M{"passedAt": bson.M{"$gt": time.Unix(0, 0)}}, 1)
}

const pastRetention = 30 * oneDay

// examinedBeside profiles a pass of the collector, Health, and a few events in each kind of topic,
// beside n events in each state.
func examinedBeside(t *testing.T, n int) map[string]examinedByStep {
	p := newProfiled(t)
	o := p.storeOriginals()
	for _, id := range []string{o.finished, o.undiscovered, o.failed} {
		p.multiply(id, n, pastRetention)
	}
	p.multiply(o.finished, n, time.Hour)
	p.multiply(o.queued, n, 0)
	steps, _ := p.profile(func() {
		settings := quietly("billing")
		settings.PollInterval = 200 * time.Millisecond
		settings.ReconcileBatch = 10
		eng := p.engine(settings)
		p.subscribeAll(eng)
		for _, topic := range []engine.Topic[string]{jobs, failingTopic, keyedTopic} {
			ids := p.publishTo(topic, eng, "b1", "retried", "b2")
			p.await("deliveries", bson.M{"eventId": bson.M{"$in": ids}, "status": "success"}, len(ids))
		}
		p.awaitPass()
		err := eng.Health(p.ctx)
		if _, ok := errors.AsType[*engine.StuckError](err); !ok { // the held key is named after a minute
			p.check(err)
		}
		p.check(eng.Close(p.ctx))
	})
	return steps
}

func TestNoCommandExaminesMoreInALargerDatabase(t *testing.T) {
	long.Only(t)
	const slack = 100 // which commands meet which new events is a matter of timing
	small, large := examinedBeside(t, 2500), examinedBeside(t, 7500)
	// A change stream reads the log of all writes, such as the collector's, and no collection.
	delete(large, string(protocol.StreamOpen))
	for step, examined := range large {
		if examined.Largest > small[step].Largest+slack {
			t.Errorf("%s examines %d documents in the large database, and %d in the small one", step, examined.Largest, small[step].Largest)
		}
	}
	for _, step := range []store.Point{
		protocol.CollectScan, protocol.EventDelete, protocol.EventKeep, protocol.RetentionAttempts, protocol.RetentionDelivery,
		protocol.HealthCheck, protocol.ReconcileChanges, protocol.KeyHeads, protocol.AttemptClaim,
	} {
		if _, ok := large[string(step)]; !ok {
			t.Errorf("the profiler has not seen %s", step)
		}
	}
}

// An event that a failure holds costs one review, of three documents. One that a group holds by its
// absence costs nothing.
func TestTheCollectorExaminesAtMostThreeDocumentsForEachThatItDeletes(t *testing.T) {
	long.Only(t)
	for _, engines := range []int{1, 3} {
		for _, byFailures := range []bool{false, true} {
			t.Run(fmt.Sprintf("engines=%d,failures=%v", engines, byFailures), func(t *testing.T) {
				p, n := newProfiled(t), *examinedEvents
				o := p.storeOriginals()
				held, deleted, reviews := o.undiscovered, 3*n, 0
				if byFailures {
					held = o.failed
					reviews = 3 * n
				}
				p.multiply(o.finished, n, pastRetention)
				p.multiply(held, n, pastRetention)
				steps, total := p.profile(func() {
					for range engines {
						p.engine(quietly("shop"))
					}
					p.awaitPass()
				})
				for _, collection := range []string{"events", "deliveries", "history"} {
					p.want(collection+" of the finished topic", p.count(collection, bson.D{{Key: "topic", Value: jobs.Name()}}), 1)
				}
				t.Logf("%d finished beside %d held events: %.2f documents examined for each deleted", n, n, float64(total)/float64(deleted))
				if total < deleted || total > 3*deleted+reviews {
					t.Errorf("%d documents are examined to delete %d: %v", total, deleted, steps)
				}
			})
		}
	}
}

func TestStatusExaminesAtMostThreeDocumentsForADelayedEvent(t *testing.T) {
	long.Only(t)
	p, n := newProfiled(t), *examinedEvents
	eng, _ := p.join(quietly("billing"), concurrent)
	p.publishAll(eng, slices.Repeat([]engine.Message[string]{inAnHour}, n)...)
	p.await("history", bson.M{}, n)
	p.check(eng.Close(p.ctx))
	if steps, total := p.profile(func() { p.statusOf("billing") }); total < n || total > 3*n {
		t.Errorf("%d documents are examined for %d events: %v", total, n, steps)
	}
}

func TestAnEventCostsAboutTheSameWithFewAndWithManyKeys(t *testing.T) {
	long.Only(t)
	n := *examinedEvents
	perEvent := func(keys int) float64 {
		p, messages := newProfiled(t), make([]engine.Message[string], n)
		for i := range messages {
			messages[i].OrderingKey = fmt.Sprint(i % keys)
		}
		settings := quietly("billing")
		settings.Workers = 16
		eng := p.engine(settings)
		p.publishAll(eng, messages...)
		_, total := p.profile(func() {
			p.subscribe(eng, keyOrdered, func(context.Context, engine.Event[string]) error { return nil })
			p.await("deliveries", bson.M{"consumerGroup": "billing", "topic": jobs.Name(), "status": "success"}, n)
		})
		p.check(eng.Close(p.ctx))
		t.Logf("%d events with %d keys: %.2f documents examined for each", n, keys, float64(total)/float64(n))
		return float64(total) / float64(n)
	}
	if few, many := perEvent(10), perEvent(n); few == 0 || many > 2*few || few > 2*many {
		t.Errorf("an event costs %.1f documents with few keys, and %.1f with many", few, many)
	}
}
