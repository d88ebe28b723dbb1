//go:build fencepost_integration

package search

// Verdicts that need other OS processes: fatal errors, and runs that differ in a fresh process.

import (
	"context"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/simtest"
)

// innerVariable selects the case that TestInner runs in a test binary of its own.
const innerVariable = "VERDICTS_INNER"

func recurse(depth int) int {
	if depth < 0 {
		return 0
	}
	return recurse(depth+1) + 1
}

var fatalErrors = map[string]func(){
	"recursion": func() { runtime.KeepAlive(recurse(0)) },
	"nil go": func() {
		go map[bool]func(){}[true]()
	},
	"wild pointer": func() {
		for range 50 { // whether the collector notices depends on the heap's earlier use
			address := uintptr(unsafe.Pointer(&make([]byte, 96<<20)[64<<20])) // far from what is allocated next
			runtime.GC()
			wild := *(**byte)(unsafe.Pointer(&address))
			runtime.GC()
			*wild = 1
		}
	},
}

func afterFailedCall(bug func()) func(*simtest.World) {
	return func(w *simtest.World) {
		w.Always("nothing", func() error { return nil })
		w.Serve("api.example", http.NotFoundHandler())
		w.Go("app", func(context.Context, *simtest.Process) error {
			if _, err := http.Get("http://api.example/"); err != nil {
				bug()
			}
			return nil
		})
	}
}

// dependsOnItsProcess starts one more goroutine in the process that searches.
func dependsOnItsProcess(fails bool) func(*simtest.World) {
	searches := !worker.Replaying()
	return func(w *simtest.World) {
		w.Always("the process does not matter", func() error { return map[bool]error{true: errors.New("it does")}[fails && searches] })
		w.Go("app", func(context.Context, *simtest.Process) error {
			var group sync.WaitGroup
			if group.Go(func() {}); searches {
				group.Go(func() {})
			}
			group.Wait()
			return nil
		})
	}
}

func TestBeforeInner(*testing.T) {}

func TestInner(t *testing.T) {
	switch name := os.Getenv(innerVariable); name {
	case "":
	case "passes differently", "fails differently":
		simtest.Check(t, simtest.Options{Runs: 2}, dependsOnItsProcess(name == "fails differently"))
	case "only once":
		marker := os.Getenv("VERDICTS_MARKER")
		if _, err := os.Stat(marker); err == nil {
			simtest.Check(t, simtest.Options{Runs: 2}, afterFailedCall(func() {}))
		} else if os.WriteFile(marker, nil, 0o600) == nil {
			simtest.Check(t, simtest.Options{Runs: 2}, afterFailedCall(fatalErrors["nil go"]))
		}
	default:
		debug.SetMaxStack(16 << 20)
		simtest.Check(t, simtest.Options{}, afterFailedCall(fatalErrors[name]))
	}
}

func TestAfterInner(*testing.T) {}

func runInner(t *testing.T, name string, flags ...string) (output string, failed bool) {
	inner := exec.CommandContext(t.Context(), os.Args[0], append([]string{"-test.v", "-test.run=^Test(Before|After|)Inner$"}, flags...)...)
	inner.Env = append(os.Environ(), innerVariable+"="+name, "VERDICTS_MARKER="+t.TempDir()+"/marker")
	out, err := inner.CombinedOutput()
	return string(out), err != nil
}

func TestAFatalErrorIsAFindingAndOtherTestsRunOnce(t *testing.T) {
	for name, message := range map[string]string{"recursion": "stack overflow", "nil go": "go of nil func", "wild pointer": "found bad pointer"} {
		out, failed := runInner(t, name)
		wantAll(t, out, "violated: no process has a fatal error", message, "worker_test.go:", "-simtest.plan")
		// The collector finds a wild pointer on a thread of its own, and then Go's report does not
		// always have the stack of the run.
		if name != "wild pointer" {
			wantAll(t, out, ".afterFailedCall.")
		}
		if !failed || strings.Count(out, "\n        fault ") != 1 || strings.Count(out, "--- PASS: TestBeforeInner") != 1 || strings.Count(out, "--- PASS: TestAfterInner") != 1 {
			t.Errorf("%s: want a failure with one fault, and one pass of each other test:\n%s", name, out)
		}
	}
	const plan = "-simtest.plan=fault lose-request process=app point=http.api.example"
	if out, failed := runInner(t, "nil go", plan); !failed || !strings.Contains(out, "violated: no process has a fatal error") {
		t.Errorf("the plan does not replay:\n%s", out)
	}
}

func TestAFatalErrorThatDoesNotRecurStillFails(t *testing.T) {
	out, failed := runInner(t, "only once")
	if wantAll(t, out, "go of nil func", "none of these runs repeats it alone", "TestInner, Options{Seed: "); !failed {
		t.Error("it has passed")
	}
}

func TestARunThatDiffersInAFreshProcessIsNamed(t *testing.T) {
	t.Setenv("FENCEPOST_FRESH_REPLAY", "all")
	out, failed := runInner(t, "passes differently")
	if wantAll(t, out, "passed in part", "differs in a fresh process", "is the first that differs", "in the search: goroutine ", "in the replay: "); failed {
		t.Error(out)
	}
	t.Setenv("FENCEPOST_FRESH_REPLAY", "")
	out, _ = runInner(t, "fails differently")
	wantAll(t, out, `TestInner violated "the process does not matter"`, "This failure does not recur in a fresh process")
}

func TestARunThatAllocatesGigabytesIsAbandonedAndNamed(t *testing.T) {
	report := explore(t, simtest.Options{Runs: 2}, afterFailedCall(func() { runtime.KeepAlive(make([]byte, hugeLength)) }))
	if wantAll(t, strings.Join(report.Reasons, "\n"), "abandoned for its memory", "app has allocated 3072 MiB at once, at worker_test.go:"); report.Status != simtest.PassedInPart {
		t.Error(report.Status)
	}
}

var hugeLength int64 = 3 << 30
