//go:build fencepost_integration

package stress_test

import (
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
)

func TestMain(m *testing.M) { simtest.Main(m) }

const faultyVariable = "STRESS_TEST_FAULTY"

func TestCounter(t *testing.T) {
	t.Setenv("FENCEPOST_BUDGET", "10h") // the search ends by its number of runs
	simtest.Stress(t, func(t *testing.T) {
		var total atomic.Int64
		var group sync.WaitGroup
		for range 2 {
			group.Go(func() {
				if os.Getenv(faultyVariable) == "" {
					total.Add(1)
				} else {
					total.Store(total.Load() + 1)
				}
			})
		}
		if group.Wait(); total.Load() != 2 {
			t.Error("an update is lost")
		}
	})
}

func TestStressFailsTheFaultyTwin(t *testing.T) {
	twin := exec.Command(os.Args[0], "-test.run=^TestCounter$")
	twin.Env = append(os.Environ(), faultyVariable+"=yes", "FENCEPOST_LAUNCHER=")
	out, err := twin.CombinedOutput()
	for _, want := range []string{"an update is lost", "switch    at stress_test.go:", "reproduce go test "} {
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("want a failure with %q, got %v:\n%s", want, err, out)
		}
	}
}
