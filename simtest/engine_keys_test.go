package simtest_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// A key is free again once its event has expired. The second event is delivered, unless the
// delivery of the first is still there.
func TestAKeyThatIsPublishedAfterItsExpiryBreaksNoInvariant(t *testing.T) {
	orders := engine.NewTopic[int]("orders")
	for name, c := range map[string]struct {
		subscription engine.SubscribeOptions
		history      time.Duration
		handled      int
	}{
		"ordered":          {history: time.Minute, handled: 4},
		"at most once":     {engine.SubscribeOptions{Unordered: true, Delivery: engine.AtMostOnce}, time.Minute, 4},
		"a longer history": {history: time.Hour, handled: 3},
	} {
		t.Run(name, func(t *testing.T) {
			handled := 0
			simtest.Check(t, simtest.Options{Plan: "schedule seeded"}, func(w *simtest.World) {
				var done atomic.Bool
				handled = 0
				w.Until(done.Load)
				w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
					e, err := simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "shop", EventRetention: time.Minute, HistoryRetention: c.history})
					if err != nil {
						return err
					}
					handle := func(context.Context, engine.Event[int]) error { handled++; return nil }
					if _, err := orders.Subscribe(ctx, e, c.subscription, handle); err != nil {
						return err
					}
					for _, key := range []string{"again", "first", "second", "again"} {
						if _, err := orders.Publish(ctx, e, 1, engine.PublishOptions{Key: key}); err != nil {
							return err
						}
						time.Sleep(90 * time.Second)
					}
					done.Store(true)
					p.Wait(ctx)
					return nil
				})
			})
			if handled != c.handled {
				t.Errorf("%d events are handled, want %d", handled, c.handled)
			}
		})
	}
}
