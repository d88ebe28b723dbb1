package world

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// relayConn is one connection to a store. As with TCP, a stall or a partition delays data, and what
// was sent arrives even if the sender has given up or died, unless TCP's timers end the connection.
type relayConn struct {
	relay   *Relay
	owner   *link // nil for the test's own services
	socket  *simos.Socket
	session backend.Session
	number  int // in the run

	unparsed []byte
	queue    []*relayed // the first is in flight
	held     []byte     // its reply, and what the server has pushed since

	closed bool // by the client
	ended  bool // the server takes no more requests

	client, server tcpEnd
	outage         tcpOutage // the last one
}

// relayed is a queued or in-flight request.
type relayed struct {
	backend.Request
	stage   relayStage
	call    Call
	caller  Caller
	errText string
	waited  bool // Run has returned, so a reply has to restart runDirectly
}

type relayStage int

const (
	atClient relayStage = iota
	inTransit
	atServer
	replied
)

func (c *relayConn) at(stage relayStage) bool { return len(c.queue) > 0 && c.queue[0].stage == stage }

// write runs on the client's goroutine.
func (c *relayConn) write(data []byte) error {
	if c.interrupted() {
		simos.Detached(func() { c.noteSent(&c.client, &c.server) })
	}
	if c.ended {
		return nil // the next read fails
	}
	by := c.relay.world.Hooks.caller()
	idle := len(c.queue) == 0
	for c.unparsed = append(c.unparsed, data...); len(c.unparsed) > 0; {
		request, length, err := c.session.Parse(c.unparsed)
		if err != nil {
			c.relay.fail(err)
			return err
		}
		if length == 0 {
			break
		}
		c.unparsed, c.queue = c.unparsed[length:], append(c.queue, &relayed{Request: request, caller: by})
	}
	switch {
	case c.owner == nil:
		return c.writeDirectly()
	case idle && len(c.queue) > 0:
		c.owner.goroutines.Post(c.next)
	}
	c.flush()
	return nil
}

// writeDirectly runs the requests of the test's own code. A check's request must not block.
func (c *relayConn) writeDirectly() (err error) {
	r, isCheck := c.relay, simos.Current() == nil
	r.useDirectly(func() {
		if c.runDirectly(); c.at(atServer) {
			r.store.Settle()
		}
		if isCheck && c.at(atServer) && !c.ended {
			err = fmt.Errorf("%s: %w", c.queue[0].Text, backend.ErrWouldBlock)
			c.abort()
		}
	})
	if err != nil && r.world.ended != "" { // a final check cannot be deferred
		r.fail(err)
	}
	return err
}

func (c *relayConn) runDirectly() {
	for c.at(atClient) && !c.ended {
		r := c.queue[0]
		r.stage = atServer
		r.Run(false)
		r.waited = true
	}
}

// next starts a task for the first request.
func (c *relayConn) next() {
	if c.hangUp(); len(c.queue) > 0 && !c.ended && !c.owner.dead && !c.client.gone {
		c.relay.world.Spawn(c.owner.process, cmp.Or(c.queue[0].Point, "protocol"), c.exchange)
	}
}

func (c *relayConn) exchange() {
	c.socket.Received()
	w, t := c.owner.begin()
	r, due := c.queue[0], dueFaults(nil)
	r.call = Call{w, t, externalPeer, Message{Point: r.Point, Kind: r.Text, Op: r.Op}}
	if t.caller, t.sending = r.caller, true; r.Point != "" {
		c.relay.name(r.Request)
		r.call.issue()
		c.annotate(t, "")
		due = w.CountHit(t, r.Point)
	}
	lost := c.roundTrip(r, due)
	if c.client.gone {
		r.errText = lostConnection // and the server has yet to learn of it
	} else if lost != "" {
		if lost == truncatedReply {
			c.socket.Deliver(c.held[:len(c.held)/2])
		}
		r.errText, c.held = lost, nil
		c.socket.End(lost != truncatedReply)
		c.endSession()
	} else if c.closed {
		r.errText = clientGone
	}
	if r.Point != "" {
		r.call.reply(journal.Answered, 0, r.errText)
		c.inject(due, faults.After)
	}
	if r.stage == replied {
		w.wakes = append(w.wakes, wake{c.owner.Instance, c.deliver, true})
	}
}

const (
	clientGone     = "the client has closed the connection"
	truncatedReply = "the reply was cut short"
)

// roundTrip returns why there is no reply, or "".
func (c *relayConn) roundTrip(r *relayed, due dueFaults) (lost string) {
	w, t := c.owner.begin()
	if c.inject(due, faults.Before) {
		return lostRequest
	}
	r.stage = inTransit
	c.noteCuts() // a cut may name the store's kind, which only a request shows
	c.noteSent(&c.client, &c.server)
	if delay := c.delay(t, false); delay > 0 {
		w.HoldRun(delay, c.arrive)
	} else {
		c.arrive()
	}
	for r.stage != replied && !c.ended && !c.client.gone {
		t.Suspend()
	}
	switch {
	case r.stage != replied && c.closed:
		return clientGone
	case r.stage != replied:
		return lostConnection
	case c.inject(due, faults.Unanswered):
		return lostReply
	}
	if _, truncated := t.Injected(faults.TruncateReply); truncated {
		return truncatedReply
	}
	for until := w.now + c.delay(t, true); w.now < until; {
		t.sleep(context.Background(), until-w.now, nil)
	}
	if c.server.gone {
		return lostConnection
	}
	return ""
}

// delay is how long stalls and partitions hold the next packet back.
func (c *relayConn) delay(t *Task, reply bool) time.Duration {
	delay := max(t.delay, c.owner.PartitionedFor(), c.cutFor(reply))
	t.delay = 0
	return delay
}

// cutFor is how much longer a cut link holds back requests, or else replies. A plan names the store
// by its kind or by its address.
func (c *relayConn) cutFor(reply bool) time.Duration {
	w, process := c.relay.world, c.owner.process.name
	if reply {
		return max(w.cutFor(c.relay.kind, process), w.cutFor(c.relay.address, process))
	}
	return max(w.cutFor(process, c.relay.kind), w.cutFor(process, c.relay.address))
}

// name notes the kind of the store. Of several of a kind, each is a peer of its own.
func (r *Relay) name(request backend.Request) {
	r.kind = string(faultspec.BackendOf(request.Point))
	sibling := func(other *Relay) bool { return other != r && other.failover == r.failover }
	if request.Op != nil && slices.ContainsFunc(r.world.relays, sibling) {
		request.Op.Peer = r.address
	}
}

// inject is World.inject plus the store's own failover.
func (c *relayConn) inject(due dueFaults, position faults.Position) (lost bool) {
	w, t := c.owner.begin()
	i := slices.IndexFunc(due, func(p *faultspec.Planned[faults.Fault]) bool {
		return p.Fault.Kind == c.relay.failover && p.Fault.Position == position
	})
	if i >= 0 {
		fault := due[i].Fault
		due[i].Done = true
		w.recordFault(t, fault)
		c.relay.use(func() {
			c.relay.Disconnect()
			c.relay.store.Failover(fault)
		})
	}
	return w.Inject(t, due, position) || i >= 0
}

func (c *relayConn) arrive() {
	if r := c.queue[0]; !c.ended && !c.client.gone {
		r.stage = atServer
		w := c.relay.world
		if slow, is := c.Injected(faults.SlowCommit); is {
			w.HoldRun(slow.Span, func() {}) // the commit may outlive its client
		}
		if _, is := c.Injected(faults.ReadOnlyFailover); is {
			c.relay.demote()
		}
		c.relay.use(func() { r.Run(slices.Contains(w.refusals, r.Point)) })
		c.hangUp()
	}
}

// Injected implements backend.Client.
func (c *relayConn) Injected(kind faults.Kind) (faults.Fault, bool) {
	return c.queue[0].call.Task.Injected(kind)
}

// Reply implements backend.Client.
func (c *relayConn) Reply(reply backend.Reply) {
	w, r := c.relay.world, c.queue[0]
	if c.owner == nil {
		c.socket.Deliver(reply.Data)
		if c.queue = c.queue[1:]; len(c.queue) > 0 && r.waited {
			w.After(0, func() { c.relay.use(c.runDirectly) })
		}
		return
	}
	c.resume()
	c.noteSent(&c.server, &c.client)
	r.stage, r.errText, c.held = replied, reply.Error, reply.Data
	w.changes++
	switch {
	case r.Point != "":
		r.call.reply(journal.Applied, reply.Rows, reply.Error)
		c.annotate(r.call.Task, reply.Values)
		w.RecordTask(journal.Remarked, r.call.Task, &journal.Remark{Text: cmp.Or(reply.Error, reply.Text)})
	case reply.Error != "" && r.Text != "":
		if w.Hooks.Calling != nil {
			w.Hooks.Calling(len(w.journal.Events), r.caller)
		}
		w.RecordTask(journal.Remarked, r.call.Task, &journal.Remark{Text: r.Text + " → " + reply.Error})
	}
}

// annotate records the session of a task's request, and the first values of its result.
func (c *relayConn) annotate(t *Task, values string) {
	c.relay.world.annotate(t.id, journal.Statement{Session: c.number, Values: values})
}

func (w *World) annotate(task int, statement journal.Statement) {
	j := w.journal
	if j.Statements == nil {
		j.Statements = map[int]journal.Statement{}
	}
	j.Statements[task] = statement
}

// resume wakes the task that waits for the server.
func (c *relayConn) resume() {
	waits := c.owner != nil && !c.owner.dead && !c.client.gone && (c.at(inTransit) || c.at(atServer))
	if w := c.relay.world; waits && w.ended == "" && c.queue[0].call.Task != w.current {
		w.MakeReady(c.queue[0].call.Task)
	}
}

func (c *relayConn) deliver() {
	c.socket.Deliver(c.held)
	if c.queue, c.held = c.queue[1:], nil; c.ended {
		c.socket.End(false)
	}
	c.next()
}

// Push implements backend.Client.
func (c *relayConn) Push(data []byte) {
	if c.drops(data) {
		return
	}
	c.noteSent(&c.server, &c.client)
	if c.at(replied) {
		c.held = append(c.held, data...)
	} else {
		c.socket.Deliver(data)
	}
}

// Note implements backend.Client.
func (c *relayConn) Note(text string) {
	if c.owner != nil && c.relay.world.ended == "" {
		c.owner.Note(text)
	}
}

// IsIdle implements backend.Client.
func (c *relayConn) IsIdle() bool {
	isOpen := !c.closed && !c.ended && !c.client.gone
	return c.owner != nil && !c.owner.dead && isOpen && len(c.queue) == 0
}

// Drop implements backend.Client.
func (c *relayConn) Drop() {
	if !c.ended && !c.at(replied) {
		c.socket.End(false)
		c.resume()
	}
	c.ended = true
	c.setTimers()
}

func (c *relayConn) abort() {
	c.session.Abort()
	c.Drop()
}

// close runs on the client's goroutine, or on the one that kills its process.
func (c *relayConn) close() {
	if c.owner == nil {
		c.relay.useDirectly(c.abort)
		return
	}
	span, vanished := c.socket.Vanished()
	c.owner.goroutines.Post(func() {
		if vanished && c.relay.KeepDeadSessions {
			c.vanish(span)
		}
		c.closed = true
		c.setTimers()
		c.hangUp()
	})
}

// hangUp tells the server that the connection is closed, after the requests already sent.
func (c *relayConn) hangUp() {
	sending := c.at(inTransit) || (c.at(atClient) && !c.owner.dead)
	switch delay := max(c.owner.PartitionedFor(), c.cutFor(false)); {
	case !c.closed || c.ended || c.isAbandoned():
	case sending && !c.client.gone:
	case delay > 0:
		c.relay.world.After(delay, c.hangUp)
	default:
		c.endSession()
	}
}

func (c *relayConn) endSession() {
	c.socket.Received()
	if !c.ended {
		c.Drop()
		c.relay.use(c.session.Hangup)
	}
}
