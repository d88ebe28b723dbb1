//go:build fencepost_integration

package search

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// sendsAfter is a world whose failed request is repeated after a delay, or never with 0.
func sendsAfter(delay time.Duration) func(*simtest.World) {
	return func(w *simtest.World) {
		sent, done := w.AtLeastOnce("the mail is sent", "mail"), false
		w.Serve("mail.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			sent.Did(nil, "mail")
			done = true
		}))
		w.Until(func() bool { return done })
		w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
			if post("mail.example") == 0 && delay > 0 {
				select {
				case <-time.After(delay):
					post("mail.example")
				case <-ctx.Done():
				}
			}
			p.Wait(ctx)
			return nil
		})
	}
}

func TestLateIsToldFromLost(t *testing.T) {
	twins.NeedRuntime(t)
	for delay, want := range map[time.Duration]string{10 * time.Minute: "This is late, not lost", 0: "\nnot late "} {
		recorder := &twins.Recorder{TB: t}
		simtest.Check(recorder, simtest.Options{Plan: "lose-request point=http.mail.example"}, sendsAfter(delay))
		if text := recorder.Errors.String(); !strings.Contains(text, want) {
			t.Errorf("want %q in:\n%s", want, text)
		}
	}
}

func TestLoopThatTakesTheBudgetIsNamed(t *testing.T) {
	report := explore(t, simtest.Options{Budget: 2 * time.Second}, func(w *simtest.World) {
		sendsAfter(time.Second)(w)
		w.Driver("drainer")
		w.Go("drainer", func(ctx context.Context, _ *simtest.Process) error {
			<-ctx.Done()
			var drained atomic.Bool
			time.AfterFunc(time.Second, func() { drained.Store(true) })
			for !drained.Load() {
				_ = fmt.Sprint("draining: ", ctx.Err())
			}
			return nil
		})
	})
	if !strings.Contains(report.Costly, "in drainer") || !strings.Contains(report.Costly, "mostly at explain_test.go:") {
		t.Errorf("after %d runs: %q", report.Runs, report.Costly)
	}
}
