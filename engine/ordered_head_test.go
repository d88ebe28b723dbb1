package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/engineidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/sim"
)

func TestAnOrderedTopicPassesAFailingHeadOnlyIfItIsToldTo(t *testing.T) {
	declined := errors.New("declined")
	fail := func(context.Context, *fixture) error { return declined }
	for name, c := range map[string]struct {
		options engine.SubscribeOptions
		charge  func(context.Context, *fixture) error // nil if the event cannot be decoded
		goesOn  bool
	}{
		"an error":     {charge: fail},
		"no decoding":  {},
		"a timeout":    {charge: func(ctx context.Context, s *fixture) error { return s.pause(ctx, time.Hour) }},
		"Permanent":    {charge: func(context.Context, *fixture) error { return engine.Permanent(declined) }, goesOn: true},
		"at most once": {engine.SubscribeOptions{Delivery: engine.AtMostOnce}, fail, true},
		"MaxRetries":   {engine.SubscribeOptions{MaxRetries: 25}, fail, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulateFor(t, 48*time.Hour, func(s *fixture) {
				eng, shipped := s.engine(unhurried("billing")), false
				s.subscribe(eng, c.options, func(ctx context.Context, event engine.Event[string]) error {
					if event.Data == "charge" {
						return c.charge(ctx, s)
					}
					shipped = true
					return nil
				})
				var charge any = "charge"
				if c.charge == nil {
					charge = 1999
				}
				id, err := engine.NewTopic[any](jobs.Name()).Publish(s.ctx, eng, charge)
				if err != nil {
					s.Fatal(err)
				}
				s.publish(eng, "ship")
				s.wait(30 * time.Hour)
				s.want("shipped", shipped, c.goesOn)
				for try := 0; try < 5 && !shipped; try++ { // a running attempt cannot be skipped
					_, _ = s.operator().Skip(s.ctx, operate.Ref{Group: "billing", EventID: id}, oncall)
					s.wait(20 * time.Minute)
				}
				s.want("shipped after a skip", shipped, true)
			})
		})
	}
}

func TestEndlessRepetitionsDoNotSpin(t *testing.T) {
	declined := errors.New("declined")
	for name, result := range map[string]error{"NoDelay": declined, "RetryAfter": engine.RetryAfter(declined, 0), "Snooze": engine.Snooze(0)} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng, seen := s.engine(quietly("billing")), s.calls()
			s.subscribe(eng, engine.SubscribeOptions{RetryDelay: engine.NoDelay},
				seen.handlerThat(func(context.Context, engine.Event[string]) error { return result }))
			s.publish(eng, "charge")
			s.wait(30 * time.Second)
			if n := seen.count(); n <= 26 || n > 26+30 {
				s.Errorf("%s: %d calls in 30 s, want 26 at once and then at most one a second", name, n)
			}
		})
	}
}

// wantHeld checks that the head of the ordered topic waits for an operator.
func (s *fixture) wantHeld(eng *engine.Engine, id, failure string) {
	s.Helper()
	blocked, ok := errors.AsType[*engine.BlockedError](eng.Health(s.ctx))
	if !ok || blocked.EventID != id || !blocked.RetryAt.IsZero() {
		s.Fatalf("Health returns %v, want that %s waits for an operator", eng.Health(s.ctx), id)
	}
	s.wantText("Health", blocked, "retried or skipped", failure)
	s.want("the cause in status", s.statusOf("billing").Cause, operate.HeldHead)
}

func TestAnOrderedHeadWaitsForAnOperatorAfterThreeDefaultTimeouts(t *testing.T) {
	simulateFor(t, 48*time.Hour, func(s *fixture) {
		eng, seen, work := s.engine(unhurried("billing")), s.calls(), 40*time.Minute
		s.subscribe(eng, unset, seen.handlerThat(func(ctx context.Context, _ engine.Event[string]) error { return s.pause(ctx, work) }))
		head := operate.Ref{EventID: s.publish(eng, "letter", "next")[0]}
		s.wait(30 * time.Hour)
		s.want("calls", seen.list(), "letter1 letter2 letter3")
		s.wantHeld(eng, head.EventID, "timed out")
		s.done(s.operator().Retry(s.ctx, head, onCall))
		s.wait(5 * time.Hour)
		s.want("calls after a retry that times out", seen.list(), "letter1 letter2 letter3 letter4")
		work = time.Second
		s.done(s.operator().Retry(s.ctx, head, onCall))
		s.wait(time.Hour)
		s.want("successes", s.count("deliveries", withStatus("success")), 2)
		s.wantHealthy(eng, "afterwards")
	})
}

func TestAnOrderedHeadThatCannotBeDecodedWaitsToBeSkipped(t *testing.T) {
	simulateFor(t, 5*time.Hour, func(s *fixture) {
		eng, seen := s.join(unhurried("billing"), unset)
		id, err := engine.NewTopic[bool](jobs.Name()).Publish(s.ctx, eng, true)
		s.want("Publish", err, nil)
		s.publish(eng, "next")
		s.wait(3 * time.Hour)
		s.want("calls", seen.list(), "")
		s.wantHeld(eng, id, "does not fit")
		s.done(s.operator().Skip(s.ctx, operate.Ref{EventID: id}, onCall))
		s.wait(20 * time.Minute)
		s.want("calls after the skip", seen.list(), "next1")
	})
}

func TestARetryOfAllFailuresLeavesAHeadInItsBackoff(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng := s.engine(quietly("billing"))
		s.subscribe(eng, engine.SubscribeOptions{RetryDelay: time.Hour}, s.failsFirstEvent(0))
		s.publish(eng, "a1")
		s.wait(time.Minute)
		result, err := s.operator().RetryAll(s.ctx, operate.Filter{}, onCall)
		if err != nil || result.Changed != 0 || result.Selection != 0 {
			s.Errorf("got %+v, %v", result, err)
		}
	})
}

func TestAGuardThatRefusesAnOrderedHeadDoesNotLetTheTopicPass(t *testing.T) {
	const day = 24 * time.Hour
	simulateFor(t, 32*day, func(s *fixture) {
		guard, err := idempotency.New(idempotency.Config{Store: &idemtest.Memory{}, Host: s.platform.(*virtualPlatform).process.Host()})
		s.want("the guard's error", err, nil)
		isDown, seen := true, s.calls()
		handler := engineidem.Handler(guard, func(ctx context.Context, event engine.Event[string]) error {
			if isDown {
				return errors.New("503 from the bank")
			}
			return seen.handler(0)(ctx, event)
		})
		eng := s.engine(quietly("billing"))
		s.subscribe(eng, engine.SubscribeOptions{RetryDelay: time.Hour}, handler)
		id := s.publish(eng, "charge", "ship")[0]
		s.wait(time.Minute)
		s.want("Close", eng.Close(s.ctx), nil)
		s.wait(31 * day)
		isDown, eng = false, s.engine(quietly("billing"))
		s.subscribe(eng, engine.SubscribeOptions{RetryDelay: time.Hour}, handler)
		s.wait(10 * time.Minute)
		s.wantHeld(eng, id, idempotency.ErrTooOld.Error())
		s.done(s.operator().Retry(s.ctx, operate.Ref{EventID: id}, onCall))
		s.wait(time.Minute)
		s.want("calls", seen.list(), "charge3 ship1")
	})
}

func TestARolledBackLimitOfRetriesLetsNoOrderedTopicPass(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		newer, _ := s.join(quietly("billing"), engine.SubscribeOptions{Version: 1, MaxRetries: 1})
		s.want("Close", newer.Close(s.ctx), nil)
		eng := s.engine(quietly("billing"))
		s.subscribe(eng, unset, s.failsFirstEvent(0))
		s.publish(eng, "a1", "a2")
		s.wait(10 * time.Minute)
		s.want("pending deliveries", s.count("deliveries", withStatus("pending")), 2)
	})
}

func TestAHeadThatHasFailedForLongIsCalledHeldAtOnce(t *testing.T) {
	simulateFor(t, 3*time.Hour, func(s *fixture) {
		eng := s.engine(quietly("billing"))
		s.subscribe(eng, unset, func(ctx context.Context, _ engine.Event[string]) error { return s.pause(ctx, time.Hour) })
		s.publish(eng, "charge")
		s.wait(90*time.Minute + 20*time.Second) // just after the third timeout
		s.want("the cause in status", s.statusOf("billing").Cause, operate.HeldHead)
	})
}
