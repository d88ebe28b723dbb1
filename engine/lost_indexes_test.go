package engine_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

func (s *fixture) indexesOf(collection string) []bson.D {
	reply, _ := s.store().Run(s.ctx, store.Command{Kind: store.ListIndexes, Collection: "orionjs.pulse." + collection})
	return reply.Documents
}

// reporting returns the settings of a replica, and a function that finds a text in its reports.
func (s *fixture) reporting(group string) (engine.Options, func(text string) bool) {
	options, reports := s.settings(group), s.calls()
	options.OnError = func(err error) { reports.locked(func() { reports.all = append(reports.all, err.Error()) }) }
	return options, func(text string) bool { return strings.Contains(reports.list(), text) }
}

func TestConformanceOfADroppedCollection(t *testing.T) {
	t.Parallel()
	for _, collection := range []string{"deliveries", "history", "subscriptions"} {
		test := func(s *fixture) {
			options, reported := s.reporting("billing")
			calls, replicas := s.calls(), []*engine.Engine{s.engine(options), s.engine(options), s.engine(options)}
			for _, eng := range replicas {
				s.subscribe(eng, engine.SubscribeOptions{Unordered: true}, calls.handler(0))
			}
			indexes := len(s.indexesOf(collection))
			if err := s.platform.(*realPlatform).database.Collection("orionjs.pulse." + collection).Drop(s.ctx); err != nil {
				s.Fatal(err)
			}
			for _, eng := range replicas {
				s.background(func(ctx context.Context) {
					var keyed []engine.Message[string]
					for range 5 {
						keyed = append(keyed, engine.Message[string]{Data: "a", Key: rand.Text()})
					}
					if _, err := jobs.PublishAll(ctx, eng, keyed); err != nil {
						s.Error(err)
					}
					s.publish(eng, slices.Repeat([]string{"a"}, 5)...)
				})
			}
			s.until("all succeed", func() bool { return s.count("deliveries", succeededIn("billing")) >= 30 })
			s.until("the indexes are back", func() bool { return len(s.indexesOf(collection)) == indexes })
			s.engine(options)
			if calls.count() != 30 || s.count("deliveries", nil) != 30 || !reported("lost while the engine ran") {
				s.Errorf("%d calls and %d deliveries of 30 events; reported: %v", calls.count(), s.count("deliveries", nil), reported("lost"))
			}
		}
		t.Run(collection+"/goroutines", func(t *testing.T) { runOnGoroutines(t, test) })
		t.Run(collection+"/MongoDB", func(t *testing.T) { runOnMongoDB(t, test) })
	}
}

func TestDeliveryGoesOnAndHealthFailsIfARebuildIsRefused(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, reported := s.reporting("billing")
		refused, calls := store.Point("none"), s.calls()
		options.Store = refusing{s.store(), &refused}
		eng := s.engine(options)
		s.subscribe(eng, engine.SubscribeOptions{}, calls.handler(0))
		refused = protocol.CreateIndexes
		s.dropIndex("deliveries", lifecycle.IndexDelivery)
		s.publish(eng, "a")
		s.untilSucceeded(1)
		lost, ok := errors.AsType[*engine.IndexError](eng.Health(s.ctx))
		if !ok || lost.Index != lifecycle.IndexDelivery || !reported("Unauthorized") || lost.Cause == nil || calls.count() != 1 {
			s.Errorf("Health says %v, after %d calls", lost, calls.count())
		}
		refused = "none"
		if _ = s.pause(s.ctx, time.Minute); eng.Health(s.ctx) != nil {
			s.Error(eng.Health(s.ctx))
		}
	})
}

func TestHealthNamesTheDuplicateThatPreventsARebuild(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, _ := s.reporting("billing")
		eng := s.engine(options)
		s.subscribe(eng, engine.SubscribeOptions{}, s.calls().handler(0))
		s.dropIndex("history", lifecycle.IndexAttempts)
		twin := func(id string) bson.D {
			return bson.D{{Key: "_id", Value: id}, {Key: "deliveryId", Value: "twins"}, {Key: "attempt", Value: 1}}
		}
		_, err := s.store().Run(s.ctx, store.Command{
			Kind: store.Insert, Collection: "orionjs.pulse.history", Documents: []bson.D{twin("a"), twin("b")},
		})
		if err != nil {
			s.Fatal(err)
		}
		for delivered := range 3 { // each Health reads the indexes again
			_ = s.pause(s.ctx, 11*time.Second)
			_ = eng.Health(s.ctx)
			s.publish(eng, "a")
			s.untilSucceeded(delivered + 1)
		}
		if text := fmt.Sprint(eng.Health(s.ctx)); !strings.Contains(text, "E11000") || !strings.Contains(text, "delete the others") {
			s.Errorf("Health says %s", text)
		}
	})
}

func TestAnIndexThatNoCommandNamesIsRestored(t *testing.T) {
	for _, probed := range []bool{true, false} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng := s.engine(engine.Options{ConsumerGroup: "billing", OnError: func(error) {}})
			indexes, wait := len(s.indexesOf("events")), 6*time.Minute
			s.dropIndex("events", "pulse_events_expires_at_ttl")
			if _ = s.pause(s.ctx, 10*time.Second); probed {
				if wait = time.Second; !errors.Is(eng.Health(s.ctx), engine.ErrIndex) {
					s.Error("Health does not notice")
				}
			}
			if _ = s.pause(s.ctx, wait); len(s.indexesOf("events")) != indexes || eng.Health(s.ctx) != nil {
				s.Errorf("probed %v: got %d of %d indexes, and %v", probed, len(s.indexesOf("events")), indexes, eng.Health(s.ctx))
			}
		})
	}
}

func TestAUniqueIndexUnderAnotherNameIsNotLost(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		_, err := s.store().Run(s.ctx, store.Command{Kind: store.CreateIndexes, Collection: "orionjs.pulse.deliveries", Indexes: []store.Index{
			{Name: "once", Keys: lifecycle.Ascending("consumerGroup", "eventId"), Unique: true},
		}})
		options, reported := s.reporting("billing")
		eng := s.engine(options)
		s.subscribe(eng, engine.SubscribeOptions{}, s.calls().handler(0))
		s.publish(eng, "a")
		if s.untilSucceeded(1); err != nil || reported("fencepost") {
			s.Errorf("%v; reported: %v", err, reported("fencepost"))
		}
	})
}
