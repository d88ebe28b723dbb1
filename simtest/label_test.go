package simtest_test

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// The panic ends the program, so the test runs itself in a child process.
func TestAPanicOfAGoroutineShowsThePlan(t *testing.T) {
	skipUnderRuntime(t)
	const panics, plan = "SIMTEST_PANICS", "fault lose-reply process=a point=driver.insert position=unanswered occurrence=1"
	if os.Getenv(panics) != "" {
		runPlan(t, plan, func(w *simtest.World) {
			w.Go("a", func(ctx context.Context, p *simtest.Process) error {
				go func() { panic("nobody recovers") }()
				_, err := simmongo.Database(p).Collection("c").InsertOne(ctx, bson.M{})
				return err
			})
		})
		return
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), panics+"=1")
	out, err := child.CombinedOutput()
	if output := string(out); err == nil || !strings.Contains(output, "panic: nobody recovers") ||
		!strings.Contains(output, `simtest.Options.Plan: "`+plan) {
		t.Errorf("%v, %s", err, output)
	}
}

// skipUnderRuntime skips a test of the behaviour without the deterministic runtime.
func skipUnderRuntime(t *testing.T) {
	if simos.Available() {
		t.Skip("run it with plain go test")
	}
}
