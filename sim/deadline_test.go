package sim_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/sim"
)

// Two calls exceed a 5 s deadline: a Publish that stalls in the database, and a Close that waits
// for a handler.
func TestEnginesHonorUserDeadlines(t *testing.T) {
	const hangs = "fault stall process=a point=event.publish position=%s occurrence=1 span=37s"
	within := func(call func(ctx context.Context) error) string {
		began := time.Now()
		short, stop := context.WithTimeout(context.Background(), 5*time.Second)
		defer stop()
		err := call(short)
		return fmt.Sprint(time.Since(began).Round(time.Second), ", in time: ", err == nil, ", late: ",
			errors.Is(err, context.DeadlineExceeded))
	}
	for plan, want := range map[string]string{
		"":                               "0s, in time: true, late: false",
		fmt.Sprintf(hangs, "before"):     "5s, in time: false, late: true",
		fmt.Sprintf(hangs, "unanswered"): "5s, in time: false, late: true",
	} {
		bubble.Run(func() {
			parsed, err := faults.Parse(plan)
			if err != nil {
				t.Fatal(err)
			}
			w, err := sim.New(sim.Config{InBubble: true, Plan: parsed})
			if err != nil {
				t.Fatal(err)
			}
			topic := engine.NewTopic[int]("topic")
			w.Go("a", func(ctx context.Context, p *sim.Process) error {
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "a"})
				if err != nil {
					return err
				}
				if _, err = topic.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[int]) error {
					time.Sleep(time.Minute)
					return nil
				}); err != nil {
					return err
				}
				publish := func(ctx context.Context) error {
					_, err := topic.Publish(ctx, eng, 1)
					return err
				}
				if got := within(publish); got != want {
					t.Errorf("%s: Publish took %s, not %s", plan, got, want)
				}
				if err := publish(ctx); err != nil {
					return err
				}
				time.Sleep(5 * time.Second) // the handler runs, and will use up the grace of Close
				if got, want := within(eng.Close), "6s, in time: false, late: true"; got != want {
					t.Errorf("%s: Close took %s, not %s", plan, got, want)
				}
				return nil
			})
			w.Run()
		})
	}
}

// The first command of each call stalls.
func TestEveryCallHonorsItsDeadline(t *testing.T) {
	topic := engine.NewTopic[int]("topic")
	type call func(ctx context.Context, p *sim.Process, eng *engine.Engine) error
	for point, call := range map[string]call{
		"startup.collections.list": func(ctx context.Context, p *sim.Process, _ *engine.Engine) error {
			_, err := p.Open(ctx, engine.Options{ConsumerGroup: "b"})
			return err
		},
		"subscription.find": func(ctx context.Context, _ *sim.Process, eng *engine.Engine) error {
			_, err := topic.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[int]) error { return nil })
			return err
		},
		"subscription.latest": func(ctx context.Context, _ *sim.Process, eng *engine.Engine) error {
			_, err := topic.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Latest}, func(context.Context, engine.Event[int]) error { return nil })
			return err
		},
		"backlog.count": func(ctx context.Context, _ *sim.Process, eng *engine.Engine) error {
			_, err := topic.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[int]) error { return nil })
			if err == nil {
				_, err = eng.Backlog(ctx)
			}
			return err
		},
		"event.publish": func(ctx context.Context, _ *sim.Process, eng *engine.Engine) error {
			_, err := topic.PublishAll(ctx, eng, make([]engine.Message[int], 2))
			return err
		},
		"history.find": func(ctx context.Context, _ *sim.Process, eng *engine.Engine) error {
			_, err := eng.History(ctx, engine.HistoryQuery{})
			return err
		},
	} {
		called := false
		bubble.Run(func() {
			occurrence := 1
			if point == "startup.collections.list" {
				occurrence = 2 // let the first engine open normally
			}
			plan, err := faults.Parse(fmt.Sprintf("fault stall process=a point=%s position=before occurrence=%d span=37s",
				point, occurrence))
			if err != nil {
				t.Fatal(err)
			}
			w, err := sim.New(sim.Config{InBubble: true, Plan: plan})
			if err != nil {
				t.Fatal(err)
			}
			w.Go("a", func(ctx context.Context, p *sim.Process) error {
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "a"})
				if err != nil {
					return err
				}
				called = true
				began := time.Now()
				short, stop := context.WithTimeout(ctx, 5*time.Second)
				defer stop()
				if err := call(short, p, eng); !errors.Is(err, context.DeadlineExceeded) ||
					time.Since(began).Round(time.Second) != 5*time.Second {
					t.Errorf("%s: %v after %v, want the deadline after 5s", point, err, time.Since(began))
				}
				return nil
			})
			w.Run()
		})
		if !called {
			t.Errorf("%s: nothing was called", point)
		}
	}
}
