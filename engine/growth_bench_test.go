package engine_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// BenchmarkGrowthWithTheBacklog counts the index keys and documents examined per command, by the
// number of pending deliveries. A tenth of them are running.
func BenchmarkGrowthWithTheBacklog(b *testing.B) {
	for _, pending := range []int{100, 10_000, 1_000_000} {
		b.Run(fmt.Sprintf("pending-%d", pending), func(b *testing.B) {
			model := modelWithBacklog(b, pending, true)
			for b.Loop() {
				examined := handleSome(b, model, 500, true)
				for _, point := range []store.Point{
					protocol.AttemptClaim, protocol.ReapScan, protocol.ReconcileScan, protocol.DiscoveryScan,
					protocol.RetentionScan,
				} {
					b.ReportMetric(examined.mean(point), "examined/"+string(point))
				}
			}
		})
	}
}

// 5,000 events are pending. In an unordered topic a tenth of them are running.
func TestCommandCostDoesNotGrowWithTheBacklog(t *testing.T) {
	for _, unordered := range []bool{false, true} {
		t.Run(fmt.Sprint("unordered=", unordered), func(t *testing.T) { wantBoundedReads(t, unordered) })
	}
}

func wantBoundedReads(t *testing.T, unordered bool) {
	examined := handleSome(t, modelWithBacklog(t, 5000, unordered), 100, unordered)
	for point, query := range examined.counts {
		limit := 60.0
		switch point {
		case protocol.AttemptScan, protocol.AttemptRead, protocol.OrderHead, protocol.EventRead, protocol.DeliverySucceed:
			limit = 600 // a key and a document for each of a batch
		case protocol.ReconcileScan, protocol.ReconcileAttempts, protocol.RetentionScan:
			limit = 300 // pages of 25, and once a poll the 500 latest changes
		}
		// For LeftoverScan a real server tries several plans, and picks another than the model
		// does. The collector's scans seek from topic to topic, which the model does not count as a
		// server does. The tests of what a pass examines count them on a real one.
		byServer := point == protocol.LeftoverScan || point == protocol.CollectScan || point == protocol.CollectTopics
		if mean := examined.mean(point); mean > limit && !byServer {
			t.Errorf("%s: %d commands, and each examined %.0f keys and documents", point, query[0], mean)
		}
	}
	for _, point := range []store.Point{protocol.AttemptRelease, protocol.ReapScan, protocol.SubscriptionLatest} {
		if examined.counts[point][0] == 0 {
			t.Errorf("no command for %s", point)
		}
	}
}

// modelWithBacklog returns a database with the given number of pending deliveries.
func modelWithBacklog(b testing.TB, pending int, unordered bool) *mongosim.Server {
	b.Helper()
	model := mongosim.New(mongosim.Options{})
	counted := &explainStore{model: model}
	eng := openOn(b, counted, "billing") // makes the indexes
	if err := eng.Close(context.Background()); err != nil {
		b.Fatal(err)
	}
	past, future := bson.NewDateTimeFromTime(time.Now().Add(-time.Hour)), bson.NewDateTimeFromTime(time.Now().Add(time.Hour))
	const batch = 1000
	for from := 0; from < pending; from += batch {
		var events, deliveries, attempts []bson.D
		for i := from; i < min(pending, from+batch); i++ {
			id := fmt.Sprintf("%08d", i)
			at := bson.Timestamp{T: uint32(past / 1000), I: uint32(i + 1)}
			events = append(events, bson.D{
				{Key: "_id", Value: id}, {Key: "topic", Value: "jobs"}, {Key: "data", Value: id},
				{Key: "createdAt", Value: past}, {Key: "sequence", Value: at},
			})
			deliveries = append(deliveries, bson.D{
				{Key: "_id", Value: "d" + id}, {Key: "consumerGroup", Value: "billing"}, {Key: "topic", Value: "jobs"},
				{Key: "eventId", Value: id},
				{Key: "status", Value: "pending"}, {Key: "createdAt", Value: past}, {Key: "updatedAt", Value: past},
				{Key: "eventCreatedAt", Value: past}, {Key: "eventSequence", Value: at},
			})
			attempt := bson.D{
				{Key: "_id", Value: "a" + id}, {Key: "deliveryId", Value: "d" + id}, {Key: "eventId", Value: id},
				{Key: "consumerGroup", Value: "billing"}, {Key: "topic", Value: "jobs"},
				{Key: "attempt", Value: int64(1)}, {Key: "status", Value: "pending"},
				{Key: "nextAttemptAt", Value: past}, {Key: "createdAt", Value: past},
			}
			if unordered && i < pending/10 { // the oldest are the first to be claimed
				attempt = append(attempt, bson.D{
					{Key: "startedAt", Value: past}, {Key: "lockToken", Value: id}, {Key: "lockedUntil", Value: future},
				}...)
			}
			attempts = append(attempts, attempt)
		}
		for name, documents := range map[string][]bson.D{"events": events, "deliveries": deliveries, "history": attempts} {
			command := store.Command{Kind: store.Insert, Collection: "orionjs.pulse." + name, Documents: documents}
			if _, err := model.Run(time.Now(), "app", command); err != nil {
				b.Fatal(err)
			}
		}
	}
	last := bson.Timestamp{T: uint32(past / 1000), I: uint32(pending + 1)}
	subscription := bson.D{
		{Key: "_id", Value: "s"}, {Key: "consumerGroup", Value: "billing"}, {Key: "topic", Value: "jobs"},
		{Key: "ordered", Value: !unordered}, {Key: "offsetReset", Value: "earliest"},
		{Key: "delivery", Value: "at-least-once"}, {Key: "maxRetries", Value: int64(3)},
		{Key: "retryDelayMs", Value: int64(1000)}, {Key: "retryBackoffMultiplier", Value: 2.0},
		{Key: "cursorSequence", Value: last}, {Key: "cursorSequenceEventId", Value: "z"},
	}
	_, err := model.Run(time.Now(), "app", store.Command{
		Kind: store.Insert, Collection: "orionjs.pulse.subscriptions", Documents: []bson.D{subscription},
	})
	if err != nil {
		b.Fatal(err)
	}
	return model
}

func openOn(b testing.TB, s store.Store, group string) *engine.Engine {
	b.Helper()
	eng, err := engine.Open(context.Background(), engine.Options{
		Store: s, ConsumerGroup: group, ChangeStreams: engine.ChangeStreamsDisabled, PollInterval: 100 * time.Millisecond,
		Logger: slog.New(slog.DiscardHandler), OnError: func(err error) { b.Log(err) },
	})
	if err != nil {
		b.Fatal(err)
	}
	return eng
}

// handleSome runs an engine until it has handled the given number of events and scanned for expired
// leases. Then a new group subscribes at Latest.
func handleSome(b testing.TB, model *mongosim.Server, events int, unordered bool) *explainStore {
	b.Helper()
	counted := &explainStore{model: model}
	eng := openOn(b, counted, "billing")
	handled := make(chan bool, events)
	_, err := jobs.Subscribe(context.Background(), eng, engine.SubscribeOptions{
		Unordered: unordered, OffsetReset: engine.Earliest, MaxRetries: 3, RetryDelay: time.Second, RetryMultiplier: 2,
	}, func(context.Context, engine.Event[string]) error {
		select {
		case handled <- true:
		default:
		}
		return nil
	})
	if err != nil {
		b.Fatal(err)
	}
	for range events {
		<-handled
	}
	late := openOn(b, counted, "shipping")
	_, err = jobs.Subscribe(context.Background(), late, engine.SubscribeOptions{OffsetReset: engine.Latest},
		func(context.Context, engine.Event[string]) error { return nil })
	if err := errors.Join(err, eng.Close(context.Background()), late.Close(context.Background())); err != nil {
		b.Fatal(err)
	}
	return counted
}

// explainStore is a Store on the model that counts examined keys and documents. It fails the first
// event read, so that a claim is released.
type explainStore struct {
	refused bool
	model   *mongosim.Server
	mu      sync.Mutex
	counts  map[store.Point][2]int // commands, and keys and documents examined
}

func (e *explainStore) mean(point store.Point) float64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	query := e.counts[point]
	return float64(query[1]) / float64(max(1, query[0]))
}

func (e *explainStore) Run(_ context.Context, command store.Command) (store.Reply, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if command.Point == protocol.EventRead && !e.refused {
		e.refused = true
		return store.Reply{}, errors.New("not now")
	}
	if err := e.examine(command); err != nil {
		return store.Reply{}, err
	}
	now := time.Now()
	reply, err := e.model.Run(now, "app", command)
	reply.Time = bson.Timestamp{T: uint32(now.Unix())}
	return reply, err
}

// examine explains a command's query. For an aggregation it explains the leading stages, and those
// of each $unionWith.
func (e *explainStore) examine(command store.Command) error {
	query := command
	switch {
	case command.Kind == store.Find || command.Kind == store.FindAndModify:
	case command.Kind == store.Update && len(command.Statements) == 0:
	case command.Kind == store.Aggregate && command.Pipeline[len(command.Pipeline)-1][0].Key == "$count":
		return nil // a new group counts the events that it omits, once and up to a limit
	case command.Kind == store.Aggregate:
		query = store.Command{Kind: store.Find, Collection: command.Collection}
		for _, stage := range command.Pipeline {
			switch argument := stage[0].Value.(type) {
			case bson.D:
				switch stage[0].Key {
				case "$match":
					query.Filter = argument
				case "$sort":
					query.Sort = argument
				case "$unionWith":
					other := store.Command{Point: command.Point, Kind: store.Aggregate, Collection: document.Text(argument, "coll")}
					switch stages := document.Get(argument, "pipeline").(type) {
					case []bson.D:
						other.Pipeline = stages
					case bson.A:
						for _, one := range stages {
							other.Pipeline = append(other.Pipeline, one.(bson.D))
						}
					}
					if err := e.examine(other); err != nil {
						return err
					}
				}
			case int64:
				query.Limit = argument
			case int32:
				query.Limit = int64(argument)
			}
		}
	default:
		return nil
	}
	plan, err := e.model.Explain("app", query)
	if e.counts == nil {
		e.counts = map[store.Point][2]int{}
	}
	before := e.counts[command.Point]
	e.counts[command.Point] = [2]int{before[0] + 1, before[1] + plan.KeysExamined + plan.DocsExamined}
	return err
}

func (e *explainStore) Watch(context.Context, store.Watch) (store.Stream, error) {
	return nil, errors.New("this store has no change streams")
}
