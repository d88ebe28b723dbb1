//go:build fencepost_integration

package programs

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/tests/harness/programs/internal/typecache"
)

func init() {
	simtest.DoNotPreempt("github.com/fencepost-sim/fencepost/tests/harness/programs/internal/typecache")
}

func TestACacheOfAnExemptLibraryDoesNotChangeTheSchedule(t *testing.T) {
	for seed := range uint64(5) {
		run := func() (order string) {
			once(t, simtest.Options{Seed: seed + 1}, func(w *simtest.World) {
				w.Go("a", func(context.Context, *simtest.Process) error {
					var workers sync.WaitGroup
					for worker := range 4 {
						workers.Go(func() {
							typecache.Describe(fmt.Sprint(seed, worker))
							order += fmt.Sprint(worker)
						})
					}
					workers.Wait()
					return nil
				})
			})
			return order
		}
		if cold, warm := run(), run(); cold != warm {
			t.Errorf("seed %d: the order is %s with an empty cache, and %s with a full one", seed+1, cold, warm)
		}
	}
	defer func() {
		if problem := fmt.Sprint(recover()); !strings.Contains(problem, "call it in TestMain") {
			t.Errorf("after a simulation: %s", problem)
		}
	}()
	simtest.DoNotPreempt("example.com/late")
}
