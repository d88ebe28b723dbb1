package rig

// The proxy between a process and MongoDB.

import (
	"cmp"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
)

// Exchange is one command of a process, which has not reached the server yet.
type Exchange struct {
	*mongocmd.Command
	// Request is what Send sends. It may be changed in place.
	Request wire.Frame
	// Reply is nil until there is one.
	Reply bson.D

	conn  *proxyConn
	frame wire.Frame // of the reply
}

// Send sends the command, and waits for its reply. Reply stays nil if the connection fails.
func (x *Exchange) Send() { x.frame, x.Reply = x.conn.exchange(x.Request) }

// SetReply gives the process another reply.
func (x *Exchange) SetReply(body bson.D) {
	frame, err := x.Request.Reply(body)
	if err != nil {
		x.frame, x.Reply = nil, nil
		return
	}
	x.frame, x.Reply = frame, body
}

// HangUp closes the process's connection. The command can still be sent.
func (x *Exchange) HangUp() { _ = x.conn.client.Close() }

// acceptConnections serves the process's proxy until its listener is closed.
func (p *Process) acceptConnections() {
	for {
		client, err := p.proxy.Accept()
		if err != nil {
			return
		}
		k := &proxyConn{Process: p, client: client}
		if !p.register(k) {
			_ = client.Close()
			continue
		}
		p.rig.Go(func() {
			defer p.unregister(k)
			k.serve()
		})
	}
}

// proxyConn is one proxied connection between a process and the primary.
type proxyConn struct {
	*Process
	client  net.Conn
	server  net.Conn    // nil until the first request
	writing atomic.Bool // a write is in flight on the server
	// isMonitor says that the last request was a hello.
	isMonitor atomic.Bool
	// wantsNoReply says that the current request is a write with w: 0.
	wantsNoReply bool
}

func (k *proxyConn) serve() {
	defer k.close()
	for {
		request, err := wire.ReadFrame(k.client)
		if err != nil || k.IsDead() || k.isPartitioned() {
			return
		}
		if !k.forward(request) {
			return
		}
	}
}

func (k *proxyConn) close() {
	_ = k.client.Close()
	if k.server != nil {
		_ = k.server.Close()
	}
}

// forward relays a command through the observer. It reports whether the connection stays open.
func (k *proxyConn) forward(request wire.Frame) (keepOpen bool) {
	body, err := request.Body()
	if err != nil || len(body) == 0 {
		return false
	}
	x := &Exchange{Command: mongocmd.Parse(body), Request: request, conn: k}
	k.wantsNoReply = request.OneWay() && x.IsWrite()
	if k.wantsNoReply && x.askForReply() != nil {
		return false
	}
	x.Request, x.Command, err = k.rig.Database.confine(k.rig.Context, x.Request, x.Command)
	if err = cmp.Or(k.escapeError(), err); err != nil {
		k.rig.Fail(err)
		return false
	}
	if x.Request.OneWay() {
		return k.ensureConnected() && k.send(x.Request)
	}
	x.Request.AskOnce()
	k.isMonitor.Store(x.IsHello())
	if x.IsHello() {
		return k.forwardHello(x.Request)
	}
	if x.Verb == "getMore" { // on a change stream it waits for a write
		clock.ExpectSilence(k.client)
	}
	k.sentCommand.Store(true)
	k.writing.Store(x.IsWrite())
	isLost := k.Observer.Command(x)
	k.writing.Store(false)
	switch {
	case x.frame == nil:
		return false
	case isLost:
		k.answer(x.frame[:len(x.frame)/2]) // a truncated reply
		return false
	}
	return k.answer(x.frame) && !mongocmd.IsNotPrimary(x.Reply)
}

// askForReply turns a write with w: 0 into one with w: 1. Only a reply tells what it has done.
func (x *Exchange) askForReply() (err error) {
	x.Body = mongocmd.With(x.Body, bson.D{{Key: "w", Value: 1}}, "writeConcern")
	x.Request, err = withBody(x.Request, x.Body)
	if err == nil {
		x.Request.AskForReply()
	}
	return err
}

// forwardHello rewrites hello to describe the proxy as a single-member replica set, so that the
// driver does not bypass it. Without a topologyVersion the driver polls: the proxy does not stream
// replies, and Node's driver would take a single one for a failed heartbeat.
func (k *proxyConn) forwardHello(request wire.Frame) (keepOpen bool) {
	_, hello := k.exchange(request)
	if hello == nil {
		return false
	}
	address := k.client.LocalAddr().String()
	primary := isWritable(hello)
	hello = slices.DeleteFunc(hello, func(e bson.E) bool {
		return slices.Contains([]string{"hosts", "passives", "arbiters", "primary", "me", "compression", "topologyVersion"}, e.Key)
	})
	if !k.rig.Database.isRouter() {
		hello = append(hello, bson.D{{Key: "hosts", Value: bson.A{address}}, {Key: "me", Value: address}}...)
		if primary {
			hello = append(hello, bson.E{Key: "primary", Value: address})
		}
	}
	reply, err := request.Reply(hello)
	// After a step-down, close so that the next connection reaches the new primary.
	return err == nil && k.answer(reply) && primary
}

// exchange sends a request to the server and reads the reply. It returns nil on any failure.
func (k *proxyConn) exchange(request wire.Frame) (reply wire.Frame, body bson.D) {
	if !k.ensureConnected() || !k.send(request) {
		return nil, nil
	}
	reply, err := wire.ReadFrame(k.server)
	if err != nil {
		return nil, nil
	}
	if body, err = reply.Body(); err != nil {
		return nil, nil
	}
	return reply, body
}

func (k *proxyConn) ensureConnected() bool {
	if k.server != nil {
		return true
	}
	server, err := k.rig.Database.dial(k.rig.Context)
	if err != nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.server = server
	return !k.IsDead() || k.writing.Load()
}

func (k *proxyConn) send(request wire.Frame) bool {
	_, err := k.server.Write(request)
	return err == nil
}

func (k *proxyConn) answer(reply wire.Frame) bool {
	if k.wantsNoReply {
		clock.ExpectSilence(k.client)
		return true
	}
	_, err := k.client.Write(reply)
	return err == nil
}

// closeConnections closes all client connections, and the server connections with no write in
// flight. With sparesMonitors it leaves those of the driver's monitors.
func (p *Process) closeConnections(sparesMonitors bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, k := range p.conns {
		if sparesMonitors && k.isMonitor.Load() {
			continue
		}
		_ = k.client.Close()
		if k.server != nil && !k.writing.Load() {
			_ = k.server.Close()
		}
	}
}

func (p *Process) register(k *proxyConn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.IsDead() || p.rig.Now() < p.partitionedUntil {
		return false
	}
	p.conns = append(p.conns, k)
	return true
}

func (p *Process) unregister(k *proxyConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns = slices.DeleteFunc(p.conns, func(other *proxyConn) bool { return other == k })
}

func (p *Process) isPartitioned() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rig.Now() < p.partitionedUntil
}

// Partition cuts the process off from the database for the span, even across restarts.
func (p *Process) Partition(span time.Duration) {
	p.mu.Lock()
	p.partitionedUntil = p.rig.Now() + span
	p.mu.Unlock()
	// A monitor's connection is closed at its next hello. Only the proxy makes Node's driver poll,
	// and that poll never ends if it is written to a connection that has just been closed.
	p.closeConnections(true)
}
