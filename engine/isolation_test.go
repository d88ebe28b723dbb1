package engine_test

// One slow thing does not hold up the rest: a topic, a connection, a pool or a transaction.

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

var threeOrders = []engine.SubscribeOptions{unset, concurrent, keyOrdered}

func TestSlowTopicsLeaveAWorkerToTheOthers(t *testing.T) {
	for _, c := range []struct{ workers, maxConcurrency, slowTopics, wantSlow int }{
		{slowTopics: 1, wantSlow: 4},
		{slowTopics: 4, wantSlow: 7},
		{workers: 8, slowTopics: 1, wantSlow: 7},
		{workers: 8, maxConcurrency: 6, slowTopics: 1, wantSlow: 6},
	} {
		for _, order := range threeOrders {
			runInVirtualTime(t, sim.Config{}, func(s *fixture) {
				options, slow := quietly("billing"), s.calls()
				options.Workers = c.workers
				eng, mails := s.join(options, order)
				for n := range c.slowTopics {
					exports := engine.NewTopic[string](fmt.Sprint("export-", n))
					_, err := exports.Subscribe(s.ctx, eng, engine.SubscribeOptions{Unordered: true, MaxConcurrency: c.maxConcurrency},
						slow.handler(10*time.Minute))
					s.want("Subscribe", err, nil)
					_, err = exports.PublishAll(s.ctx, eng, make([]engine.Message[string], 12))
					s.want("PublishAll", err, nil)
					s.wait(5 * time.Second)
				}
				for n := range 3 {
					s.publish(eng, "a", "b")
					s.wait(time.Second)
					s.want(fmt.Sprintf("mails with %+v", c), mails.count(), 2*(n+1))
				}
				s.want(fmt.Sprintf("exports with %+v", c), slow.count(), c.wantSlow)
			})
		}
	}
}

func TestOneSilentCommandDelaysNoEventBeyondItsTimeout(t *testing.T) {
	for _, step := range []store.Point{protocol.ReconcileScan, protocol.DiscoveryScan, protocol.DeliveryCreate, protocol.AttemptCreate, protocol.OrderLease} {
		fault := fmt.Sprintf("fault lose-request process=test point=%s position=before occurrence=1", step)
		runInVirtualTime(t, withPlan(t, fault), func(s *fixture) {
			eng, seen := s.join(quietly("billing"), unset)
			s.wait(time.Second)
			s.publish(eng, "a")
			s.wait(protocol.BackgroundTimeout + 2*eng.Options().PollInterval)
			s.want("calls after a silent "+string(step), seen.list(), "a1")
			s.want("faults that have not fired", len(s.platform.(*virtualPlatform).world.Unstruck()), 0)
		})
	}
}

// inBubble is runOnGoroutines without a limit of time.
func inBubble(t *testing.T, test func(s *fixture, platform *realPlatform)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(longAgo.Time().AddDate(0, 1, 0)))
		platform := newReal(t)
		defer platform.close(t.Context())
		test(&fixture{platform: platform, T: t, ctx: t.Context()}, platform)
	})
}

func TestEventsStartWhileTheApplicationFillsThePool(t *testing.T) {
	const poolSize, bound = 4, 45 * time.Second
	for _, order := range threeOrders {
		inBubble(t, func(s *fixture, platform *realPlatform) {
			client, err := mongo.Connect(options.Client().SetDialer(platform.server.Dialer()).SetMaxPoolSize(poolSize))
			s.want("Connect", err, nil)
			defer client.Disconnect(s.ctx)
			crowded := quietly("billing")
			crowded.Store = mongostore.New(client.Database("app"))
			eng, seen := s.join(crowded, order)
			defer eng.Close(s.ctx)
			application, leave := context.WithCancel(s.ctx)
			defer leave()
			for range 2 * poolSize {
				go func() {
					stream, err := client.Database("app").Collection("other").Watch(application, bson.A{},
						options.ChangeStream().SetMaxAwaitTime(time.Hour))
					if err == nil {
						stream.Next(application)
					}
				}()
			}
			publisher := s.engine(quietly("shop"))
			for n := range 10 {
				s.publish(publisher, "a")
				s.wait(bound)
				s.want("calls", seen.count(), n+1)
			}
			waiting, cancel := context.WithTimeout(s.ctx, time.Minute)
			defer cancel()
			s.want("the pool is still full", client.Ping(waiting, nil) != nil, true)
		})
	}
}

func TestAKeyMovesSoonAfterASlowTransactionHasFreedIt(t *testing.T) {
	inBubble(t, func(s *fixture, platform *realPlatform) {
		eng, seen := s.engine(quietly("billing")), s.calls()
		s.subscribe(eng, keyOrdered, seen.handlerThat(func(ctx context.Context, event engine.Event[string]) error {
			return engine.Permanent(s.failsFirstEvent(0)(ctx, event))
		}))
		delayed := make([]engine.Message[string], 1000)
		for i := range delayed {
			delayed[i] = engine.Message[string]{OrderingKey: "later", Delay: time.Hour}
		}
		s.publishAll(eng, delayed...)
		head := operate.Ref{EventID: s.publishAll(eng, keyed("a1", "a2")...)[0]}
		s.wait(time.Minute)
		session, err := platform.database.Client().StartSession()
		s.want("StartSession", err, nil)
		defer session.EndSession(s.ctx)
		_, err = session.WithTransaction(s.ctx, func(ctx context.Context) (any, error) {
			result, err := s.operator().Dismiss(operate.OnCommit(ctx), head, onCall)
			s.wait(time.Second)
			s.publishAll(eng, keyed("b1")...) // a later change, which repair checks first
			s.wait(12 * time.Second)
			return result, err
		})
		s.want("the transaction", err, nil)
		s.wait(eng.Options().PollInterval + time.Second)
		s.want("calls", seen.list(), "a11 b11 a21")
	})
}

func TestABacklogOfKeyedEventsNeedsNoNewStamps(t *testing.T) {
	for _, closes := range []bool{false, true} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			publisher := s.engine(quietly("shop"))
			s.publishAll(publisher, engine.Message[string]{Key: "a"}, engine.Message[string]{Key: "b"})
			if closes {
				s.want("Close", publisher.Close(s.ctx), nil)
			}
			s.wait(time.Minute)
			s.join(quietly("billing"), concurrent)
			s.untilSucceeded(2)
			s.want("restamped events", s.count("events", bson.D{{Key: "firstSequence", Value: bson.D{{Key: "$exists", Value: true}}}}), 0)
		})
	}
}
