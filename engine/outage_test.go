package engine_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// failFor is a handler that fails, and asks for the wait that the event's data names.
func failFor(_ context.Context, event engine.Event[string]) error {
	wait, _ := time.ParseDuration(event.Data)
	return engine.RetryAfter(errors.New("503"), wait)
}

func (s *fixture) publishAll(eng *engine.Engine, messages ...engine.Message[string]) []string {
	ids, err := jobs.PublishAll(s.ctx, eng, messages)
	if err != nil {
		s.Fatal(err)
	}
	return ids
}

func (s *fixture) awaitRetries(n int) {
	s.until("all have failed", func() bool { return s.count("history", bson.D{{Key: "attempt", Value: int64(2)}}) == n })
}

func (s *fixture) wantAge(eng *engine.Engine, waiting int, atLeast time.Duration) {
	s.Helper()
	backlog, err := eng.Backlog(s.ctx)
	status := s.statusOf(eng.Options().ConsumerGroup)
	if err != nil || backlog[0].Waiting != waiting || backlog[0].Age < atLeast || status.OldestAge < int64(atLeast.Seconds()) {
		s.Errorf("got %+v, %v and %+v; want %d waiting for %v", backlog, err, status, waiting, atLeast)
	}
}

func TestTheOldestEventGivesTheAgeEvenIfItIsDueLast(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Second} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng := s.engine(s.settings("a"))
			s.subscribe(eng, engine.SubscribeOptions{Unordered: true}, failFor)
			s.publishAll(eng, inAnHour, engine.Message[string]{Data: "1h", Delay: delay, Key: "oldest"})
			_ = s.pause(s.ctx, 10*time.Second+delay)
			s.publishAll(eng, slices.Repeat([]engine.Message[string]{{Data: "10m"}}, 210)...)
			s.awaitRetries(211)
			s.wantAge(eng, 211, 10*time.Second)
		})
	}
}

func TestConformanceOfAnInheritedRetry(t *testing.T) {
	t.Parallel()
	for name, copied := range map[string]bool{"copied": true, "discovered": false} {
		conformSlow(t, name, func(s *fixture) {
			old, successor := s.engine(s.settings("a")), s.engine(s.settings("b"))
			s.subscribe(old, engine.SubscribeOptions{Unordered: true}, failFor)
			ids := s.publish(old, "1h")
			if s.awaitRetries(1); copied {
				s.passCursor(ids)
			}
			s.subscribe(successor, replacingA, failFor)
			s.until("it shows as a retry", func() bool { return s.statusOf("b").Retrying == 1 })
			_ = s.pause(s.ctx, time.Second)
			s.wantAge(successor, 1, time.Second)
			for group, replacedBy := range map[string]string{"a": "b", "b": ""} {
				d, err := s.operator().Show(s.ctx, operate.Ref{Group: group, EventID: ids[0]})
				if err != nil || d.State != operate.Retrying || d.Error == nil || d.Error.Message != "503" || d.ReplacedBy != replacedBy {
					s.Errorf("group %s: got %+v, %v", group, d, err)
				}
			}
		})
	}
}

func TestConformanceOfADelayedHead(t *testing.T) {
	t.Parallel()
	conform(t, "it blocks the events behind it", func(s *fixture) {
		eng := s.engine(s.settings("a"))
		s.subscribe(eng, engine.SubscribeOptions{}, s.calls().handler(0))
		for behind, message := range []engine.Message[string]{inAnHour, {}} {
			s.publishAll(eng, message)
			s.until("it has an attempt", func() bool { return s.count("history", bson.D{}) == behind+1 })
			if status := s.statusOf("a"); status.Blocked() != (behind > 0) {
				s.Errorf("with %d behind the head: got %+v", behind, status)
			}
		}
	})
}

func TestARestartDuringATakeoverDelaysNoEvent(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		const events = 120
		s.leaveInGroupA(slices.Repeat([]engine.Message[string]{inAnHour}, events)...)
		settings, created := s.failingAt("b"), 0
		settings.ReconcileBatch, settings.PollInterval = 1, 3*time.Second
		settings.Store = intercepted{s.store(), []store.Point{protocol.AttemptCreate}, func() error {
			if created++; created > 60 {
				return errors.New("unavailable")
			}
			return nil
		}}
		first, ran := s.engine(settings), s.calls()
		s.subscribe(first, replacingA, ran.handler(0))
		s.until("half have attempts", func() bool { return created > 60 })
		if err := first.Close(s.ctx); err != nil {
			s.Fatal(err)
		}
		settings.Store = s.store()
		s.subscribe(s.engine(settings), replacingA, ran.handler(0))
		_ = s.pause(s.ctx, settings.PollInterval)
		if n := s.count("history", bson.D{{Key: "consumerGroup", Value: "b"}}); n != events {
			s.Errorf("a poll after the restart, %d of %d events have an attempt", n, events)
		}
	})
}
