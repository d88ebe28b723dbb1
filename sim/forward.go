package sim

// The released names of what the core does.

import (
	"context"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// Relay carries requests to a store, one at a time and through the faults.
type Relay = world.Relay

// PointProcessStart is the injection point before the main function of World.Go.
const PointProcessStart = faultspec.ProcessStart

// Reasons for a death without a fault: main returned an error, or a task panicked.
const DiedByExit, DiedByPanic = world.DiedByExit, world.DiedByPanic

var (
	// ErrStopped is the cause of the context of a main function that is told to stop.
	ErrStopped = world.ErrStopped
	// ErrRefused is returned by Contact.Call.
	ErrRefused = world.ErrRefused
	// ErrNoAnswer is returned by Effect and Call when the request or the reply was lost.
	ErrNoAnswer = world.ErrNoAnswer
)

// Now is the virtual time of the last step, since the start. It may lag in a process that a timer
// has woken, so measure durations there with package time.
func (w *World) Now() time.Duration { return w.core.Now() }

// ServerNow is the database's wall clock. It is the true one, except during faults.ClockBack.
func (w *World) ServerNow() time.Time { return w.core.ServerNow().Add(w.mongo.clockAhead) }

// LastFault returns when the last fault with a duration ended. The delays of faults.Latency count
// only in the condition that ends the run, so do not wait for calm there while a process polls.
func (w *World) LastFault() time.Duration { return w.core.LastFault() }

// Deviations returns the scheduling decisions of the run that were not the default: with them, the
// same faults and the same seed, a Listed plan repeats the run.
func (w *World) Deviations() []faults.Choice { return w.core.Deviations() }

// Unstruck returns the planned faults that were never triggered.
func (w *World) Unstruck() []faults.Fault { return w.core.Unstruck() }

// Mains counts the processes whose main function has not returned, except dead ones.
func (w *World) Mains() (count int) { return w.core.Mains() }

// LimitTo sets a limit shorter than Config.Limit. It is lifted if a process opens an engine, since
// engines wait for their leases. At the limit, more returns how much longer the run may go on. Call
// it before Run.
func (w *World) LimitTo(limit time.Duration, more func() time.Duration) { w.core.LimitTo(limit, more) }

// End ends the run at once.
func (w *World) End(reason string) { w.core.End(reason) }

// InBubble reports whether processes may run ordinary Go code; see Config.
func (w *World) InBubble() bool { return w.core.InBubble() }

// Relay connects a store. fail receives protocol errors.
func (w *World) Relay(store backend.Store, failover faults.Kind, fail func(error)) *Relay {
	return w.core.Relay(store, failover, fail)
}

// Name returns the name of the process.
func (p *Process) Name() string { return p.core.Name() }

// Incarnation returns how many times the process has started.
func (p *Process) Incarnation() int { return p.core.Incarnation() }

// Report records an error in the journal.
func (p *Process) Report(err error) { p.core.Report(err) }

// Settled marks the main function as only waiting from now on, so that Mains does not count it.
func (p *Process) Settled() { p.core.Settled() }

// IsAwake reports whether the given incarnation is alive, and has not been frozen or had a
// goroutine paused within that duration.
func (p *Process) IsAwake(inst int, within time.Duration) bool { return p.core.IsAwake(inst, within) }

// IsAlive reports whether the incarnation of the process has not died.
func (p *Process) IsAlive(inst int) bool { return p.core.IsAlive(inst) }

// Contact lets the user code of one incarnation add remarks to the journal, and call external
// systems that are neither processes nor databases.
type Contact struct{ connection }

// Contact returns the Contact of the current incarnation.
func (p *Process) Contact() *Contact { return &Contact{connection{p, p.instance}} }

// Here blocks while the process cannot run: until it thaws if it is frozen, and until the run is
// over if it is dead.
func (c *Contact) Here() { c.inst.Here() }

// Call calls an external system, such as a bank, under the same faults as a database command. The
// function at is the remote side and returns the reply's status. It may block, runs one call at a
// time, and continues if the process dies. The error wraps ErrNoAnswer if the request or the reply
// was lost, and ErrRefused if the request was rejected. Other faults of an HTTP API have errors of
// their own. If ctx is done, it is the cause.
func (c *Contact) Call(ctx context.Context, point, what string, at func() (status int64)) error {
	return c.inst.Call(ctx, point, what, at)
}

// Remark adds a note to the journal. It blocks like Here.
func (c *Contact) Remark(text string) { c.inst.Remark(text) }

// Report is Remark, and calls apply in the same step. apply must not block. Once Report has begun,
// the process dies only after it has returned, unless another goroutine panics or calls os.Exit.
func (c *Contact) Report(text string, apply func()) { c.inst.Report(text, apply) }
