// Package host is the engine's interface to the machine: clocks, IDs, tasks, sleeping and waking.
// It is the engine's own; users want [github.com/fencepost-sim/fencepost/engine].
//
// # Turns
//
// Tasks of one host are scheduled cooperatively. The right to run is called the turn. A task holds
// it until it calls Sleep, Signal.Wait or GiveWay, or ends. Between those calls no other task of
// the host runs, so engine code needs no locks. In production the turn is a lock passed between
// goroutines, and in a simulation tasks are coroutines. The simulator can therefore explore every
// interleaving that production can have.
//
// Work that may run in parallel, such as a database call or a user's handler, is passed to GiveWay.
package host

import (
	"context"
	"time"
)

// Host replaces the engine's direct use of the Go runtime. The caller of any method except Enter,
// and of a Signal's methods, must hold the turn.
type Host interface {
	// Now is the wall clock of this process. It can be wrong, and it can step back.
	Now() time.Time
	// Monotonic is the time since an arbitrary start, on a clock that never steps back.
	// Leases are measured against it.
	Monotonic() time.Duration
	// NewID returns a new UUIDv7 in its textual form.
	NewID() string
	// Go starts a task, which waits for its first turn. The name is for diagnostics.
	Go(name string, task func())
	// Sleep yields the turn for at least the duration. It returns early with context.Cause(ctx)
	// when ctx is done.
	Sleep(ctx context.Context, duration time.Duration) error
	// NewSignal returns a Signal that belongs to this host.
	NewSignal() Signal
	// GiveWay releases the turn, runs the function, and reacquires the turn before it returns.
	GiveWay(outside func())
	// Enter acquires the turn, runs the function on the caller's goroutine, and releases the turn.
	// It is for code that does not hold the turn: callers of the public API, and user handlers
	// inside GiveWay.
	Enter(inside func())
}

// Signal is a condition variable for tasks. A Broadcast without waiters has no effect, so check the
// condition before waiting. No other task runs between the check and Wait.
type Signal interface {
	// Wait yields the turn until the next Broadcast (true), or until the timeout has passed or ctx
	// is done (false). A negative timeout means no timeout.
	Wait(ctx context.Context, timeout time.Duration) bool
	// Broadcast wakes all current waiters. They run when they get the turn.
	Broadcast()
}

// Killed is the panic value that unwinds a killed simulated process. Code that recovers panics of
// user functions must pass each recovered value to Rethrow first, since a killed process must not
// keep running.
type Killed struct{}

// Error is what Go prints if the panic ends the program.
func (Killed) Error() string {
	return "the simulated process was killed, and this goroutine cannot be unwound: it is none of the simulator's, " +
		"or it recovered the panic and panicked again (goroutines of your own may not use the simulated world; p.Go starts tasks of it)"
}

// Rethrow panics again if value is [Killed], and otherwise does nothing.
func Rethrow(value any) {
	if _, dead := value.(Killed); dead {
		panic(value)
	}
}
