//go:build fencepost_integration && race && linux

package races

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// client counts its failures without the lock, unless it is fixed. So it races only if a call
// fails. docs/simulation.md shows the lines of both accesses.
type client struct {
	fixed    bool
	mutex    sync.Mutex
	failures int
}

func (c *client) pay() {
	if get("http://bank/") == nil {
		return
	}
	if c.fixed {
		c.mutex.Lock()
		defer c.mutex.Unlock()
	}
	c.failures++
}

func (c *client) report(into chan<- int) {
	time.Sleep(time.Second)
	c.mutex.Lock()
	defer c.mutex.Unlock()
	into <- c.failures
}

func errorPath(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		done := false
		w.Serve("bank", http.NotFoundHandler())
		w.Go("app", func(context.Context, *simtest.Process) error {
			c, reported := &client{fixed: fixed}, make(chan int)
			go c.pay()
			go c.report(reported)
			<-reported
			done = true
			return nil
		})
		w.Until(func() bool { return done })
		w.Finally("nothing else matters", func() error { return nil })
	}
}

func TestARaceOnAnErrorPath(t *testing.T) {
	description := twins.Fails(t, noRace, errorPath(false))
	documented.BlockWith(t, "../../../docs/simulation.md", "no process has a data race").ExpectIn(t, description)
	if !strings.Contains(description, "point=http.bank") {
		t.Error("the plan does not fail the call:", description)
	}
	twins.Passes(t, errorPath(true))
}
