package engine_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

func dateOf(stored bson.D, field string) time.Time {
	at, _ := document.Get(stored, field).(bson.DateTime)
	return at.Time()
}

func (s *fixture) untilSucceeded(deliveries int) {
	s.Helper()
	s.until("the deliveries succeed", func() bool { return s.count("deliveries", withStatus("success")) == deliveries })
}

func TestDelayedEventWaitsAndBlocksOnlyAnOrderedTopic(t *testing.T) {
	for unordered, want := range map[bool]string{false: "later1 now1", true: "now1 later1"} {
		conform(t, fmt.Sprint("unordered=", unordered), func(s *fixture) {
			options, calls, delay := s.settings("billing"), s.calls(), 100*time.Millisecond*s.scale()
			options.EventRetention = time.Hour
			eng := s.engine(options)
			s.subscribe(eng, engine.SubscribeOptions{Unordered: unordered}, calls.handler(0))
			id, err := jobs.Publish(s.ctx, eng, "later", engine.PublishOptions{Delay: delay})
			if err != nil {
				s.Fatal(err)
			}
			s.publish(eng, "now")
			s.untilSucceeded(2)
			event, attempt := s.find("events", bson.D{{Key: "_id", Value: id}})[0], s.find("history", forEvent(id))[0]
			if waited := dateOf(attempt, "startedAt").Sub(dateOf(event, "delayedAt")); waited < delay || calls.list() != want {
				s.Errorf("ran %q, the delayed one after %v; want %q after %v", calls.list(), waited, want, delay)
			}
		})
	}
}

func TestSnoozeSpendsNoRetry(t *testing.T) {
	for _, unordered := range []bool{false, true} {
		conform(t, fmt.Sprint("unordered=", unordered), func(s *fixture) {
			eng, calls := s.engine(s.settings("billing")), s.calls()
			s.subscribe(eng, engine.SubscribeOptions{Unordered: unordered, MaxRetries: engine.NoRetries},
				calls.handlerThat(func(context.Context, engine.Event[string]) error {
					if calls.count() <= 3 {
						return fmt.Errorf("not ready: %w", engine.Snooze(30*time.Millisecond))
					}
					return nil
				}))
			s.publish(eng, "a")
			s.untilSucceeded(1)
			history := s.find("history", nil)
			waited := dateOf(history[0], "startedAt").Sub(dateOf(history[0], "createdAt"))
			if calls.list() != "a1 a1 a1 a1" || len(history) != 1 || document.Get(history[0], "snoozes") != int64(3) || waited < 90*time.Millisecond {
				s.Errorf("ran %q within %v: %v", calls.list(), waited, history)
			}
		})
	}
}

func TestAWaitingEventHasNoTTLAndItsRetentionFollowsItsDelay(t *testing.T) {
	const wait = time.Hour
	conform(t, "kept", func(s *fixture) {
		options := s.settings("billing")
		options.EventRetention = 10 * time.Minute
		eng := s.engine(options)
		s.subscribe(eng, engine.SubscribeOptions{Unordered: true}, func(_ context.Context, event engine.Event[string]) error {
			return map[string]error{
				"snooze": engine.Snooze(wait), "retry": engine.RetryAfter(errors.New("busy"), wait),
			}[event.Data]
		})
		s.publish(eng, "snooze", "retry", "done")
		if _, err := jobs.PublishAll(s.ctx, eng, []engine.Message[string]{{Data: "delay", Delay: wait}}); err != nil {
			s.Fatal(err)
		}
		waiting := append(withStatus("pending"), bson.E{Key: "$expr", Value: bson.D{{Key: "$gt", Value: bson.A{
			"$nextAttemptAt", bson.D{{Key: "$add", Value: bson.A{"$$NOW", (wait / 2).Milliseconds()}}},
		}}}})
		s.until("three attempts wait", func() bool { return s.count("history", waiting) == 3 })
		for _, event := range s.find("events", nil) {
			want := options.EventRetention
			if document.Get(event, "data") == "delay" {
				want += wait
			}
			kept := dateOf(event, "keptUntil").Sub(dateOf(event, "createdAt"))
			if (kept-want).Abs() > time.Minute || document.Has(event, "expiresAt") {
				s.Errorf("want no TTL, and %v of retention: %v", want, event)
			}
		}
	})
}

func TestHandlerThatCloseCancelsRunsAgainForFree(t *testing.T) {
	for _, unordered := range []bool{false, true} {
		conform(t, fmt.Sprint("unordered=", unordered), func(s *fixture) {
			settings, calls := s.settings("billing"), s.calls()
			settings.LockTimeout = time.Hour // nothing may wait for a lease
			old, options := s.engine(settings), engine.SubscribeOptions{Unordered: unordered, MaxRetries: engine.NoRetries}
			s.subscribe(old, options, calls.handler(time.Hour))
			s.publish(old, "a")
			s.until("the handler starts", func() bool { return calls.count() == 1 })
			done, cancel := context.WithCancel(s.ctx)
			if cancel(); !errors.Is(old.Close(done), context.Canceled) {
				s.Error("Close did not return its context's error")
			}
			s.subscribe(s.engine(settings), options, calls.handler(0))
			if s.untilSucceeded(1); calls.list() != "a1 a1" {
				s.Errorf("ran %q", calls.list())
			}
		})
	}
}

func TestInvalidDelaysAndTimeoutsAreRefused(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			t.Fatal(err)
		}
		_, err = orders.Publish(ctx, eng, 1, engine.PublishOptions{Delay: 101 * 365 * 24 * time.Hour})
		wantConfigurationError(t, err, "Delay")
		_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Timeout: -2}, handle)
		wantConfigurationError(t, err, "SubscribeOptions.Timeout")
	})
}

func TestConformanceOfASkipStraightAfterPublish(t *testing.T) {
	t.Parallel()
	conformSlow(t, "it waits for discovery", func(s *fixture) {
		settings, operator := s.settings("billing"), s.operator()
		settings.PollInterval = max(1, s.scale()/16) * time.Second // a skip waits for two of them
		subscription, publisher := s.subscribe(s.engine(settings), engine.SubscribeOptions{}, s.calls().handler(0)), s.engine(s.settings("shop"))
		cancel := func() (operate.Result, error) {
			id, err := jobs.Publish(s.ctx, publisher, "a", engine.PublishOptions{Delay: time.Hour})
			if err != nil {
				s.Fatal(err)
			}
			return operator.Skip(s.ctx, operate.Ref{EventID: id}, oncall)
		}
		for range 3 {
			if result, err := cancel(); err != nil || result.Changed != 1 {
				s.Errorf("got %+v, %v", result, err)
			}
		}
		subscription.Unsubscribe()
		if _, err := cancel(); !errors.Is(err, operate.ErrNotFound) {
			s.Errorf("without a replica: got %v", err)
		}
	})
}
