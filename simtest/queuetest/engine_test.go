//go:build fencepost_integration

package queuetest_test

// Fencepost's own engine, through the same adapter as any other queue.

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func openEngine(subscription engine.SubscribeOptions) func(*simtest.World) queuetest.Queue {
	topic := engine.NewTopic[string]("jobs")
	options := engine.Options{ConsumerGroup: "workers", LockTimeout: 10 * time.Second, Logger: slog.New(slog.DiscardHandler)}
	subscription.OffsetReset = engine.Earliest
	return func(*simtest.World) queuetest.Queue {
		return queuetest.Queue{
			Enqueue: func(ctx context.Context, p *simtest.Process, id string) error {
				eng, err := simmongo.Engine(ctx, p, options)
				if err != nil {
					return err
				}
				defer eng.Close(ctx)
				_, err = topic.Publish(ctx, eng, id)
				return err
			},
			Work: func(ctx context.Context, p *simtest.Process, handle queuetest.Handler) error {
				eng, err := simmongo.Engine(ctx, p, options)
				if err != nil {
					return err
				}
				_, err = topic.Subscribe(ctx, eng, subscription, func(ctx context.Context, event engine.Event[string]) error {
					return handle(ctx, event.Data)
				})
				if err == nil {
					<-ctx.Done()
				}
				return err
			},
		}
	}
}

func TestEngineKeepsItsCrashTable(t *testing.T) {
	for _, c := range []struct {
		name         string
		subscription engine.SubscribeOptions
		claims       queuetest.Claims
		// afterCrash has the outcome of a crash in each window.
		afterCrash map[string]string
	}{
		{
			"at least once", engine.SubscribeOptions{MaxRetries: 3, RetryMultiplier: 1},
			queuetest.Claims{Delivery: queuetest.AtLeastOnce, MaxAttempts: 4},
			map[string]string{"claimed": "ok", "in the handler": "ok", "after the effect": "twice", "after an error": "ok"},
		},
		{
			"at most once", engine.SubscribeOptions{Delivery: engine.AtMostOnce},
			queuetest.Claims{Delivery: queuetest.AtMostOnce},
			map[string]string{"claimed": "dropped", "in the handler": "dropped", "after the effect": "ok", "after an error": "ok"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.claims.Delivery == queuetest.AtMostOnce {
				long.Only(t)
			}
			claims := c.claims
			claims.Recovery = 20 * time.Second
			claims.NoOverlap = true
			claims.Fencing = true
			claims.OneNextAttempt = true
			report := explore(t, tableOnly, claims, openEngine(c.subscription))
			mustPass(t, report)
			t.Log(report.CrashTable)
			for window, want := range c.afterCrash {
				for _, column := range []string{"crash", "no restart"} {
					if label := report.CrashTable.Cell(window, column).Label(); !strings.HasPrefix(label, want) {
						t.Errorf("%s, %s: got %q, want %q", window, column, label, want)
					}
				}
			}
			for _, cell := range report.CrashTable.Cells {
				if cell.Window == "claimed" && cell.Runs == 0 {
					t.Errorf("%s was not reached", cell.Anchor())
				}
			}
		})
	}
}
