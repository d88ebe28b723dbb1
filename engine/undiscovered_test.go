package engine_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// runWithDowntime crashes a group's only worker after a minute, publishes an event during its
// downtime, and returns the reported errors.
func runWithDowntime(t *testing.T, downtime time.Duration, expire bool) (reports []string, handled int, w *sim.World) {
	t.Helper()
	w, err := sim.New(sim.Config{Limit: time.Hour, Plan: faults.Plan{Faults: []faults.Fault{{
		Kind: faults.Crash, Process: "worker", Point: string(protocol.ReconcileScan), Position: faults.After,
		Occurrence: 20, Span: downtime,
	}}}})
	if err != nil {
		t.Fatal(err)
	}
	options := engine.Options{ConsumerGroup: "billing", EventRetention: 5 * time.Minute, ExpireUnfinished: expire}
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, options)
		if err != nil {
			return err
		}
		_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle)
		return err
	})
	w.Add("publisher", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, options)
		if err == nil {
			err = p.Sleep(ctx, 2*time.Minute)
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	for _, event := range w.Run().Events {
		switch event.Kind {
		case journal.ErrorReported:
			reports = append(reports, event.Data.(*journal.Problem).Error)
		case journal.HandlerEnded:
			handled++
		}
	}
	return reports, handled, w
}

func TestEventsThatMayHaveExpiredUndiscoveredAreReported(t *testing.T) {
	reports, handled, w := runWithDowntime(t, 20*time.Minute, true)
	if handled != 0 || len(reports) != 1 || !strings.Contains(reports[0], "from 2026-01-01T00:02:00") ||
		!strings.Contains(reports[0], " to 2026-01-01T00:02:01") ||
		!strings.Contains(reports[0], "may have expired before group billing discovered them") {
		t.Errorf("%d handled, reported %q", handled, reports)
	}
	stored := w.Model().Documents(sim.Database, "orionjs.pulse.subscriptions")
	if !document.Has(stored[0], "undiscovered") {
		t.Errorf("stored is %v", stored)
	}
}

func TestAnEventWaitsForAGroupThatIsDownForLongerThanTheRetention(t *testing.T) {
	if reports, handled, _ := runWithDowntime(t, 20*time.Minute, false); handled != 1 || len(reports) != 0 {
		t.Errorf("%d handled, reported %q", handled, reports)
	}
}

func TestNoDowntimeReportsNothing(t *testing.T) {
	for _, retention := range []time.Duration{5*time.Minute + time.Second, engine.KeepForever} {
		runWithoutDowntime(t, retention)
	}
}

func runWithoutDowntime(t *testing.T, retention time.Duration) {
	t.Helper()
	w, err := sim.New(sim.Config{Limit: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", EventRetention: retention})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		return err
	})
	for _, event := range w.Run().Events {
		if event.Kind == journal.ErrorReported {
			t.Errorf("reported at %v: %s", event.Time, event.Data.(*journal.Problem).Error)
		}
	}
}

func TestDowntimeShorterThanEventRetentionReportsNothing(t *testing.T) {
	if reports, handled, _ := runWithDowntime(t, 3*time.Minute, true); handled != 1 || len(reports) != 0 {
		t.Errorf("%d handled, reported %q", handled, reports)
	}
}
