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
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

func (s *fixture) indexesOf(collection string) []bson.D {
	reply, _ := s.store().Run(s.ctx, store.Command{Kind: store.ListIndexes, Collection: "orionjs.pulse." + collection})
	return reply.Documents
}

func isTTL(index bson.D) bool { return document.Has(index, "expireAfterSeconds") }

// reporting returns the settings of a replica, and a function that finds a text in its reports.
func (s *fixture) reporting(group string) (engine.Options, func(text string) bool) {
	options, reports := s.collecting(group)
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
			indexes := len(slices.DeleteFunc(s.indexesOf(collection), isTTL))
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
			s.until("all but the TTL index are back", func() bool { return len(s.indexesOf(collection)) == indexes })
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

func TestADuplicatePreventsOnlyItsIndexAndHealthNamesIt(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, _ := s.reporting("billing")
		eng := s.engine(options)
		s.subscribe(eng, engine.SubscribeOptions{}, s.calls().handler(0))
		indexes := len(s.indexesOf("history"))
		s.dropIndex("history", lifecycle.IndexAttempts)
		s.dropIndex("history", "pulse_history_event")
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
		if got := len(s.indexesOf("history")); got != indexes-1 {
			s.Errorf("%d of %d indexes exist, want all but one", got, indexes)
		}
	})
}

func TestAnIndexThatNoCommandNamesIsRestored(t *testing.T) {
	for _, probed := range []bool{true, false} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng := s.engine(engine.Options{ConsumerGroup: "billing", OnError: func(error) {}})
			indexes, wait := len(s.indexesOf("events")), 6*time.Minute
			s.dropIndex("events", "pulse_events_topic_created_id")
			if _ = s.pause(s.ctx, 10*time.Second); probed {
				wait = time.Second
				if err := eng.Health(s.ctx); err != nil {
					s.Error(err)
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

// probeFor calls Health at each check of the indexes, and expects it to pass.
func (s *fixture) probeFor(eng *engine.Engine, checks int) {
	for range checks {
		_ = s.pause(s.ctx, 11*time.Second)
		if err := eng.Health(s.ctx); err != nil {
			s.Error(err)
		}
	}
}

// collecting returns the settings of a replica, and its reports.
func (s *fixture) collecting(group string) (engine.Options, *calls) {
	options, reports := s.settings(group), s.calls()
	options.OnError = func(err error) { reports.locked(func() { reports.all = append(reports.all, err.Error()) }) }
	return options, reports
}

func TestADroppedTTLIndexIsReportedOnceAndReturnsOnlyAtOpen(t *testing.T) {
	for _, collection := range []string{"events", "deliveries", "history"} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			options, reports := s.collecting("billing")
			eng, name := s.engine(options), "pulse_"+collection+"_expires_at_ttl"
			s.dropIndex(collection, name)
			s.probeFor(eng, 3)
			_ = s.pause(s.ctx, 6*time.Minute)
			if slices.ContainsFunc(s.indexesOf(collection), isTTL) {
				s.Errorf("%s is restored", name)
			}
			if reports.count() != 1 || !strings.Contains(reports.list(), name) {
				s.Errorf("want one report of %s, got %q", name, reports.list())
			}
			s.engine(options)
			if !slices.ContainsFunc(s.indexesOf(collection), isTTL) {
				s.Errorf("Open has not restored %s", name)
			}
		})
	}
}

func TestATunedIndexIsReportedOnceAndIsHealthy(t *testing.T) {
	for _, c := range []struct {
		collection string
		change     mongosim.Modification
	}{
		{"subscriptions", mongosim.Modification{IndexName: "pulse_subscriptions_ordered_lease", Hidden: new(true)}},
		{"deliveries", mongosim.Modification{IndexName: lifecycle.IndexDelivery, Hidden: new(true)}}, // it stays unique
		{"events", mongosim.Modification{IndexName: "pulse_events_expires_at_ttl", ExpireAfterSeconds: new(int32(86400))}},
	} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			options, reports := s.collecting("billing")
			eng := s.engine(options)
			s.subscribe(eng, engine.SubscribeOptions{}, s.calls().handler(0))
			world := s.platform.(*virtualPlatform).world
			_, _, err := world.Model().CollMod(mongosim.Caller{Now: world.ServerNow()}, sim.Database, "orionjs.pulse."+c.collection, c.change)
			if err != nil {
				s.Fatal(err)
			}
			s.probeFor(eng, 3)
			s.publish(eng, "a")
			s.untilSucceeded(1)
			if reports.count() != 1 || !strings.Contains(reports.list(), c.change.IndexName) {
				s.Errorf("want one report of %s, got %q", c.change.IndexName, reports.list())
			}
		})
	}
}

// slowListing is a store that calls wait before it lists indexes for a running engine.
type slowListing struct {
	store.Store
	wait func(context.Context) error
}

func (l slowListing) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Kind == store.ListIndexes && c.Point == protocol.HealthCheck {
		if err := l.wait(ctx); err != nil {
			return store.Reply{}, err
		}
	}
	return l.Store.Run(ctx, c)
}

func TestHealthDoesNotWaitForTheCheckOfIndexes(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, listed := s.settings("billing"), 0
		options.Store = slowListing{s.store(), func(ctx context.Context) error {
			err := s.pause(ctx, time.Second)
			listed++
			return err
		}}
		eng := s.engine(options)
		s.probeFor(eng, 1)
		if listed > 0 {
			s.Errorf("Health has waited for %d lists", listed)
		}
		_ = s.pause(s.ctx, 5*time.Second)
		if listed != 4 {
			s.Errorf("%d of 4 collections were checked", listed)
		}
	})
}

// Operators hide an index to try out the effect of dropping it.
func TestAnIndexThatIsHiddenAndThenDroppedIsReportedTwice(t *testing.T) {
	for _, name := range []string{"pulse_deliveries_expires_at_ttl", lifecycle.IndexDelivery} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			options, reports := s.collecting("billing")
			eng := s.engine(options)
			world := s.platform.(*virtualPlatform).world
			hide := mongosim.Modification{IndexName: name, Hidden: new(true)}
			_, _, err := world.Model().CollMod(mongosim.Caller{Now: world.ServerNow()}, sim.Database, "orionjs.pulse.deliveries", hide)
			if err != nil {
				s.Fatal(err)
			}
			s.probeFor(eng, 2)
			s.dropIndex("deliveries", name)
			s.probeFor(eng, 3)
			if reports.count() != 2 || !strings.Contains(reports.list(), "no such index") {
				s.Errorf("want two reports of %s, got %q", name, reports.list())
			}
		})
	}
}

// slowBuild is a store that calls wait before it builds indexes of the events.
type slowBuild struct {
	store.Store
	wait func(context.Context) error
}

func (b slowBuild) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Kind == store.CreateIndexes && c.Collection == "orionjs.pulse.events" {
		if err := b.wait(ctx); err != nil {
			return store.Reply{}, err
		}
	}
	return b.Store.Run(ctx, c)
}

func TestHealthNoticesALostUniqueIndexDuringTheBuildOfAnother(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, reported := s.reporting("billing")
		var build time.Duration
		options.Store = slowBuild{s.store(), func(ctx context.Context) error { return s.pause(ctx, build) }}
		eng := s.engine(options)
		build = 5 * time.Minute
		s.dropIndex("events", "pulse_events_topic_created_id")
		s.probeFor(eng, 2)
		_ = s.pause(s.ctx, time.Second)
		s.dropIndex("deliveries", lifecycle.IndexDelivery)
		s.probeFor(eng, 1) // it answers from the last check
		_ = s.pause(s.ctx, time.Second)
		if err := eng.Health(s.ctx); !errors.Is(err, engine.ErrIndex) || !reported(lifecycle.IndexDelivery) {
			s.Errorf("Health says %v; reported: %v", err, reported(lifecycle.IndexDelivery))
		}
		_ = s.pause(s.ctx, build)
		s.probeFor(eng, 1)
	})
}
