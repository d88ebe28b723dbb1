package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
)

// Two groups share a key, so one waits a minute for the other's claim, as after a crash.
func TestTimeoutBoundsTheHandlerAndNotItsGuardsWait(t *testing.T) {
	withEachSimulatedGuard(t, func(s *fixture, guard guardFunc) {
		shared := func(h engine.Handler[string]) engine.Handler[string] {
			return func(ctx context.Context, event engine.Event[string]) error {
				event.ConsumerGroup = "shared"
				return guard(h)(ctx, event)
			}
		}
		holder, waiter := s.engine(engine.Options{ConsumerGroup: "holder"}), s.engine(engine.Options{ConsumerGroup: "waiter"})
		held, ran, options := s.calls(), time.Duration(0), engine.SubscribeOptions{MaxRetries: engine.NoRetries, OffsetReset: engine.Earliest}
		s.subscribe(holder, options, shared(held.handlerThat(func(ctx context.Context, _ engine.Event[string]) error {
			return errors.Join(s.pause(ctx, time.Minute), errors.New("declined"))
		})))
		s.publish(holder, "a")
		s.until("the claim is held", func() bool { return held.count() == 1 })
		options.Timeout = 10 * time.Second
		s.subscribe(waiter, options, shared(func(ctx context.Context, _ engine.Event[string]) error {
			world := s.platform.(*virtualPlatform).world
			began, err := world.Now(), s.pause(ctx, time.Hour)
			ran = world.Now() - began
			return err
		}))
		_ = s.pause(s.ctx, 2*time.Minute)
		timedOut := s.count("history", bson.D{{Key: "error.code", Value: engine.CodeHandlerTimeout}})
		if (ran-options.Timeout).Abs() > 10*time.Millisecond || timedOut != 1 {
			s.Errorf("the handler ran for %v, and %d attempts timed out; want %v and 1", ran, timedOut, options.Timeout)
		}
	})
}

func TestSnoozeAfterATimeoutSpendsNoRetry(t *testing.T) {
	conform(t, "snooze", func(s *fixture) {
		eng, calls := s.engine(s.settings("billing")), s.calls()
		s.subscribe(eng, engine.SubscribeOptions{MaxRetries: engine.NoRetries, Timeout: 20 * time.Millisecond},
			calls.handlerThat(func(ctx context.Context, _ engine.Event[string]) error {
				if calls.count() > 1 {
					return nil
				}
				_ = s.pause(ctx, time.Hour)
				return engine.Snooze(time.Millisecond)
			}))
		s.publish(eng, "a")
		if s.untilSucceeded(1); calls.list() != "a1 a1" {
			s.Errorf("ran %q", calls.list())
		}
	})
}
