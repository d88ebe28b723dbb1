package chaos

import (
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim/wire"
)

// admit takes the connections of a life until its gate is closed.
func (l *life) admit() {
	for {
		client, err := l.gate.Accept()
		if err != nil {
			return
		}
		k := &link{life: l, client: client}
		if !l.keep(k) {
			_ = client.Close()
			continue
		}
		l.run.tasks.Go(func() {
			defer l.forget(k)
			k.serve()
		})
	}
}

// link is one connection of a process to the database. The process's end is a client, the other
// end leads to the primary.
type link struct {
	*life
	client  net.Conn
	server  net.Conn    // nil as long as nobody has asked for anything
	writing atomic.Bool // the server is at work on something that lasts
}

func (k *link) serve() {
	defer k.close()
	for {
		request, err := wire.ReadFrame(k.client)
		if err != nil || k.isOver() || k.isCutOff() {
			return
		}
		if !k.pass(request) {
			return
		}
	}
}

func (k *link) close() {
	_ = k.client.Close()
	if k.server != nil {
		_ = k.server.Close()
	}
}

// greetings are the commands by which drivers watch a server.
var greetings = []string{"hello", "isMaster", "ismaster"}

// pass lets a command through, with the faults that strike it. It reports whether the connection
// goes on.
func (k *link) pass(request wire.Frame) (goesOn bool) {
	body, err := request.Body()
	if err != nil {
		return false
	}
	if request.OneWay() {
		return k.connected() && k.send(request)
	}
	request.AskOnce()
	if slices.Contains(greetings, body[0].Key) {
		return k.greet(request)
	}
	k.mu.Lock()
	k.asked = true
	k.mu.Unlock()
	if !matters(body) {
		answer, _ := k.exchange(request)
		return answer != nil && k.answer(answer)
	}
	if where := document.Text(body, "$db"); isStep(body) && where != k.run.database.Name() && where != "admin" {
		k.run.complain(fmt.Errorf("%w: %s works on the database %q, but its connection string names %q; set --database", ErrWorker, k.name, where, k.run.database.Name()))
		return false
	}
	k.run.busy.RLock()
	defer k.run.busy.RUnlock()
	c := k.run.record.ask(k.life, request, body)
	var reply wire.Frame
	var said bson.D
	k.writing.Store(c.writes)
	fate := k.around(c.point, c.task, func() {
		asked := time.Now()
		if reply, said = k.exchange(request); said != nil {
			k.run.record.applied(c, said)
		}
		if took := time.Since(asked); took > k.run.lease()/4 { // so may the answer to a heartbeat
			k.run.stoodStill(took)
		}
	}, func() { _ = k.client.Close() })
	k.writing.Store(false)
	if fate == refused {
		if reply, err = request.Reply(conflict); err != nil {
			return false
		}
		said = conflict
	}
	if reply == nil {
		return false
	}
	if fate == lost {
		k.answer(reply[:len(reply)/2]) // it breaks off
		return false
	}
	k.run.record.returned(c, said)
	return k.answer(reply) && !isDeposed(said)
}

// conflict is how a server gives a write up because of another one.
var conflict = bson.D{
	{Key: "ok", Value: 0.0}, {Key: "errmsg", Value: "injected write conflict"}, {Key: "code", Value: int32(112)},
	{Key: "codeName", Value: "WriteConflict"},
}

// greet answers as if this gate were a replica set of one, so that the driver stays on this side
// of it.
func (k *link) greet(request wire.Frame) (goesOn bool) {
	_, hello := k.exchange(request)
	if hello == nil {
		return false
	}
	gate := k.client.LocalAddr().String()
	primary := isWritable(hello)
	hello = slices.DeleteFunc(hello, func(e bson.E) bool {
		return slices.Contains([]string{"hosts", "passives", "arbiters", "primary", "me", "compression"}, e.Key)
	})
	if !k.run.database.isRouter() {
		hello = append(hello, bson.D{{Key: "hosts", Value: bson.A{gate}}, {Key: "me", Value: gate}}...)
		if primary {
			hello = append(hello, bson.E{Key: "primary", Value: gate})
		}
	}
	reply, err := request.Reply(hello)
	// behind a server that is not the primary any more there is another one
	return err == nil && k.answer(reply) && primary
}

// exchange asks the server. There is no reply if it cannot be reached.
func (k *link) exchange(request wire.Frame) (reply wire.Frame, body bson.D) {
	if !k.connected() || !k.send(request) {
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

func (k *link) connected() bool {
	if k.server != nil {
		return true
	}
	server, err := k.run.database.dial(k.run.context)
	if err != nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.server = server
	return !k.over || k.writing.Load()
}

func (k *link) send(request wire.Frame) bool {
	_, err := k.server.Write(request)
	return err == nil
}

func (k *link) answer(reply wire.Frame) bool {
	_, err := k.client.Write(reply)
	return err == nil
}

// deposed are the codes of servers that are not, or not any more, the primary. Source: the drivers'
// specification "Server Discovery and Monitoring", "not writable primary" and "node is recovering".
var deposed = []int64{10107, 13435, 10058, 11600, 11602, 13436, 189, 91}

func isDeposed(reply bson.D) bool {
	code := document.Integer(document.Get(reply, "code"))
	if concern, failed := document.Get(reply, "writeConcernError").(bson.D); failed {
		code = document.Integer(document.Get(concern, "code"))
	}
	return slices.Contains(deposed, code)
}

// cut ends the connections of a life, and those behind them on which nothing is being written.
func (l *life) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range l.links {
		_ = k.client.Close()
		if k.server != nil && !k.writing.Load() {
			_ = k.server.Close()
		}
	}
}

func (l *life) keep(k *link) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.over || l.run.record.now() < l.process.cutUntil {
		return false
	}
	l.links = append(l.links, k)
	return true
}

func (l *life) forget(k *link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.links = slices.DeleteFunc(l.links, func(other *link) bool { return other == k })
}

func (l *life) isCutOff() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.run.record.now() < l.process.cutUntil
}

// cutOff keeps a machine away from the database. A restart of its process does not end it.
func (l *life) cutOff(span time.Duration) {
	l.mu.Lock()
	l.process.cutUntil = l.run.record.now() + span
	l.mu.Unlock()
	l.cut()
}
