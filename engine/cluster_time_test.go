package engine_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// Both faults freeze the seconds of cluster time. The cursor may advance only after a jump.
func TestACursorFollowsElapsedTimeOnlyIfClusterTimeIsAhead(t *testing.T) {
	for _, c := range []struct {
		fault faults.Fault
		after time.Duration
		moves bool
	}{
		{faults.Fault{Kind: faults.ClusterTimeJump, Occurrence: 1}, 110 * time.Second, false},
		{faults.Fault{Kind: faults.ClusterTimeJump, Occurrence: 1}, 140 * time.Second, true},
		{faults.Fault{Kind: faults.Lag, Occurrence: 2}, 5 * time.Minute, false},
	} {
		fault := c.fault
		fault.Process, fault.Point, fault.Position = "worker", string(protocol.Publish), faults.Before
		fault.Span = time.Hour
		w, err := sim.New(sim.Config{Limit: c.after, Plan: faults.Plan{Faults: []faults.Fault{fault}}})
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		handled := new(int)
		w.Add("worker", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{
				ConsumerGroup: "billing", EventRetention: engine.KeepForever,
				Logger: slog.New(slog.NewTextHandler(&log, nil)),
			})
			if err != nil {
				return err
			}
			handled = counted(ctx, t, eng, orders, true, 0)
			for n := range 2 {
				_, failed := orders.Publish(ctx, eng, n)
				err = errors.Join(err, failed, p.Sleep(ctx, time.Second))
			}
			return errors.Join(err, p.Sleep(ctx, time.Hour))
		})
		w.Run()
		subscription := w.Model().Documents(sim.Database, "orionjs.pulse.subscriptions")[0]
		moved := document.Has(subscription, "cursorSequence")
		warned := strings.Count(log.String(), "cluster time is stuck") == 1
		if moved != c.moves || warned != c.moves || *handled == 0 {
			t.Errorf("%v after %s: %d handled, cursor moved: %v; log: %s", c.after, fault.Kind, *handled, moved, &log)
		}
	}
}
