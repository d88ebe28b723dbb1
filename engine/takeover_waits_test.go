package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

var withDueDates = bson.D{{Key: "dueDates", Value: bson.D{{Key: "$exists", Value: true}}}}

// leaveRecentInGroupA stops group a before its cursor has passed these events: "first" and "last"
// are due soon, and "waiting" between them gets the result.
func (s *fixture) leaveRecentInGroupA(result error) {
	old, calls := s.engine(s.settings("a")), s.calls()
	s.subscribe(old, engine.SubscribeOptions{Unordered: true}, calls.handlerThat(func(_ context.Context, event engine.Event[string]) error {
		if event.Data == "waiting" {
			return result
		}
		return engine.Snooze(100 * time.Millisecond)
	}))
	s.publish(old, "first", "waiting", "last")
	s.until("all have run", func() bool { return calls.count() > 3 })
	if err := old.Close(s.ctx); err != nil {
		s.Fatal(err)
	}
}

func TestTakeoverKeepsAWaitThatTheCursorHasNotPassed(t *testing.T) {
	for _, result := range []error{engine.Snooze(time.Minute), engine.RetryAfter(errors.New("busy"), time.Minute)} {
		for _, c := range []struct {
			unordered     bool
			during, after string
		}{{false, "first1", "first1 waiting1 last1"}, {true, "first1 last1", "first1 last1 waiting1"}} {
			runInVirtualTime(t, sim.Config{}, func(s *fixture) {
				s.leaveRecentInGroupA(result)
				calls := s.calls()
				s.subscribe(s.engine(s.settings("b")), engine.SubscribeOptions{Unordered: c.unordered, Replaces: "a"}, calls.handler(0))
				if s.count("subscriptions", withDueDates) != 1 {
					s.Fatal("the cursor had passed the event")
				}
				if _ = s.pause(s.ctx, 50*time.Second); calls.list() != c.during {
					s.Errorf("%v: ran %q during the wait, want %q", result, calls.list(), c.during)
				}
				if _ = s.pause(s.ctx, 15*time.Second); calls.list() != c.after {
					s.Errorf("%v: ran %q, want %q", result, calls.list(), c.after)
				}
				if s.count("subscriptions", withDueDates) > 0 {
					s.Errorf("%v: the due dates outlast their use", result)
				}
			})
		}
	}
}

func TestAWaitSurvivesTwoTakeovers(t *testing.T) {
	for _, discovers := range []bool{false, true} { // the middle group
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			s.leaveRecentInGroupA(engine.Snooze(time.Minute))
			middle, calls := s.settings("b"), s.calls()
			if !discovers {
				middle = s.failingAt("b", protocol.DeliveryCreate)
			}
			s.subscribe(s.engine(middle), replacingA, calls.handler(0))
			_ = s.pause(s.ctx, time.Second)
			s.subscribe(s.engine(s.settings("c")), engine.SubscribeOptions{Unordered: true, Replaces: "b"}, calls.handler(0))
			if _ = s.pause(s.ctx, 45*time.Second); calls.list() != "first1 last1" {
				s.Errorf("discovers=%v: ran %q during the snooze", discovers, calls.list())
			}
			if _ = s.pause(s.ctx, 20*time.Second); calls.list() != "first1 last1 waiting1" {
				s.Errorf("discovers=%v: ran %q, want each event once", discovers, calls.list())
			}
		})
	}
}

func TestTakeoverListsNoUnfinishedEventAsSkipped(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		s.leaveRecentInGroupA(engine.Snooze(time.Minute))
		s.subscribe(s.engine(s.settings("b")), replacingA, s.calls().handler(0))
		stored := s.find("subscriptions", bson.D{{Key: "consumerGroup", Value: "b"}})[0]
		if document.Has(stored, "skipped") || document.Has(stored, "cursorSequence") {
			s.Errorf("got %v, want all events left to discovery", stored)
		}
	})
}

func TestTakeoverKeepsASnoozeThatFollowedARollback(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		s.leaveInGroupA(engine.Message[string]{Data: "snoozed"})
		calls := s.calls()
		if _, err := jobs.Subscribe(s.ctx, s.engine(s.failingAt("b", protocol.SubscriptionCreate)), replacingA, calls.handler(0)); err == nil {
			s.Fatal("the takeover was not interrupted")
		}
		if _, err := s.operator().Resume(s.ctx, operate.Scope{Group: "a", Topic: jobs.Name()}, oncall); err != nil {
			s.Fatal(err)
		}
		s.subscribe(s.engine(s.settings("a")), engine.SubscribeOptions{Unordered: true},
			func(context.Context, engine.Event[string]) error { return engine.Snooze(time.Minute) })
		_ = s.pause(s.ctx, time.Second)
		s.subscribe(s.engine(s.settings("b")), replacingA, calls.handler(0))
		if _ = s.pause(s.ctx, 50*time.Second); calls.count() > 0 {
			s.Errorf("ran %q during its snooze", calls.list())
		}
		if _ = s.pause(s.ctx, 15*time.Second); calls.list() != "snoozed1" {
			s.Errorf("ran %q, want the event once", calls.list())
		}
	})
}
