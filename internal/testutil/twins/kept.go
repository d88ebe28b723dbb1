package twins

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Recorder collects the errors of a Check that is expected to fail.
type Recorder struct {
	testing.TB
	Errors strings.Builder
}

func (r *Recorder) Error(values ...any)                 { fmt.Fprintln(&r.Errors, values...) }
func (r *Recorder) Errorf(format string, values ...any) { fmt.Fprintf(&r.Errors, format, values...) }

// KeptPlanFails requires, in a package that keeps plans, that each of the test's plans still finds
// its bug. Releases wrote them: never regenerate one.
func KeptPlanFails(t *testing.T, invariant string, build func(*simtest.World)) {
	t.Helper()
	if _, err := os.Stat("testdata/simtest"); err != nil {
		return
	}
	check := &Recorder{TB: t}
	simtest.Check(check, defaults, build)
	for _, path := range KeptPlans(t) {
		if strings.Contains(check.Errors.String(), path+" fails again: ") {
			foundItsBug.Store(path, true)
		}
		t.Cleanup(func() { // a test may have several twins, each with a plan of its own
			if _, found := foundItsBug.Load(path); !found {
				t.Errorf("%s does not find its bug", path)
			}
		})
	}
	_, again, failed := strings.Cut(check.Errors.String(), " fails again: ")
	if !failed || !strings.Contains(again, invariant) {
		t.Errorf("no kept plan violates %q; FENCEPOST_KEEP=1 writes one for a new twin:\n%s", invariant, &check.Errors)
	}
}

var foundItsBug sync.Map // by path

// replayKept is find without its search. It returns the zero value unless a kept plan violates the
// invariant just as it is written: simtest.Check may have to move its faults first.
func replayKept(t *testing.T, invariant string, build func(*simtest.World)) simtest.Options {
	t.Helper()
	NeedRuntime(t)
	plans, err := runner.FolderOf(t.Name()).Read()
	if err != nil {
		t.Fatal(err)
	}
	for _, kept := range plans {
		replay := optionsOf(kept.Seed, kept.Plan)
		report, err := simtest.Explore(replay, build)
		if err != nil {
			t.Fatalf("%s: %v", kept.Path, err)
		}
		if len(report.Failures) > 0 && strings.HasPrefix(report.Failures[0].Violation.Property, invariant) {
			confirm(t, invariant, build, &report.Failures[0], replay)
			t.Logf("replayed %s; .ci/long slow runs the search", kept.Path)
			return replay
		}
	}
	return simtest.Options{}
}

// KeptPlans lists the files that name the test, or lie in its folder since it was renamed.
func KeptPlans(t testing.TB) (paths []string) {
	all, _ := filepath.Glob("testdata/simtest/*/*.txt") // the pattern is valid
	for _, path := range all {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		inFolder := filepath.Base(filepath.Dir(path)) == strings.ReplaceAll(t.Name(), "/", "-")
		if inFolder || strings.Contains(string(text), "\n# test: "+t.Name()+"\n") {
			paths = append(paths, path)
		}
	}
	return paths
}

// KeptPlansFailAgain requires that the errors of a check name each of the test's plans.
func KeptPlansFailAgain(t *testing.T, check func(testing.TB)) {
	t.Helper()
	recorder := &Recorder{TB: t}
	check(recorder)
	plans := KeptPlans(t)
	if len(plans) == 0 {
		t.Error("the test has no kept plan")
	}
	for _, path := range plans {
		if !strings.Contains(recorder.Errors.String(), path+" fails again: ") {
			t.Errorf("%s does not find its bug:\n%s", path, &recorder.Errors)
		}
	}
}
