//go:build fencepost_integration

package runtime

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// requireOne fails as assertion libraries do: from a helper, with Errorf and then FailNow.
func requireOne(t testing.TB, got int) {
	t.Helper()
	if got > 1 {
		t.Errorf("%d orders", got)
		t.FailNow()
	}
}

// orders stores one order, or after a crash a second if it has no ID. add adds an assertion.
func orders(order bson.M, add func(w *simtest.World, count func() int)) func(*simtest.World) {
	return func(w *simtest.World) {
		w.Finally("nothing else", func() error { return nil })
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			_, _ = simmongo.Database(p).Collection("orders").InsertOne(ctx, order)
			return nil
		})
		add(w, func() int { return len(simmongo.Documents[bson.D](w, "orders")) })
	}
}

func TestAFailedAssertionIsAViolation(t *testing.T) {
	later := func(run func(p *simtest.Process)) func(context.Context, *simtest.Process) error {
		return func(_ context.Context, p *simtest.Process) error { time.Sleep(time.Minute); run(p); return nil }
	}
	const inProcess = "the assertion at assertions_test.go:"
	for _, c := range []struct {
		invariant string
		add       func(w *simtest.World, count func() int)
	}{
		{inProcess, func(w *simtest.World, count func() int) {
			w.Go("audit", later(func(*simtest.Process) { requireOne(t, count()) }))
		}},
		{inProcess, func(w *simtest.World, count func() int) {
			w.Serve("audit", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requireOne(t, count()) }))
			w.Go("timer", later(func(p *simtest.Process) { _, _ = p.HTTPClient().Get("http://audit/") }))
		}},
		{"finally", func(w *simtest.World, count func() int) {
			w.Finally("finally", func() error { requireOne(t, count()); return nil })
		}},
		{"always", func(w *simtest.World, count func() int) {
			w.Always("always", func() error {
				if count() > 1 {
					t.Fatalf("%d orders", count())
				}
				return nil
			})
		}},
	} {
		twins.NeedRuntime(t)
		report, err := simtest.Explore(simtest.Options{Runs: simtest.NoRuns}, orders(bson.M{}, c.add))
		if err != nil || len(report.Failures) == 0 {
			t.Fatalf("%s: not found: %v", c.invariant, err)
		}
		text := simtest.Describe(report.Failures[0].Shrink())
		if !strings.HasPrefix(text, c.invariant) || !strings.Contains(text, "2 orders\n") || !strings.Contains(text, "\nfault ") ||
			strings.Contains(text, "assertions_test.go:25") {
			t.Errorf("want a violation of %q with a plan, and not at the helper's line: %s", c.invariant, text)
		}
		report, err = simtest.Explore(simtest.Options{Runs: simtest.NoRuns}, orders(bson.M{"_id": 1}, c.add))
		if err != nil || len(report.Failures) > 0 {
			t.Errorf("%s: the fixed twin: %v, %v", c.invariant, report, err)
		}
	}
}

func TestSometimesFailsASearchThatNeverGetsThere(t *testing.T) {
	twins.NeedRuntime(t)
	restarts := func(w *simtest.World) {
		restarted := w.Sometimes("a restart")
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			if p.Life() > 1 {
				restarted.Happened()
			}
			_, _ = simmongo.Database(p).Collection("orders").InsertOne(ctx, bson.M{})
			return nil
		})
	}
	never := func(w *simtest.World) { restarts(w); w.Sometimes("a refund") }
	for _, c := range []struct {
		build    func(*simtest.World)
		options  simtest.Options
		err, cut string
	}{
		{build: restarts},
		{build: never, err: `: "a refund" happened in none of `},
		{build: never, options: simtest.Options{Plan: "\n"}},
		{build: never, options: simtest.Options{Shard: "0/2"}, cut: `"a refund" happened in none of `},
	} {
		c.options.Runs = simtest.NoRuns
		report, err := simtest.Explore(c.options, c.build)
		if errors.Is(err, simtest.ErrNothingHappens) != (c.err != "") || !strings.Contains(fmt.Sprint(err), c.err) ||
			!strings.Contains(report.Cut, c.cut) {
			t.Errorf("%+v: %v; cut: %q", c.options, err, report.Cut)
		}
	}
}

// deduplicating has a goroutine that does a job and marks it, while another makes calls at which
// the process can crash, or returns. No call separates the job from its mark.
func deduplicating(markFirst bool) func(*simtest.World) {
	return func(w *simtest.World) {
		once, marked := w.ExactlyOnce("the job is done once", "job"), false
		w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
			go func() {
				if !marked {
					marked = markFirst
					once.Did(p, "job")
					marked = true
				}
			}()
			_, err := simmongo.Database(p).Collection("beats").InsertOne(ctx, bson.M{})
			time.Sleep(time.Second)
			return err
		})
	}
}

func TestAProcessNeverDiesInsideDid(t *testing.T) {
	for _, markFirst := range []bool{true, false} {
		twins.Passes(t, deduplicating(markFirst))
	}
}
