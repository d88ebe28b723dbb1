//go:build fencepost_integration

package replay

// Release 1858921c wrote the plans of these worlds. They list switches, which count the operations
// of this file or name its lines: do not edit or rename it.

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// counter loses an update if another goroutine runs between its read and its write.
type counter struct {
	mutex sync.Mutex
	value int
}

func (c *counter) read() int {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return c.value
}

func (c *counter) write(value int) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.value = value
}

// losesUpdate increments a counter from two goroutines.
func losesUpdate() bool {
	var total counter
	var group sync.WaitGroup
	for range 2 {
		group.Go(func() { total.write(total.read() + 1) })
	}
	group.Wait()
	return total.read() != 2
}

func TestAListedSwitch(t *testing.T) {
	failsAgain(t, "no update is lost", func(w *simtest.World) {
		lost := w.Never("no update is lost")
		w.Go("app", func(_ context.Context, p *simtest.Process) error {
			if losesUpdate() {
				lost.Saw(p, "a total of 1")
			}
			return nil
		})
	})
}

func TestASwitchAfterAFault(t *testing.T) {
	failsAgain(t, "no update is lost", func(w *simtest.World) {
		lost := w.Never("no update is lost")
		w.Serve("api", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		w.Go("app", func(_ context.Context, p *simtest.Process) error {
			if post("api/") != nil && losesUpdate() {
				lost.Saw(p, "a total of 1")
			}
			return nil
		})
	})
}

func TestAPauseBetweenCheckAndUse(t *testing.T) {
	failsAgain(t, "no expired entry is used", func(w *simtest.World) {
		expired := w.Never("no expired entry is used")
		w.Go("app", func(_ context.Context, p *simtest.Process) error {
			entry := counter{value: 1}
			go func() {
				time.Sleep(time.Second)
				entry.write(0)
			}()
			if entry.read() == 1 && entry.read() == 0 {
				expired.Saw(p, "an expired entry")
			}
			return nil
		})
	})
}
