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
		err   error
		waits [][2]time.Duration // the shortest and longest, in seconds
	}{
		"capped":      {declined, [][2]time.Duration{{10, 13}, {20, 25}, {20, 25}}},
		"permanent":   {fmt.Errorf("charge: %w", engine.Permanent(declined)), nil},
		"retry after": {engine.RetryAfter(declined, time.Minute), [][2]time.Duration{{60, 60}, {60, 60}, {60, 60}}},
		"outermost":   {engine.Permanent(engine.RetryAfter(declined, 0)), nil},
	} {
		if !errors.Is(c.err, declined) {
			t.Errorf("%s: the cause is hidden", name)
		}
		for _, plan := range []faults.Plan{{}, {Faults: []faults.Fault{crash}}} {
			w, err := sim.New(sim.Config{Plan: plan, Limit: 5 * time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			var starts []time.Duration
			w.Add("worker", func(ctx context.Context, p *sim.Process) error {
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
				if err != nil {
					return err
				}
				options := engine.SubscribeOptions{Unordered: true, MaxRetries: 3, RetryDelay: 10 * time.Second, MaxRetryDelay: 25 * time.Second}
				_, err = orders.Subscribe(ctx, eng, options, func(context.Context, engine.Event[int]) error {
					starts = append(starts, w.Now())
					return c.err
				})
				if err == nil {
					_, err = orders.Publish(ctx, eng, 1, engine.PublishOptions{Key: "order-1"})
				}
				return err
			})
			w.Run()
			var waits []time.Duration
			for i := 1; i < len(starts); i++ {
				waits = append(waits, starts[i]-starts[i-1])
			}
			within := func(got time.Duration, want [2]time.Duration) bool {
				return want[0]*time.Second <= got && got < (want[1]+1+time.Duration(len(plan.Faults)))*time.Second
			}
			deliveries := w.Model().Documents(sim.Database, "orionjs.pulse.deliveries")
			if len(starts) == 0 || !slices.EqualFunc(waits, c.waits, within) || document.Text(deliveries[0], "status") != "error" {
				t.Errorf("%s, %d faults: waits %v, want %d; %v", name, len(plan.Faults), waits, c.waits, deliveries)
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
			{2, 0, time.Hour}, {2, 0, time.Hour},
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
