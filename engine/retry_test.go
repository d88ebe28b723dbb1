package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// The crash comes between the failure and its retry, so a process that never saw the error decides.
func TestRetriesFollowTheHandlersAdviceAndTheCap(t *testing.T) {
	declined := errors.New("declined")
	crash := faults.Fault{
		Kind: faults.Crash, Process: "worker", Point: string(protocol.AttemptFail),
		Position: faults.After, Occurrence: 1, Span: time.Second,
	}
	for name, c := range map[string]struct {
		err    error
		starts []int // seconds
	}{
		"capped":      {declined, []int{0, 10, 30, 55}},
		"permanent":   {fmt.Errorf("charge: %w", engine.Permanent(declined)), []int{0}},
		"retry after": {engine.RetryAfter(declined, time.Minute), []int{0, 60, 120, 180}},
		"outermost":   {engine.Permanent(engine.RetryAfter(declined, 0)), []int{0}},
	} {
		if !errors.Is(c.err, declined) {
			t.Errorf("%s: the cause is hidden", name)
		}
		for _, plan := range []faults.Plan{{}, {Faults: []faults.Fault{crash}}} {
			w, err := sim.New(sim.Config{Plan: plan, Limit: 5 * time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			var starts []int
			w.Add("worker", func(ctx context.Context, p *sim.Process) error {
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
				if err != nil {
					return err
				}
				options := engine.SubscribeOptions{Unordered: true, MaxRetries: 3, RetryDelay: 10 * time.Second, MaxRetryDelay: 25 * time.Second}
				_, err = orders.Subscribe(ctx, eng, options, func(context.Context, engine.Event[int]) error {
					starts = append(starts, int(w.Now().Seconds()))
					return c.err
				})
				if err == nil {
					_, err = orders.Publish(ctx, eng, 1, engine.PublishOptions{Key: "order-1"})
				}
				return err
			})
			w.Run()
			near := func(got, want int) bool { return want <= got && got <= want+len(plan.Faults) }
			deliveries := w.Model().Documents(sim.Database, "orionjs.pulse.deliveries")
			if !slices.EqualFunc(starts, c.starts, near) || document.Text(deliveries[0], "status") != "error" {
				t.Errorf("%s, %d faults: starts at %v, want %v; %v", name, len(plan.Faults), starts, c.starts, deliveries)
			}
		}
	}
	if engine.Permanent(nil) != nil || engine.RetryAfter(nil, time.Second) != nil {
		t.Error("a success became an error")
	}
}

func TestTheCapBelongsToOneVersionOfThePolicy(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			t.Fatal(err)
		}
		const refused = -1
		for _, c := range []struct {
			version         int
			requested, want time.Duration
		}{
			{0, time.Millisecond, refused}, {0, -time.Hour, refused},
			{1, time.Minute, time.Minute}, {1, time.Hour, refused}, {0, 0, time.Minute},
			{2, 0, 0}, {2, 0, 0},
		} {
			options := engine.SubscribeOptions{Version: c.version, MaxRetries: 3, MaxRetryDelay: c.requested}
			s, err := orders.Subscribe(ctx, eng, options, func(context.Context, engine.Event[int]) error { return nil })
			got := time.Duration(refused)
			if !errors.Is(err, engine.ErrConfiguration) {
				got = s.Options().MaxRetryDelay
				s.Unsubscribe()
			}
			if got != c.want {
				t.Errorf("%+v: the cap is %v; %v", c, got, err)
			}
		}
	})
}
