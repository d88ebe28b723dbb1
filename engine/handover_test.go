package engine_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

func succeededIn(group string) bson.D {
	return append(withStatus("success"), bson.E{Key: "consumerGroup", Value: group})
}

func TestNewGroupGetsExactlyWhatTheOldOneLeft(t *testing.T) {
	for _, passed := range []bool{false, true} {
		conformSlow(t, fmt.Sprint("cursor has passed=", passed), func(s *fixture) {
			settings := s.settings("billing")
			settings.DiscoveryBatch = 2 // several pages
			old, before, after := s.engine(settings), s.calls(), s.calls()
			subscription := s.subscribe(old, engine.SubscribeOptions{Unordered: true},
				before.handlerThat(func(_ context.Context, event engine.Event[string]) error {
					switch event.Data {
					case "failed":
						return engine.Permanent(errors.New("declined"))
					case "done":
						return nil
					}
					return engine.Snooze(50 * time.Millisecond)
				}))
			ids := s.publish(old, "a", "done", "b", "failed", "c", "done")
			s.until("three deliveries end", func() bool {
				return s.count("deliveries", withStatus("pending")) == 3 && before.count() >= 6 && s.count("deliveries", succeededIn("billing")) == 2
			})
			if passed {
				s.passCursor(ids)
			}
			subscription.Unsubscribe()
			s.publish(old, "undiscovered")
			if err := old.Close(s.ctx); err != nil {
				s.Fatal(err)
			}

			settings.ConsumerGroup = "billing-2"
			successor := s.engine(settings)
			s.subscribe(successor, engine.SubscribeOptions{Replaces: "billing"}, after.handler(0))
			s.publish(successor, "new")
			s.until("five events succeed", func() bool { return s.count("deliveries", succeededIn("billing-2")) >= 5 })
			if want := "a1 b1 c1 undiscovered1 new1"; after.list() != want {
				s.Errorf("the new group ran %q, want %q", after.list(), want)
			}
		})
	}
}

func TestGroupIsReplacedUnderLoadWhileItsReplicasRun(t *testing.T) {
	conformOnReplicaSets(t, "rolling", func(s *fixture) {
		settings, calls := s.settings("billing"), s.calls()
		settings.PollInterval = 15 * time.Millisecond * s.scale()
		old, want, subscribed := s.engine(settings), []string{}, 0
		s.subscribe(old, engine.SubscribeOptions{}, calls.handler(20*time.Millisecond))
		settings.ConsumerGroup = "billing-2"
		for after := -1; after < 5; {
			data := fmt.Sprint(len(want), "/")
			s.publish(old, data)
			if want = append(want, data+"1"); len(want) == 5 {
				for range 2 {
					successor := s.engine(settings)
					s.background(func(ctx context.Context) {
						options := engine.SubscribeOptions{Unordered: true, Replaces: "billing"}
						if _, err := jobs.Subscribe(ctx, successor, options, calls.handler(0)); err != nil {
							s.Error(err)
						}
						calls.locked(func() { subscribed++ })
					})
				}
			}
			calls.locked(func() { after += subscribed / 2 })
			_ = s.pause(s.ctx, 10*time.Millisecond)
		}
		s.until("all succeed", func() bool { return s.count("deliveries", withStatus("success")) >= len(want) })
		got := strings.Fields(calls.list())
		slices.Sort(got)
		if slices.Sort(want); !slices.Equal(got, want) || s.count("deliveries", succeededIn("billing-2")) < 5 {
			s.Errorf("ran %q, want %q, the last ones in the new group", got, want)
		}
	})
}

func TestReplacesRefusesWhatCouldSkipOrRepeatEvents(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		replace := func(group, old string) error {
			_, err := jobs.Subscribe(s.ctx, s.engine(s.settings(group)), engine.SubscribeOptions{Replaces: old}, s.calls().handler(0))
			return err
		}
		if err := errors.Join(replace("first", "none in a new database"), replace("second", "first")); err != nil {
			t.Fatal(err)
		}
		s.publish(s.engine(s.settings("shop")), "a")
		for _, old := range []string{"third", "misspelt", "first"} {
			wantConfigurationError(t, replace("third", old), "SubscribeOptions.Replaces")
		}
		if err := replace("second", "removed since"); err != nil || s.count("subscriptions", nil) != 2 {
			t.Errorf("%v: %v", err, s.find("subscriptions", nil))
		}
	})
}

func TestDeployAfterARollbackWarnsThatBothGroupsRun(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		s.subscribe(s.engine(s.settings("billing")), engine.SubscribeOptions{}, s.calls().handler(0))
		warns := func() bool {
			settings, log := s.settings("billing-2"), &strings.Builder{}
			settings.Logger = slog.New(slog.NewTextHandler(log, nil))
			s.subscribe(s.engine(settings), engine.SubscribeOptions{Replaces: "billing"}, s.calls().handler(0))
			return strings.Contains(log.String(), "both get every event")
		}
		if takeover, replica := warns(), warns(); takeover || replica {
			s.Error("the takeover or a further replica was warned")
		}
		operator, err := operate.New(operate.Options{Store: s.store()})
		if err == nil {
			_, err = operator.Resume(s.ctx, operate.Scope{Group: "billing", Topic: jobs.Name()},
				operate.Request{By: "oncall", Reason: "rollback"})
		}
		if err != nil || !warns() {
			s.Errorf("no warning after the old group was resumed: %v", err)
		}
	})
}

// claimedMeanwhile is a store in which a slow worker of the old group holds a lease while a
// takeover first reads the attempts.
type claimedMeanwhile struct {
	store.Store
	s    *fixture
	then bson.D // the worker's next update
}

func (c *claimedMeanwhile) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	if command.Point == protocol.SubscriptionHandover && command.Kind == store.Aggregate && c.then != nil {
		c.s.update("history", withStatus("pending"), bson.D{{Key: "$set", Value: bson.D{{Key: "lockToken", Value: "slow"}}}})
		defer c.s.update("history", withStatus("pending"), c.then)
		c.then = nil
	}
	return c.Store.Run(ctx, command)
}

func TestTakeoverWaitsForTheOutcomeOfALateClaim(t *testing.T) {
	for name, c := range map[string]struct {
		guarantee engine.Guarantee
		then      bson.E
		want      string
	}{
		"released":  {engine.AtMostOnce, bson.E{Key: "$unset", Value: bson.D{{Key: "lockToken", Value: ""}}}, "a1"},
		"succeeded": {engine.AtLeastOnce, bson.E{Key: "$set", Value: withStatus("success")}, ""},
		"expired":   {engine.AtMostOnce, bson.E{Key: "$set", Value: bson.D{{Key: "lockedUntil", Value: bson.DateTime(0)}}}, ""},
	} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			old, calls := s.engine(s.settings("billing")), s.calls()
			s.subscribe(old, engine.SubscribeOptions{Delivery: c.guarantee}, calls.handler(0))
			id, err := jobs.Publish(s.ctx, old, "a", engine.PublishOptions{Delay: 20 * time.Second})
			s.until("the cursor passes it", func() bool {
				return s.count("subscriptions", bson.D{{Key: "cursorSequenceEventId", Value: id}}) == 1
			})
			if err = errors.Join(err, old.Close(s.ctx)); err != nil {
				s.Fatal(err)
			}
			settings := s.settings("billing-2")
			settings.Store = &claimedMeanwhile{s.store(), s, bson.D{c.then}}
			s.subscribe(s.engine(settings), engine.SubscribeOptions{Delivery: c.guarantee, Replaces: "billing"}, calls.handler(0))
			if _ = s.pause(s.ctx, 20*time.Second); calls.list() != c.want {
				s.Errorf("%s: the new group ran %q, want %q", name, calls.list(), c.want)
			}
		})
	}
}

// interruptedAfterCopying fails a takeover after its first page of copies.
type interruptedAfterCopying struct{ store.Store }

func (i interruptedAfterCopying) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	reply, err := i.Store.Run(ctx, command)
	if command.Point == protocol.SubscriptionInherit {
		return store.Reply{}, context.Canceled
	}
	return reply, err
}

func TestConformanceOfAnInterruptedTakeoverThatIsRolledBack(t *testing.T) {
	t.Parallel()
	for _, removed := range []bool{false, true} {
		conformSlow(t, fmt.Sprint("removed=", removed), func(s *fixture) {
			old, calls, operator := s.engine(s.settings("a")), s.calls(), s.operator()
			a, b := operate.Scope{Group: "a", Topic: jobs.Name()}, operate.Scope{Group: "b", Topic: jobs.Name()}
			s.subscribe(old, engine.SubscribeOptions{Unordered: true}, calls.handler(0))
			ids, err := jobs.PublishAll(s.ctx, old, []engine.Message[string]{{Data: "done", Delay: time.Hour}, {Data: "left", Delay: time.Hour}})
			if err != nil {
				s.Fatal(err)
			}
			s.passCursor(ids)
			settings, options := s.settings("b"), engine.SubscribeOptions{Unordered: true, Replaces: "a"}
			settings.Store = interruptedAfterCopying{s.store()}
			if _, err := jobs.Subscribe(s.ctx, s.engine(settings), options, calls.handler(0)); err == nil {
				s.Fatal("the takeover was not interrupted")
			}
			if _, err := operator.Remove(s.ctx, b, oncall); !errors.Is(err, operate.ErrRefused) {
				s.Errorf("removing the copies of a takeover that may still run: %v", err)
			}
			_, err = operator.Resume(s.ctx, a, oncall)
			if err == nil {
				_, err = operator.Retry(s.ctx, operate.Ref{Group: "a", EventID: ids[0]}, oncall)
			}
			if err == nil && removed {
				_, err = operator.Remove(s.ctx, b, oncall)
			}
			ofB := bson.D{{Key: "consumerGroup", Value: "b"}}
			if err != nil || removed != (s.count("deliveries", ofB) == 0) {
				s.Fatalf("%v, with the copies %v", err, s.find("deliveries", ofB))
			}
			s.untilSucceeded(1)
			s.subscribe(s.engine(s.settings("b")), options, calls.handler(0))
			if copies := s.find("deliveries", ofB); len(copies) != 1 || document.Text(copies[0], "eventId") != ids[1] {
				s.Errorf("the second takeover has %v, want only the unfinished event", copies)
			}
		})
	}
}

func TestTakeoverWaitsForTheSlowestOldReplicaToSeeThePause(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		calls, world := s.calls(), s.platform.(*virtualPlatform).world
		for _, poll := range []time.Duration{time.Second, 7 * time.Second, 2 * time.Second} {
			s.subscribe(s.engine(engine.Options{ConsumerGroup: "a", PollInterval: poll}), engine.SubscribeOptions{}, calls.handler(0))
		}
		began := world.Now()
		s.subscribe(s.engine(s.settings("b")), engine.SubscribeOptions{Replaces: "a"}, calls.handler(0))
		if waited := world.Now() - began; waited < 14*time.Second || waited > 15*time.Second {
			s.Errorf("it waited %v, want twice 7s", waited)
		}
	})
}

func TestReplacingItsOwnSuccessorWarnsThatTheGroupStaysPaused(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		s.subscribe(s.engine(s.settings("a")), engine.SubscribeOptions{}, s.calls().handler(0))
		s.subscribe(s.engine(s.settings("b")), engine.SubscribeOptions{Replaces: "a"}, s.calls().handler(0))
		settings, log := s.settings("a"), &strings.Builder{}
		settings.Logger = slog.New(slog.NewTextHandler(log, nil))
		s.subscribe(s.engine(settings), engine.SubscribeOptions{Replaces: "b"}, s.calls().handler(0))
		if !strings.Contains(log.String(), "this group stays paused") {
			s.Errorf("got the log %q", log)
		}
	})
}
