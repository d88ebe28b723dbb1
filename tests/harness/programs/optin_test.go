//go:build fencepost_integration

package programs

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/tests/harness/programs/internal/state"
)

// Isolation is not the default because of this correct program, which the test configures through
// a package variable.
func TestOnlyIsolateForgetsTheTestsSettings(t *testing.T) {
	defer func(limit int) { state.Limit = limit }(state.Limit)
	state.Limit = 2
	build := func(w *simtest.World) {
		wrong := w.Never("more than two are admitted")
		w.Go("a", func(_ context.Context, p *simtest.Process) error {
			if admitted := min(5, state.Limit); admitted > 2 {
				wrong.Saw(p, "too many")
			}
			return nil
		})
	}
	if failures := once(t, simtest.Options{}, build).Failures; len(failures) != 0 {
		t.Errorf("by default: %s", failures[0].Violation)
	}
	if failures := once(t, simtest.Options{Isolate: true}, build).Failures; len(failures) != 1 {
		t.Errorf("with Isolate: %d failures, want 1", len(failures))
	}
}

// NoLeaks is not the default because of these correct programs, which leave a goroutine to end with
// the process.
func TestOnlyNoLeaksReportsGoroutinesThatEndWithTheProcess(t *testing.T) {
	for name, main := range map[string]func(context.Context, *simtest.Process) error{
		"a command exits with an idle worker": func(context.Context, *simtest.Process) error {
			var pending sync.WaitGroup
			jobs := make(chan int)
			go func() {
				for range jobs {
					pending.Done()
				}
			}()
			pending.Add(1)
			jobs <- 1
			pending.Wait()
			return nil
		},
		"a server exits without its listener's last error": func(ctx context.Context, _ *simtest.Process) error {
			server, failed := &http.Server{Addr: ":8080"}, make(chan error)
			go func() { failed <- server.ListenAndServe() }()
			select {
			case err := <-failed:
				return err
			case <-time.After(time.Second):
				return server.Shutdown(ctx)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			if failures := once(t, simtest.Options{}, func(w *simtest.World) { w.Go("a", main) }).Failures; len(failures) != 0 {
				t.Errorf("by default: %s", failures[0].Violation)
			}
			failures := once(t, simtest.Options{}, func(w *simtest.World) { w.NoLeaks(); w.Go("a", main) }).Failures
			if len(failures) != 1 || !strings.Contains(failures[0].Violation.String(), "nothing can wake 1 goroutine") {
				t.Errorf("with NoLeaks: %v", failures)
			}
		})
	}
}
