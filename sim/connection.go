package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/sim/internal/port"
	"github.com/fencepost-sim/fencepost/sim/mongosim"
)

// connection links one incarnation of a process to the database. Its exported methods are
// documented at port.Connection.
type connection struct {
	process *Process
	inst    *instance
}

var (
	_ port.Connection = (*connection)(nil)
	_ port.Host       = (*simulatedHost)(nil)
)

// Connect implements port.Host.
func (h *simulatedHost) Connect() port.Connection { return &connection{h.process, h.inst} }

func (c *connection) Exchange(m port.Message) error {
	w, t := c.begin()
	return call{w, t, database, m}.exchange()
}

func (c *connection) Poll(point string, apply func()) error {
	w, t := c.begin()
	due, poll := w.countHit(t, point), call{w, t, database, port.Message{Point: point}}
	if w.inject(t, due, faults.Before) || poll.unreachable() || poll.isCut(false) {
		return fmt.Errorf("%s: %w", lostRequest, store.ErrUnknownOutcome)
	}
	apply()
	if w.inject(t, due, faults.Unanswered) || poll.unreachable() || poll.isCut(true) {
		return fmt.Errorf("%s: %w", lostReply, store.ErrUnknownOutcome)
	}
	w.inject(t, due, faults.After)
	return nil
}

// errNoTaskToWait fails a command that has outlived its task and would have to block.
var errNoTaskToWait = errors.New("sim: the command would have to wait, and belongs to no task any more")

func (c *connection) Wait(ctx context.Context, timeout time.Duration) error {
	w := c.process.world
	if w.current == nil {
		return errNoTaskToWait
	}
	c.Check()
	t := w.current
	if t.author != noAuthor {
		w.recordWrites(t.author) // before other tasks run and are taken for the author
	}
	w.waiting = append(w.waiting, t)
	defer func() { w.waiting = slices.DeleteFunc(w.waiting, func(other *task) bool { return other == t }) }()
	after, timesOut := w.timesOut(ctx, timeout)
	if timesOut {
		timeout = after
	}
	if t.sleep(ctx, timeout, nil); timesOut && t.timedOut {
		return errTimedOut
	}
	return context.Cause(ctx)
}

func (c *connection) Sleep(ctx context.Context, wait time.Duration) {
	_, t := c.begin()
	t.sleep(ctx, max(0, wait), nil)
}

// BetweenUpsert implements port.Connection.
func (c *connection) BetweenUpsert() func() {
	w := c.process.world
	if _, fired := c.Injected(faults.TornUpsert); !fired {
		return nil
	}
	return func() {
		if torn, fired := w.current.take(faults.TornUpsert); fired { // only once per batch
			w.stall(w.current, torn.Span)
		}
	}
}

// Secondary implements port.Connection. Every member has the initial documents.
func (c *connection) Secondary() *mongosim.ReadBehind {
	w := c.process.world
	stale, fired := c.Injected(faults.Stale)
	if !fired {
		return nil
	}
	return &mongosim.ReadBehind{Time: w.ServerNow().Add(-stale.Span), Least: w.initialWrites}
}

// Injected implements port.Connection.
func (c *connection) Injected(kind faults.Kind) (_ faults.Fault, fired bool) {
	return c.process.world.current.injected(kind)
}

func (c *connection) Pause() {
	_, t := c.begin()
	t.pause()
}

func (c *connection) Check() {
	if c.inst.dead {
		panic(host.Killed{})
	}
}

func (c *connection) Decorate(inner store.Store) store.Store { return c.process.decorate(inner) }

func (c *connection) Member() int { return c.server().Member() }

func (c *connection) Changed() { c.process.world.changed() }

// server returns the member that the process believes is the primary.
func (c *connection) server() *mongosim.Server { return c.process.world.serverOf(c.process) }

func (c *connection) begin() (*World, *task) {
	c.Check()
	return c.process.world, c.process.world.current
}
