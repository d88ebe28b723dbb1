package engine_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/opsformat"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// intercepted is a store whose commands of some steps first pass a function, which can fail them.
type intercepted struct {
	store.Store
	steps  []store.Point
	before func() error
}

func (i intercepted) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	if slices.Contains(i.steps, command.Point) {
		if err := i.before(); err != nil {
			return store.Reply{}, err
		}
	}
	return i.Store.Run(ctx, command)
}

// failingAt returns settings with which a group never gets past the steps.
func (s *fixture) failingAt(group string, steps ...store.Point) engine.Options {
	settings := s.settings(group)
	settings.Store = intercepted{s.store(), steps, func() error { return errors.New("unavailable") }}
	settings.OnError = func(error) {}
	return settings
}

// leaveInGroupA stops group a, once its cursor has passed events that it has yet to handle.
func (s *fixture) leaveInGroupA(messages ...engine.Message[string]) {
	old := s.engine(s.settings("a"))
	s.subscribe(old, engine.SubscribeOptions{Unordered: true}, func(context.Context, engine.Event[string]) error {
		return engine.Snooze(100 * time.Millisecond)
	})
	ids, err := jobs.PublishAll(s.ctx, old, messages)
	if err != nil {
		s.Fatal(err)
	}
	s.passCursor(ids)
	if err := old.Close(s.ctx); err != nil {
		s.Fatal(err)
	}
}

// passCursor waits for the only group's cursor to pass the events. In real time their stamps may
// fall into different seconds. An idle engine then moves it past the first second only, and leaves
// the rest to the move for its next event, which this makes in its place.
func (s *fixture) passCursor(ids []string) {
	s.Helper()
	last, reached := ids[len(ids)-1], bson.A{}
	for _, id := range ids {
		reached = append(reached, id)
	}
	s.until("the cursor passes them", func() bool {
		return s.count("deliveries", forEvent(last)) == 1 &&
			s.count("subscriptions", bson.D{{Key: "cursorSequenceEventId", Value: bson.D{{Key: "$in", Value: reached}}}}) == 1
	})
	stamp := document.Get(s.find("events", bson.D{{Key: "_id", Value: last}})[0], "sequence")
	s.update("subscriptions", bson.D{}, bson.D{{Key: "$set", Value: bson.D{
		{Key: "cursorSequence", Value: stamp}, {Key: "cursorSequenceEventId", Value: last},
	}}})
}

func (s *fixture) statusOf(group string) operate.TopicStatus {
	status, err := s.operator().Overview(s.ctx, operate.Scope{Group: group})
	if err != nil {
		s.Fatal(err)
	}
	return status[0]
}

var (
	replacingA = engine.SubscribeOptions{Unordered: true, Replaces: "a"}
	inAnHour   = engine.Message[string]{Delay: time.Hour}
)

func TestConformanceOfTheCountsBeforeInheritedEventsHaveAttempts(t *testing.T) {
	t.Parallel()
	for name, due := range map[string]int{"all are delayed": 0, "one is due": 1} {
		conformSlow(t, name, func(s *fixture) {
			s.leaveInGroupA(append([]engine.Message[string]{inAnHour, inAnHour, inAnHour}, make([]engine.Message[string], due)...)...)
			successor := s.engine(s.failingAt("b", protocol.AttemptCreate))
			s.subscribe(successor, replacingA, s.calls().handler(0))
			_ = s.pause(s.ctx, 1500*time.Millisecond)
			backlog, err := successor.Backlog(s.ctx)
			if err != nil {
				s.Fatal(err)
			}
			status := s.statusOf("b")
			if backlog[0].Waiting != due || (backlog[0].Age > 0) != (due > 0) || status.Queued != 3+due || (status.OldestAge > 0) != (due > 0) {
				s.Errorf("got %+v and %+v; want %d queued, of which %d are due and have an age", backlog, status, 3+due, due)
			}
		})
	}
}

func TestConformanceOfTheStatusWithUnfinishedEventsBeforeFinishedOnes(t *testing.T) {
	t.Parallel()
	conformSlow(t, "they are undiscovered", func(s *fixture) {
		old := s.engine(s.settings("a"))
		s.subscribe(old, engine.SubscribeOptions{Unordered: true}, s.calls().handler(0))
		if _, err := jobs.PublishAll(s.ctx, old, []engine.Message[string]{inAnHour, inAnHour, {}}); err != nil {
			s.Fatal(err)
		}
		s.untilSucceeded(1)
		if err := old.Close(s.ctx); err != nil {
			s.Fatal(err)
		}
		s.subscribe(s.engine(s.failingAt("b", protocol.DeliveryCreate)), replacingA, s.calls().handler(0))
		if status := s.statusOf("b"); status.Undiscovered+status.Queued != 2 {
			s.Errorf("got %+v, want two unfinished events", status)
		}
	})
}

func TestInheritedEventsGetTheirAttemptsInBatches(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		const inherited = 100
		s.leaveInGroupA(slices.Repeat([]engine.Message[string]{inAnHour}, inherited)...)
		var commands atomic.Int64
		settings := s.settings("b")
		settings.Store = intercepted{s.store(), []store.Point{protocol.AttemptCreate}, func() error { commands.Add(1); return nil }}
		s.subscribe(s.engine(settings), replacingA, s.calls().handler(0))
		s.until("all have attempts", func() bool { return s.count("history", nil) == 2*inherited })
		if commands.Load() > 4 {
			s.Errorf("%d commands, want one for each page of 25", commands.Load())
		}
	})
}

func TestConformanceOfWhatOperatorsAreToldOfAnUnfinishedTakeover(t *testing.T) {
	t.Parallel()
	for step, copied := range map[store.Point]int{protocol.SubscriptionInherit: 0, protocol.SubscriptionCreate: 1} {
		conformSlow(t, "stopped before "+string(step), func(s *fixture) {
			s.leaveInGroupA(inAnHour, inAnHour)
			if _, err := jobs.Subscribe(s.ctx, s.engine(s.failingAt("b", step)), replacingA, s.calls().handler(0)); err == nil {
				s.Fatal("the takeover was not interrupted")
			}
			warns := func(times int, text string) {
				s.Helper()
				if got := s.statusOf("a").Warnings; len(got) != times || strings.Count(strings.Join(got, ""), text) != times {
					s.Errorf("got the warnings %q, want %d with %q", got, times, text)
				}
			}
			operator, scope := s.operator(), func(group string) operate.Scope { return operate.Scope{Group: group, Topic: jobs.Name()} }
			warns(copied, `(2) copied to group "b", whose takeover has not finished`)
			if _, err := operator.Remove(s.ctx, scope("b"), oncall); !errors.Is(err, operate.ErrRefused) {
				s.Errorf("removing it before the rollback: %v", err)
			}
			resumed, err := operator.Resume(s.ctx, scope("a"), oncall)
			if err != nil || !strings.Contains(strings.Join(resumed.Warnings, ""), "nothing repeats") {
				s.Errorf("resuming: got %+v, %v", resumed, err)
			}
			warns(copied, "was rolled back: remove that group")
			if removed, err := operator.Remove(s.ctx, scope("b"), oncall); err != nil || removed.Changed != copied || removed.Unchanged != 1-copied ||
				strings.Contains(opsformat.Outcome("remove", removed, false), "subscription") {
				s.Errorf("removing it: got %+v, %v", removed, err)
			}
			warns(0, "copied")
			if _, err := operator.Remove(s.ctx, scope("misspelt"), oncall); !errors.Is(err, operate.ErrNotFound) {
				s.Errorf("removing a misspelt group: %v", err)
			}
		})
	}
}

func TestTakeoverKeepsAnOperatorsEndOfADelay(t *testing.T) {
	for _, c := range []struct{ passed, unordered bool }{{false, true}, {false, false}, {true, true}, {true, false}} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			old, calls := s.engine(s.settings("a")), s.calls()
			s.subscribe(old, engine.SubscribeOptions{Unordered: true}, calls.handler(0))
			ids, err := jobs.PublishAll(s.ctx, old, []engine.Message[string]{{Data: "retried", Delay: time.Hour}, inAnHour})
			if err != nil {
				s.Fatal(err)
			}
			s.until("both wait", func() bool {
				return s.count("history", nil) == 2 &&
					(!c.passed || s.count("subscriptions", bson.D{{Key: "cursorSequenceEventId", Value: ids[1]}}) == 1)
			})
			if err := old.Close(s.ctx); err != nil {
				s.Fatal(err)
			}
			if _, err := s.operator().Retry(s.ctx, operate.Ref{Group: "a", EventID: ids[0]}, oncall); err != nil {
				s.Fatal(err)
			}
			s.subscribe(s.engine(s.settings("b")), engine.SubscribeOptions{Unordered: c.unordered, Replaces: "a"}, calls.handler(0))
			if _ = s.pause(s.ctx, 10*time.Second); calls.list() != "retried1" {
				s.Errorf("%+v: ran %q, want only the retried event", c, calls.list())
			}
			if warnings := s.statusOf("b").Warnings; len(warnings) > 0 {
				s.Errorf("%+v: got the warnings %q", c, warnings)
			}
		})
	}
}

func TestConformanceOfTheWarningsOfARetryInAReplacedGroup(t *testing.T) {
	t.Parallel()
	conformSlow(t, "one is retried in time, and one too late", func(s *fixture) {
		old, operator := s.engine(s.settings("a")), s.operator()
		s.subscribe(old, engine.SubscribeOptions{Unordered: true}, func(context.Context, engine.Event[string]) error {
			return engine.Permanent(errors.New("declined"))
		})
		ids := s.publish(old, "in time", "too late")
		s.until("both fail", func() bool { return s.count("deliveries", withStatus("error")) == 2 })
		if err := old.Close(s.ctx); err != nil {
			s.Fatal(err)
		}
		wantWarning := func(text string, want bool) func(operate.Result, error) {
			return func(r operate.Result, err error) {
				s.Helper()
				if err != nil || strings.Contains(strings.Join(r.Warnings, "\n"), text) != want {
					s.Errorf("got %q, %v; want a warning with %q: %v", r.Warnings, err, text, want)
				}
			}
		}
		scope, dryRun := operate.Scope{Group: "a", Topic: jobs.Name()}, operate.Request{DryRun: true}
		wantWarning("was replaced", false)(operator.Retry(s.ctx, operate.Ref{Group: "a", EventID: ids[0]}, oncall))
		_ = s.pause(s.ctx, 10*time.Millisecond)
		s.subscribe(s.engine(s.settings("b")), replacingA, s.calls().handler(0))
		wantWarning("unfinished events", false)(operator.Remove(s.ctx, scope, dryRun))
		wantWarning(`was replaced by group "b"`, true)(operator.Retry(s.ctx, operate.Ref{Group: "a", EventID: ids[1]}, oncall))
		wantWarning("unfinished events (1)", true)(operator.Remove(s.ctx, scope, dryRun))
	})
}
