//go:build fencepost_integration

package runtime

// Parts of the standard library that would bypass the simulation, and mutexes that a timer unlocks.

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

func TestServerOfNewTestServerGetsFaults(t *testing.T) {
	charging := func(url string, hasKey bool) func(*simtest.World) {
		return func(w *simtest.World) {
			charges := 0
			bank := httptest.NewTestServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				if charges == 0 || !hasKey {
					charges++
				}
			}))
			w.Go("shop", func(context.Context, *simtest.Process) error { // it restarts after an error
				response, err := bank.Client().Post(url, "", nil)
				if err != nil {
					return err
				}
				return response.Body.Close()
			})
			w.Always("one charge", func() error {
				if charges > 1 {
					return fmt.Errorf("%d charges", charges)
				}
				return nil
			})
		}
	}
	twins.Check(t, "one charge", charging("http://example.com/charge", false), charging("http://example.com/charge", true))
	twins.Fails(t, "one charge", charging("https://bank.example/charge", false))
}

func leakAReceiver() { go func() { <-make(chan int) }() }

func TestLeakProfileHasTheLeaksOfItsProcess(t *testing.T) {
	var profiles [3]strings.Builder
	var count int
	runPlan(t, "", oneProcess(func(context.Context, *simtest.Process, *simtest.Wrong) error {
		leakAReceiver()
		wake := make(chan int)
		go func() { <-wake }()
		time.Sleep(time.Second)
		profile := pprof.Lookup("goroutineleak")
		for debug := range profiles {
			profiles[debug].Reset()
			if err := profile.WriteTo(&profiles[debug], debug); err != nil {
				return err
			}
		}
		count = profile.Count()
		close(wake)
		return nil
	}))
	contains(t, profiles[1].String(), "total 1\n", "leakAReceiver.func1")
	contains(t, profiles[2].String(), "(leaked)]", "leakAReceiver.func1")
	if count != 1 || profiles[0].Len() == 0 {
		t.Errorf("the count is %d, and the binary profile has %d bytes", count, profiles[0].Len())
	}
}

func TestMutexThatATimerUnlocksIsNoDeadlock(t *testing.T) {
	limiting := func(release func(turn *sync.Mutex)) func(*simtest.World) {
		return oneProcess(func(context.Context, *simtest.Process, *simtest.Wrong) error {
			var turn sync.Mutex
			call := func() {
				turn.Lock()
				release(&turn)
			}
			concurrently(call, call)
			return nil
		})
	}
	twins.Passes(t, limiting(func(turn *sync.Mutex) { time.AfterFunc(2*time.Minute, turn.Unlock) }))
	twins.Passes(t, limiting(func(turn *sync.Mutex) { time.AfterFunc(2*time.Minute, func() { turn.Unlock() }) }))
	twins.Fails(t, "no process deadlocks", limiting(func(*sync.Mutex) {
		ctx, cancel := context.WithTimeout(context.Background(), 1000*time.Hour)
		context.AfterFunc(ctx, cancel)
	}))
}
