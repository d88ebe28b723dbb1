package simtest_test

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/runtime/simos"
	"github.com/fencepost-sim/fencepost/simtest"
)

// TestAPanicOfAGoroutineShowsThePlan ends a program of its own: this test once more.
func TestAPanicOfAGoroutineShowsThePlan(t *testing.T) {
	ofTheFallback(t)
	const panics, plan = "SIMTEST_PANICS", "fault lose-reply process=a point=driver.insert position=unanswered occurrence=1"
	if os.Getenv(panics) != "" {
		once(t, plan, func(w *simtest.World) {
			w.Go("a", func(ctx context.Context, p *simtest.Process) error {
				go func() { panic("nobody recovers") }()
				_, err := p.Database().Collection("c").InsertOne(ctx, bson.M{})
				return err
			})
		})
		return
	}
	again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), panics+"=1")
	out, err := again.CombinedOutput()
	if said := string(out); err == nil || !strings.Contains(said, "panic: nobody recovers") || !strings.Contains(said, `"simtest.Options.Plan": "`+plan) {
		t.Errorf("%v, %s", err, said)
	}
}

// ofTheFallback marks a test of what happens without the deterministic runtime.
func ofTheFallback(t *testing.T) {
	if simos.Available() {
		t.Skip("run it with plain go test")
	}
}
