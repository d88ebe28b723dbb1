package sim

import (
	"context"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/port"
)

// connection links one incarnation of a process to the database. Its exported methods are
// documented at port.Connection.
type connection struct {
	process *Process
	inst    *world.Instance
}

var (
	_ port.Connection = (*connection)(nil)
	_ port.Host       = (*simulatedHost)(nil)
)

// Connect implements port.Host.
func (h *simulatedHost) Connect() port.Connection { return &connection{h.process, h.inst} }

func (c *connection) Exchange(m world.Message) error { return c.inst.NewCall(database, m).Exchange() }
func (c *connection) Poll(point string, apply func()) error {
	return c.inst.Poll(database, point, apply)
}
func (c *connection) Wait(ctx context.Context, timeout time.Duration) error {
	return c.inst.Wait(ctx, timeout)
}
func (c *connection) IsTurn() bool                                 { return c.inst.IsTurn() }
func (c *connection) Hesitate(caller string, window time.Duration) { c.inst.Hesitate(caller, window) }
func (c *connection) Ask(ctx context.Context, caller, name string, order func() string, run func()) error {
	defer c.inst.Lend("a MongoDB client")()
	return c.inst.Ask(ctx, caller, name, order, run)
}

func (c *connection) IsCutOff() bool {
	c.IsTurn() // synchronizes with the scheduler
	return c.process.world.leaderless || c.process.core.IsCutOff(operation.MongoDB)
}

func (c *connection) Sleep(ctx context.Context, wait time.Duration) {
	_, t := c.begin()
	t.Sleep(ctx, max(0, wait))
}

// BetweenUpsert implements port.Connection.
func (c *connection) BetweenUpsert() func() {
	w := c.process.world
	if _, fired := c.Injected(faults.TornUpsert); !fired {
		return nil
	}
	return func() {
		if torn, fired := w.core.Current().Take(faults.TornUpsert); fired { // only once per batch
			w.core.Stall(w.core.Current(), torn.Span)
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
	return c.process.world.core.Current().Injected(kind)
}

func (c *connection) Pause() {
	_, t := c.begin()
	t.Pause()
}

func (c *connection) Check() { c.inst.Check() }

func (c *connection) Decorate(inner store.Store) store.Store { return c.process.decorate(inner) }

func (c *connection) Member() int { return c.server().Member() }

func (c *connection) Changed() { c.process.world.core.Changed() }

// server returns the member that the process believes is the primary.
func (c *connection) server() *mongosim.Server { return c.process.world.serverOf(c.process) }

func (c *connection) begin() (*World, *world.Task) {
	c.Check()
	return c.process.world, c.process.world.core.Current()
}
