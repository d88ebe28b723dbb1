package simtest_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// shopWithWrite publishes an order, and handles it with a write. It passes the write's errors
// to failed.
func shopWithWrite(w *simtest.World, failed func(*simtest.Process)) {
	w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
		eng, err := simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			return err
		}
		note := func(ctx context.Context, _ engine.Event[int]) error {
			_, err := simmongo.Database(p).Collection("notes").DeleteMany(ctx, bson.M{}) // never retried
			if err != nil {
				failed(p)
			}
			return err
		}
		_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, note)
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err == nil {
			p.Wait(ctx)
		}
		return err
	})
}

func TestEngineSearchLosesHandlerRepliesSystematically(t *testing.T) {
	options := simtest.Options{Runs: simtest.NoRuns}
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		if entry.Kind != faults.LoseReply {
			options.Without = append(options.Without, entry.Kind)
		}
	}
	found, err := explore(t, options, func(w *simtest.World) {
		failures := w.Never("a write fails")
		shopWithWrite(w, func(p *simtest.Process) { failures.Saw(p, "an error") })
	})
	if want := "fault lose-reply process=shop point=driver.delete"; err != nil || !strings.Contains(found, want) {
		t.Errorf("want %q; got %v\n%s", want, err, found)
	}
}

func TestAReportSaysWhyAFaultWasNotTried(t *testing.T) {
	options := simtest.Options{Runs: simtest.NoRuns, Without: []faults.Kind{faults.Crash}}
	report, err := simtest.Explore(options, func(w *simtest.World) { shopWithWrite(w, func(*simtest.Process) {}) })
	if err != nil {
		t.Fatal(err)
	}
	for kind, want := range map[faults.Kind]string{
		faults.LoseReply:   "",
		faults.Crash:       "turned off",
		faults.LateCommand: "not reached",
		faults.Failover:    "",
		faults.Stale:       "no injection point",
		faults.Unlock:      "only by Options.Plan",
	} {
		if got := report.NotTried[kind]; got != want {
			t.Errorf("%s: got %q, want %q", kind, got, want)
		}
	}
}
