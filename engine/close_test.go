package engine_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

func TestHandlersMayPublishWhileTheirEngineCloses(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 5 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	next := engine.NewTopic[int]("next")
	var published, after error
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			return err
		}
		var handlerContext context.Context
		_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Delivery: engine.AtMostOnce},
			func(ctx context.Context, _ engine.Event[int]) error {
				handlerContext = ctx
				if err := sim.Sleep(ctx, 10*time.Second); err != nil {
					return err
				}
				_, published = next.Publish(ctx, eng, 2)
				return published
			})
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err == nil {
			err = p.Sleep(ctx, time.Minute)
		}
		_, after = next.Publish(handlerContext, eng, 3)
		return err
	})
	wantNoViolations(t, w.Run())
	if published != nil {
		t.Errorf("publishing in the handler: %v", published)
	}
	if !errors.Is(after, engine.ErrClosed) {
		t.Errorf("publishing with the context of a handler that is over: %v, want ErrClosed", after)
	}
	if events := w.Model().Documents(sim.Database, "orionjs.pulse.events"); len(events) != 2 {
		t.Errorf("%d events are stored, want the handled one and the one that its handler published", len(events))
	}
}

func TestOtherCallersCannotPublishDuringClose(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error {
				return sim.Sleep(ctx, 10*time.Second)
			})
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		err = errors.Join(err, p.Sleep(ctx, time.Second))
		p.Go("close", func() { _ = eng.Close(ctx) }) // it waits for the handler
		if err = errors.Join(err, p.Sleep(ctx, time.Second)); err != nil {
			t.Error(err)
			return
		}
		if _, err := orders.Publish(ctx, eng, 2); !errors.Is(err, engine.ErrClosed) {
			t.Errorf("got %v, want ErrClosed", err)
		}
	})
}

func TestNoHandlerBeginsAfterClose(t *testing.T) {
	for _, unordered := range []bool{false, true} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Workers: 1})
			runs := 0
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: unordered},
					func(ctx context.Context, _ engine.Event[int]) error {
						runs++
						return sim.Sleep(ctx, 2*time.Second)
					})
			}
			if err == nil {
				_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 5))
			}
			if err == nil {
				err = p.Sleep(ctx, time.Second)
			}
			if err = errors.Join(err, eng.Close(ctx)); err != nil || runs != 1 {
				t.Errorf("unordered %v: %d handlers ran, %v", unordered, runs, err)
			}
		})
	}
}

func TestCloseReturnsWhenTheOutcomeWriteIsRefused(t *testing.T) {
	w := scenarios.Workload{
		Replicas: 1, CloseAt: 5 * time.Second, LockTimeout: 10 * time.Second,
		Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 8 * time.Second}}},
	}
	run, err := w.Run(faults.Plan{Faults: []faults.Fault{{
		Kind: faults.Refuse, Process: faults.AnyProcess, Point: string(protocol.AttemptSucceed),
		Position: faults.Before, Occurrence: 1, Span: 10 * time.Minute,
	}}}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	if reason := run.Journal.Ended(); reason != sim.EndedClosed {
		t.Errorf("the run ended by the %s", reason)
	}
}

func TestCloseFromAHandlerStopsAllTasks(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", PollInterval: 20 * time.Second})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error {
				return eng.Close(ctx)
			})
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err == nil {
			err = p.Sleep(ctx, 50*time.Second) // the simulation closes it once more when this returns
		}
		return err
	})
	ended := 0
	for _, event := range w.Run().Events {
		switch {
		case event.Kind == journal.Issued && event.Time > 0:
			t.Errorf("%s is sent at %v", event.Data.(*journal.Command).Point, event.Time)
		case event.Kind == journal.TaskEnded && event.Time == 0:
			ended++
		case event.Kind == journal.TaskEnded && event.Time < 50*time.Second:
			t.Errorf("a task goes on until %v", event.Time)
		}
	}
	if ended == 0 {
		t.Error("no task has ended")
	}
}

func TestAHandlerThatClosesAnotherEngineWaitsForItsHandlers(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		one, err1 := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		another, err2 := p.Open(ctx, engine.Options{ConsumerGroup: "mail"})
		err := errors.Join(err1, err2)
		ended, closed := time.Duration(0), time.Duration(0)
		if err == nil {
			_, err = orders.Subscribe(ctx, another, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error {
				err := sim.Sleep(ctx, 10*time.Second)
				ended = p.World().Now()
				return err
			})
		}
		if err == nil {
			_, err = orders.Subscribe(ctx, one, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error {
				err := errors.Join(sim.Sleep(ctx, 5*time.Second), another.Close(ctx))
				closed = p.World().Now()
				return err
			})
		}
		if err == nil {
			_, err = orders.Publish(ctx, one, 1)
		}
		if err = errors.Join(err, p.Sleep(ctx, 20*time.Second)); err != nil || ended == 0 || closed < ended {
			t.Errorf("its handler ended at %v, and it closed at %v; %v", ended, closed, err)
		}
	})
}

// hookStore calls hook before each command at one point.
type hookStore struct {
	store.Store
	at   store.Point
	hook func()
}

func (i hookStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == i.at {
		i.hook()
	}
	return i.Store.Run(ctx, c)
}

// The concurrent Subscribe returns ErrClosed, and has finished writing when Close returns.
func TestCloseWaitsForConcurrentSubscribe(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		var eng *engine.Engine
		var ended []string
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: hookStore{p.Store(), protocol.SubscriptionCreate, func() {
			p.Go("closer", func() {
				if err := eng.Close(ctx); err != nil {
					t.Error(err)
				}
				ended = append(ended, "Close")
			})
			if err := p.Sleep(ctx, time.Second); err != nil {
				t.Error(err)
			}
		}}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle); !errors.Is(err, engine.ErrClosed) {
			t.Errorf("Subscribe: %v", err)
		}
		ended = append(ended, "Subscribe")
		if err := p.Sleep(ctx, time.Second); err != nil || !slices.Equal(ended, []string{"Subscribe", "Close"}) {
			t.Errorf("ended: %q, %v", ended, err)
		}
	})
}

func TestNoHeartbeatFailsAfterCloseHasGivenUp(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		var reported []error
		eng := s.engine(engine.Options{ConsumerGroup: "billing", OnError: func(err error) { reported = append(reported, err) }})
		s.subscribe(eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[string]) error {
			return s.pause(context.WithoutCancel(ctx), time.Minute)
		})
		s.publish(eng, "ignores its cancellation")
		_ = s.pause(s.ctx, time.Second)
		over, cancel := context.WithCancel(s.ctx)
		cancel()
		err := eng.Close(over)
		if _ = s.pause(s.ctx, 40*time.Second); !errors.Is(err, context.Canceled) || len(reported) > 0 {
			s.Errorf("Close returned %v, and OnError got %v", err, reported)
		}
	})
}
