package world

// TCP's timers on a connection to a store. Each end gives up by itself, and the other learns of
// that only when a packet of its own is answered with a reset. No probe is simulated: a timer is
// set only for the moment at which an end fails, so other runs take no extra step.

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// delayedAck is how long Linux waits for a reply that can carry the acknowledgement of a request.
const delayedAck = 40 * time.Millisecond

// tcpEnd is the client or the server of a connection.
type tcpEnd struct {
	heard   time.Duration // when data of the peer last arrived
	sent    time.Duration // when it sent its oldest unacknowledged data, or else its last
	unacked bool
	gone    bool // it has dropped the connection, and the peer was not told
	timer   *timer
}

// tcpOutage is a time in which packets are lost in at least one direction.
type tcpOutage struct{ began, until time.Duration }

// failure returns when and how the end loses its connection, or Never.
func (e *tcpEnd) failure(t simos.Timeouts, o tcpOutage, peerGone bool) (time.Duration, error) {
	var givesUp, getsThrough time.Duration
	switch {
	case e.unacked: // which stops the probes
		givesUp = e.sent + t.Send
		getsThrough = max(e.sent, o.until)
	case t.KeepAlive:
		firstLost := nextTick(e.heard+t.Idle, max(t.Idle, t.Interval), o.began)
		givesUp = firstLost + t.Probing
		getsThrough = nextTick(firstLost, t.Interval, o.until)
	default:
		return Never, nil
	}
	switch {
	case peerGone && getsThrough < givesUp:
		return getsThrough, simos.ErrReset
	case peerGone, givesUp < o.until:
		return givesUp, simos.ErrTimedOut
	}
	return Never, nil
}

// nextTick returns the earliest of first, first+period and so on that is not before from.
func nextTick(first, period, from time.Duration) time.Duration {
	return first + (max(0, from-first) + period - 1).Truncate(period)
}

// linksCut starts the timers of the connections that a new partition cuts.
func (w *World) linksCut() {
	w.config.Kernel.LinksCut()
	for _, r := range w.relays {
		for _, c := range r.conns {
			c.noteCuts()
		}
	}
}

func (c *relayConn) noteCuts() {
	if c.owner == nil {
		return
	}
	if left := max(c.owner.PartitionedFor(), c.cutFor(false), c.cutFor(true)); left > 0 {
		c.interrupt(c.relay.world.trueNow() + left)
	}
}

// interrupted reports whether data that is sent now gets no acknowledgement.
func (c *relayConn) interrupted() bool {
	return c.client.gone || c.server.gone || c.relay.world.trueNow() < c.outage.until
}

// interrupt begins an outage, or prolongs it.
func (c *relayConn) interrupt(until time.Duration) {
	if !c.interrupted() {
		if c.ended {
			return
		}
		c.outage.began = c.relay.world.trueNow()
		c.server.unacked = c.at(replied)
		c.client.unacked = c.at(replied) && c.outage.began-c.client.sent < delayedAck
		if c.server.unacked {
			c.server.sent = c.outage.began
		}
	}
	c.outage.until = max(c.outage.until, until)
	c.setTimers()
}

// noteSent is called when an end sends data.
func (c *relayConn) noteSent(from, to *tcpEnd) {
	now := c.relay.world.trueNow()
	if !c.interrupted() {
		from.sent = now
		from.heard = now // the acknowledgement
		to.heard = now
		return
	}
	if !from.unacked {
		from.unacked = true
		from.sent = now
	}
	if !from.gone && max(c.owner.PartitionedFor(), c.cutFor(from == &c.server)) <= 0 {
		to.heard = now // only the other direction is cut
	}
	c.setTimers()
}

// setTimers follows each change to what the timers depend on.
func (c *relayConn) setTimers() {
	if !c.interrupted() || c.relay.world.ended != "" {
		return
	}
	at, clientCause := c.client.failure(c.socket.Timeouts(), c.outage, c.server.gone)
	if c.client.gone || (c.closed && (c.ended || !c.client.unacked)) {
		at = Never
	}
	c.setTimer(&c.client, at, func() { c.failClient(clientCause) })

	var options backend.TCPTimers
	if prober, ok := c.session.(backend.Prober); ok {
		options = prober.TCPTimers()
	}
	at, serverCause := c.server.failure(simos.ServerTimeouts(options), c.outage, c.isAbandoned())
	if c.ended {
		at = Never
	}
	c.setTimer(&c.server, at, func() { c.failServer(serverCause) })
}

func (c *relayConn) setTimer(e *tcpEnd, at time.Duration, fail func()) {
	r := c.relay
	w := r.world
	w.CancelTimer(e.timer)
	if at != Never {
		e.timer = w.After(at-w.now, fail)
		r.services.Post(func() {}) // the scheduler may be asleep until a later timer
	}
}

// isAbandoned reports whether only the server's own timers can tell it that the client is gone.
func (c *relayConn) isAbandoned() bool { return c.client.gone && c.relay.KeepDeadSessions }

// vanish makes the client's host unreachable for the span, or with 0 for good.
func (c *relayConn) vanish(span time.Duration) {
	until := Never
	if span > 0 {
		until = c.relay.world.trueNow() + span
	}
	c.interrupt(until)
	c.client.gone = true
}

func (c *relayConn) failClient(cause error) {
	c.Note("TCP ends its connection to " + c.relay.address + ": " + cause.Error())
	c.socket.Fail(cause)
	c.resume()
	c.client.gone = true
	c.closed = true
	c.setTimers()
	c.hangUp()
}

func (c *relayConn) failServer(cause error) {
	c.Note("TCP ends its connection at " + c.relay.address + ", and it is not told: " + cause.Error())
	c.socket.Silence()
	c.server.gone = true
	c.relay.world.changes++
	c.endSession()
}
