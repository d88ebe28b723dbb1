package engine_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/engineidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/idempotency/mongoclaims"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// withMongoGuards runs a test on the driver, with a claim guard and a transactional one.
func withMongoGuards(t *testing.T, test func(s *fixture, claims, transaction guardFunc, reports *calls)) {
	run := func(s *fixture) {
		database, reports := s.platform.(*realPlatform).database, s.calls()
		report := func(err error) { reports.locked(func() { reports.all = append(reports.all, err.Error()) }) }
		guard, err := mongoclaims.Init(s.ctx, database, "billing", idempotency.Config{OnError: report})
		markers, markersErr := enginemongo.Init(s.ctx, database, enginemongo.Options{OnError: report})
		if err := errors.Join(err, markersErr, database.CreateCollection(s.ctx, "accounts")); err != nil {
			s.Fatal(err)
		}
		defer guard.Shutdown(s.ctx)
		test(s, func(h engine.Handler[string]) engine.Handler[string] { return engineidem.Handler(guard, h) },
			func(h engine.Handler[string]) engine.Handler[string] { return enginemongo.Handler(markers, h) }, reports)
	}
	t.Run("goroutines", func(t *testing.T) { runOnGoroutines(t, run) })
	t.Run("MongoDB", func(t *testing.T) { runOnMongoDB(t, run) })
}

// The first transaction conflicts, so the handler wraps and calls the mail twice.
func TestConformanceOfTheEngineInsideATransaction(t *testing.T) {
	withMongoGuards(t, func(s *fixture, claims, transaction guardFunc, reports *calls) {
		accounts, mails, runs := s.platform.(*realPlatform).database.Collection("accounts"), s.calls(), s.calls()
		s.subscribe(s.engine(s.settings("a")), engine.SubscribeOptions{}, s.calls().handler(0))
		eng := s.engine(s.settings("b"))
		s.subscribe(eng, engine.SubscribeOptions{Replaces: "a", MaxRetries: engine.NoRetries},
			transaction(runs.handlerThat(func(ctx context.Context, event engine.Event[string]) error {
				_, err := eng.Backlog(ctx)
				if err = errors.Join(err, claims(mails.handler(0))(ctx, event)); err == nil && runs.count() == 1 {
					_, err = accounts.InsertOne(s.ctx, bson.M{"_id": 1})
				}
				if err == nil {
					_, err = accounts.DeleteOne(ctx, bson.M{"_id": 1})
				}
				if err == nil && runs.count() == 1 {
					_, err = accounts.InsertOne(ctx, bson.M{"_id": 1})
				}
				return err
			})))
		s.publish(eng, "x")
		s.until("it succeeds", func() bool { return s.count("deliveries", succeededIn("b")) == 1 })
		if runs.count() != 2 || mails.count() != 1 || reports.count() > 0 {
			s.Errorf("%d runs, %d mails, and the reports %q", runs.count(), mails.count(), reports.list())
		}
	})
}

func TestTheWaitForAKeyEndsAtTheTimeoutAndSpendsNoRetry(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		guard, err := simulatedGuards["claims"](s, s.platform.(*virtualPlatform).process)
		if err != nil {
			s.Fatal(err)
		}
		options, refused, calls := s.settings("b"), store.Point("none"), s.calls()
		options.Store = refusing{s.store(), &refused}
		s.subscribe(s.engine(s.settings("a")), engine.SubscribeOptions{}, s.calls().handler(0))
		eng := s.engine(options)
		s.subscribe(eng, engine.SubscribeOptions{Replaces: "a", Timeout: 2 * time.Second, MaxRetries: engine.NoRetries},
			func(ctx context.Context, event engine.Event[string]) error {
				return guard(calls.handler(0))(context.WithoutCancel(ctx), event)
			})
		refused = protocol.SubscriptionInherit
		s.publish(eng, "x")
		s.until("it is snoozed", func() bool { return s.count("history", bson.D{{Key: "snoozes", Value: 1}}) == 1 })
		refused = "none"
		if s.until("it runs", func() bool { return calls.count() > 0 }); calls.list() != "x1" {
			s.Errorf("ran %q", calls.list())
		}
	})
}

func TestConformanceOfASecondGuard(t *testing.T) {
	withMongoGuards(t, func(s *fixture, claims, transaction guardFunc, reports *calls) {
		for group, guard := range map[string]guardFunc{"claims": claims, "transaction": transaction} {
			ran, before := s.calls(), reports.count()
			first, second := guard(ran.handler(0)), guard(ran.handler(0))
			eng := s.engine(s.settings(group))
			subscription := s.subscribe(eng, engine.SubscribeOptions{OffsetReset: engine.Latest}, func(ctx context.Context, event engine.Event[string]) error {
				if err := errors.Join(first(ctx, event), first(ctx, event)); err != nil || reports.count() > before {
					s.Errorf("%s: one step, called twice: %v, %q", group, err, reports.list())
				}
				nested := event
				nested.ConsumerGroup += "/nested"
				if err := guard(second)(ctx, nested); err == nil || !strings.Contains(err.Error(), "inside its guard") {
					s.Errorf("%s: a guard inside itself: %v", group, err)
				}
				if err := second(ctx, event); err == nil || !strings.Contains(err.Error(), "event.ConsumerGroup +=") {
					s.Errorf("%s: a second step under one key: %v", group, err)
				}
				event.ConsumerGroup += "/email"
				return second(ctx, event)
			})
			s.publish(eng, "x")
			s.until("it succeeds", func() bool { return s.count("deliveries", succeededIn(group)) == 1 })
			subscription.Unsubscribe()
			if ran.count() != 2 || reports.count() != before {
				s.Errorf("%s: %d steps ran, with the reports %q", group, ran.count(), reports.list())
			}
		}
	})
}

func TestConformanceOfARerun(t *testing.T) {
	withMongoGuards(t, func(s *fixture, _, _ guardFunc, _ *calls) {
		type bill struct{ Lines []int }
		database, runs, seen := s.platform.(*realPlatform).database, 0, s.calls()
		guard, err := enginemongo.Init(s.ctx, database, enginemongo.Options{})
		if err != nil {
			s.Fatal(err)
		}
		discount := enginemongo.Handler(guard, func(_ context.Context, event engine.Event[*bill]) error {
			event.Data.Lines[0] -= 100
			event.Headers["route"] += ">billing"
			if runs++; runs < 3 {
				return mongo.CommandError{Labels: []string{"TransientTransactionError"}}
			}
			event.Data.Lines = append(event.Data.Lines, runs)
			return nil
		})
		eng, bills := s.engine(s.settings("a")), engine.NewTopic[*bill]("bills")
		_, err = bills.Subscribe(s.ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, event engine.Event[*bill]) error {
			event.Data.Lines[0] *= 2
			err := discount(ctx, event)
			seen.locked(func() { seen.all = append(seen.all, fmt.Sprint(event.Data.Lines, event.Headers)) })
			return err
		})
		_, publishErr := bills.Publish(s.ctx, eng, &bill{[]int{500}}, engine.PublishOptions{Headers: map[string]string{"route": "shop"}})
		if err != nil || publishErr != nil {
			s.Fatal(err, publishErr)
		}
		if s.until("it runs", func() bool { return seen.count() > 0 }); seen.list() != "[900 3] map[route:shop>billing]" {
			s.Errorf("the router sees %s", seen.list())
		}
	})
}

func TestConformanceOfTwoGuardsOfOneService(t *testing.T) {
	withMongoGuards(t, func(s *fixture, claims, _ guardFunc, _ *calls) {
		other, err := mongoclaims.Init(s.ctx, s.platform.(*realPlatform).database, "billing", idempotency.Config{})
		if err != nil {
			s.Fatal(err)
		}
		defer other.Shutdown(s.ctx)
		charge, mail := claims(s.calls().handler(0)), engineidem.Handler(other, s.calls().handler(0))
		eng, attempts := s.engine(s.settings("a")), s.calls()
		s.subscribe(eng, engine.SubscribeOptions{}, attempts.handlerThat(func(ctx context.Context, event engine.Event[string]) error {
			nestedErr := claims(mail)(ctx, event)
			secondErr := errors.Join(charge(ctx, event), mail(ctx, event))
			for _, err := range []error{nestedErr, secondErr} {
				if !strings.Contains(fmt.Sprint(err), "event.ConsumerGroup +=") {
					s.Errorf("attempt %d: got %v", event.Attempt, err)
				}
			}
			return nil
		}))
		s.publish(eng, "x")
		s.until("it succeeds", func() bool { return s.count("deliveries", succeededIn("a")) == 1 })
	})
}
