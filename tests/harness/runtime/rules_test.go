//go:build fencepost_integration

package runtime

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// checkWithAnOldPlan has a job that is missing only if the run does not wait for it.
func checkWithAnOldPlan(t *testing.T) {
	t.Chdir(t.TempDir())
	folder := filepath.Join("testdata/simtest", t.Name())
	if err := os.MkdirAll(folder, 0o777); err != nil {
		t.Fatal(err)
	}
	old := "# the job is done: job: 0 times\n# test: " + t.Name() + "\nseed 1\n"
	if err := os.WriteFile(filepath.Join(folder, "old.txt"), []byte(old), 0o666); err != nil {
		t.Fatal(err)
	}
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		done := w.AtLeastOnce("the job is done", "job")
		w.Client("client", func(context.Context, *simtest.Process) error { return nil })
		w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
			select {
			case <-time.After(time.Minute):
				done.Did(p, "job")
			case <-ctx.Done():
			}
			<-ctx.Done()
			return nil
		})
	})
}

func TestTheReproduceLineOfAnOldKeptPlanReplaysTheSameRun(t *testing.T) {
	twins.NeedRuntime(t)
	if os.Getenv(subjectVariable) != "" {
		checkWithAnOldPlan(t)
		return
	}
	kept, failed := inSubprocess("-test.run " + t.Name())
	violation := regexp.MustCompile(`old.txt fails again: (.*at step \d+.*)`).FindStringSubmatch(kept)
	line := regexp.MustCompile(`reproduce .* -(run .*)`).FindStringSubmatch(kept)
	if !failed || violation == nil || line == nil {
		t.Fatalf("want a failure of the kept plan, with a reproduce line:\n%s", kept)
	}

	replayed, failed := inSubprocess("-test." + line[1])
	if !failed || !strings.Contains(replayed, violation[1]) || strings.Contains(replayed, "fails again") {
		t.Errorf("want the plan alone to fail with %q:\n%s", violation[1], replayed)
	}

	withoutRules, _, found := strings.Cut(line[1], " -simtest.plan 'rules none'")
	current, failed := inSubprocess("-test." + withoutRules)
	if !found || failed {
		t.Errorf("want %q to state its rules, and to pass without them:\n%s", line[1], current)
	}
}
