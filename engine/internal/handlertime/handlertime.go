// Package handlertime measures what counts against SubscribeOptions.Timeout: the time in which a
// handler runs, without that in which its guard waits. A guard can wait far longer than any handler
// should run, for example for the claim or the transaction of a dead worker.
package handlertime

import (
	"context"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
)

// Clock is the time of one handler call. Its methods need the host's turn.
type Clock struct {
	host    host.Host
	spent   time.Duration // until since
	since   time.Duration // monotonic
	waiting int           // guards; the clock runs while there are none
}

type clockKey struct{}

// Start returns a running clock, and the context in which guards find it.
func Start(ctx context.Context, h host.Host) (context.Context, *Clock) {
	c := &Clock{host: h, since: h.Monotonic()}
	return context.WithValue(ctx, clockKey{}, c), c
}

// Read returns the handler's time so far, and whether a guard is waiting.
func (c *Clock) Read() (spent time.Duration, waiting bool) {
	now := c.host.Monotonic()
	if c.waiting == 0 {
		c.spent += now - c.since
	}
	c.since = now
	return c.spent, c.waiting > 0
}

// Wait is one call of a guard. Its methods take the turn. They do nothing if there is no timeout.
type Wait struct {
	clock   *Clock
	stopped bool
	lastRun time.Duration
}

// Begin stops the clock of the context's handler until End.
func Begin(ctx context.Context) *Wait {
	clock, _ := ctx.Value(clockKey{}).(*Clock)
	if clock == nil {
		return nil
	}
	w := &Wait{clock: clock}
	w.stop()
	return w
}

// Run calls the guarded handler while the clock runs. A rerun, as after a write conflict, is part
// of the wait: it gets back the time of the run before.
func (w *Wait) Run(handler func() error) error {
	if w == nil {
		return handler()
	}
	before := w.resume(w.lastRun)
	err := handler()
	w.lastRun = max(0, w.stop()-before)
	return err
}

// End lets the clock run again.
func (w *Wait) End() {
	if w != nil && w.stopped {
		w.resume(0)
	}
}

func (w *Wait) stop() (spent time.Duration) {
	w.clock.host.Enter(func() {
		spent, _ = w.clock.Read()
		w.clock.waiting++
	})
	w.stopped = true
	return spent
}

func (w *Wait) resume(refund time.Duration) (spent time.Duration) {
	w.stopped = false
	w.clock.host.Enter(func() {
		w.clock.spent -= refund
		spent, _ = w.clock.Read()
		w.clock.waiting--
	})
	return spent
}
