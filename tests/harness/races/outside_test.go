//go:build fencepost_integration && race && linux

package races

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// simulate runs a function in a process of a simulation.
func simulate(t *testing.T, main func()) {
	racesOf(t, 1, app(func(*simtest.Process, string) { main() }))
}

// handOver has one goroutine pass a variable to another, by way of simulations.
func handOver(t *testing.T, send func(), pass func() bool, receive func() bool) {
	n := 0
	together(func() { n++; send() }, func() {
		for passed := false; !passed; {
			simulate(t, func() { passed = pass() })
		}
	}, func() {
		for !receive() {
			time.Sleep(time.Millisecond)
		}
		n++
	})
}

// Each program runs outside the simulation. Its name says whether it races.
var outside = map[string]func(t *testing.T){
	"races": func(*testing.T) {
		n := 0
		twice(func() { n++ })
	},
	"races on what a simulation has used": func(t *testing.T) {
		var n *int
		simulate(t, func() { n = new(1) })
		twice(func() { *n++ })
	},
	"races while a simulation runs": func(t *testing.T) {
		n := 0
		together(func() { simulate(t, func() {}) }, func() { twice(func() { n++ }) })
	},
	"uses streams": func(*testing.T) {
		_, file, _ := os.Pipe()
		together(func() { os.Stdin = nil }, func() { file.Close() })
	},
	"hands over by atomics": func(t *testing.T) {
		var sent, passed atomic.Bool
		handOver(t, func() { sent.Store(true) }, func() bool { return sent.Load() && !passed.Swap(true) }, passed.Load)
	},
	"hands over by locks": func(t *testing.T) {
		var sent, passed sync.Mutex
		sent.Lock()
		passed.Lock()
		handOver(t, sent.Unlock, func() bool {
			taken := sent.TryLock()
			if taken {
				passed.Unlock()
			}
			return taken
		}, passed.TryLock)
	},
	"writes to memory that a simulation has reused": func(t *testing.T) {
		go func() { // nothing is ordered after it
			for range 100_000 {
				escape(new([4]int))[1]++
			}
		}()
		time.Sleep(100 * time.Millisecond)
		runtime.GC()
		made := make([]*[4]int, 100_000)
		simulate(t, func() {
			for i := range made {
				made[i] = new([4]int)
			}
		})
		for _, object := range made {
			object[1]++
		}
	},
}

// Tests outside a simulation keep Go's detector, which is told little of what simulations do.
func TestGosDetectorStillWatchesOtherTests(t *testing.T) {
	const variable = "FENCEPOST_TEST_RACE"
	if name := os.Getenv(variable); name != "" {
		outside[name](t)
		return
	}
	for name := range outside {
		test := exec.Command(os.Args[0], "-test.run", t.Name())
		test.Env = append(os.Environ(), variable+"="+name, "GORACE=atexit_sleep_ms=0")
		out, err := test.CombinedOutput()
		if races := strings.HasPrefix(name, "races"); strings.Contains(string(out), "WARNING: DATA RACE") != races || (err != nil) != races {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}
