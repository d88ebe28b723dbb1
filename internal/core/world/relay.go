package world

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Relay carries requests to a store, one at a time and through the faults. It is for package
// simtest, and needs Config.Kernel.
type Relay struct {
	// KeepDeadSessions is that of backend.Config.
	KeepDeadSessions bool

	world         *World
	store         backend.Store
	kind, address string // known once a process has sent a request
	failover      faults.Kind
	fail          func(error)
	conns         []*relayConn
	timeout       *timer // at the store's next timeout
	due           time.Time
	busy          bool                // the store is running
	services      *bubble.Incarnation // wakes the scheduler
}

// Relay connects a store. fail receives protocol errors.
func (w *World) Relay(store backend.Store, failover faults.Kind, fail func(error)) *Relay {
	r := &Relay{world: w, store: store, failover: failover, fail: fail, services: w.bubble.NewIncarnation(0)}
	w.relays = append(w.relays, r)
	return r
}

// Dial opens a connection for a process. Connections of the test's own services get no faults.
func (r *Relay) Dial(from *simos.Process, to *simos.Endpoint) *simos.Socket {
	r.world.relayConns++
	c := &relayConn{relay: r, number: r.world.relayConns}
	c.owner, _ = from.Link.(*link)
	c.socket = from.Socket(to, c.write, c.close)
	r.conns, r.address = append(r.conns, c), to.Address()
	if c.owner != nil {
		c.socket.CutFor = func() time.Duration { return c.cutFor(true) }
		c.socket.OnOptions(c.setTimers)
		c.noteSent(&c.client, &c.server) // the handshake
	}
	c.session = r.store.Open(c) // which may push a greeting
	simos.Detached(c.noteCuts)
	return c.socket
}

// Kind returns the first word of the store's injection points, once a process has sent a request.
func (r *Relay) Kind() string { return r.kind }

// Settle resumes the store's blocked requests that can now proceed.
func (r *Relay) Settle() { r.use(func() {}) }

// use runs a store operation, then the requests that it has unblocked.
func (r *Relay) use(run func()) {
	if r.busy {
		run()
		return
	}
	w := r.world
	r.busy = true
	run()
	due := r.store.Settle()
	if r.busy = false; due.Equal(r.due) {
		return
	}
	w.CancelTimer(r.timeout)
	if r.due = due; !due.IsZero() {
		r.timeout = w.After(due.Sub(w.ServerNow()), r.Settle)
	}
}

// useDirectly is use for a goroutine that may run while the scheduler sleeps.
func (r *Relay) useDirectly(run func()) {
	simos.Detached(func() {
		w := r.world
		ready, timeout := len(w.ready), r.timeout
		if r.use(run); len(w.ready) != ready || r.timeout != timeout {
			r.services.Post(func() {})
		}
	})
}

// Disconnect aborts the sessions of all processes, which releases their locks.
func (r *Relay) Disconnect() {
	for _, c := range r.conns {
		if c.owner != nil {
			c.abort()
		}
	}
	r.conns = slices.DeleteFunc(r.conns, func(c *relayConn) bool { return c.owner != nil })
}

// processEnded ends the sessions that a process had closed before its last request left. They wait
// for a task that will never run, and the kernel has no socket left to close.
func (r *Relay) processEnded(inst *Instance) {
	for _, c := range r.conns {
		if c.owner != nil && c.owner.Instance == inst && c.closed && !c.ended {
			inst.goroutines.Post(c.hangUp)
		}
	}
}

// Close aborts every session and closes the store.
func (r *Relay) Close() {
	for _, c := range r.conns {
		c.session.Abort()
	}
	r.store.Close()
}
