package player

import (
	"cmp"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// acceptConnections serves the incarnation's proxy until its listener is closed.
func (l *incarnation) acceptConnections() {
	for {
		client, err := l.proxy.Accept()
		if err != nil {
			return
		}
		k := &proxyConn{incarnation: l, client: client}
		if !l.register(k) {
			_ = client.Close()
			continue
		}
		l.run.tasks.Go(func() {
			defer l.unregister(k)
			k.serve()
		})
	}
}

// proxyConn is one proxied connection between a process and the primary.
type proxyConn struct {
	*incarnation
	client  net.Conn
	server  net.Conn    // nil until the first request
	writing atomic.Bool // a write is in flight on the server
	// wantsNoReply says that the current request is a write with w: 0.
	wantsNoReply bool
}

func (k *proxyConn) serve() {
	defer k.close()
	for {
		request, err := wire.ReadFrame(k.client)
		if err != nil || k.isDead() || k.isPartitioned() {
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

var helloCommands = []string{"hello", "isMaster", "ismaster"}

// forward relays a command and injects the faults that are due. It reports whether the connection
// stays open.
func (k *proxyConn) forward(request wire.Frame) (keepOpen bool) {
	body, err := request.Body()
	if err != nil || len(body) == 0 {
		return false
	}
	if body[0].Key == "findandmodify" { // the server takes both spellings
		body[0].Key = "findAndModify"
	}
	k.wantsNoReply = request.OneWay() && slices.Contains(writeCommands, body[0].Key)
	if k.wantsNoReply { // only a reply tells what the write has done
		body = withPath(body, []string{"writeConcern"}, bson.D{{Key: "w", Value: 1}}, false)
		if request, err = withBody(request, body); err != nil {
			return false
		}
		request.AskForReply()
	}
	request, body, err = k.run.database.confine(k.run.context, request, body)
	if err = cmp.Or(k.escapeError(), err); err != nil {
		k.run.fail(err)
		return false
	}
	isOwn := k.noteWrites(body)
	if request.OneWay() {
		return k.ensureConnected() && k.send(request)
	}
	request.AskOnce()
	if body[0].Key == "getMore" { // on a change stream it waits for a write
		clock.ExpectSilence(k.client)
	}
	if slices.Contains(helloCommands, body[0].Key) {
		return k.forwardHello(request)
	}
	k.mu.Lock()
	k.sentCommand = true
	k.mu.Unlock()
	body = k.run.record.named(k.incarnation, body)
	if err := k.run.refuseForeign(); err != nil {
		k.run.fail(err)
		return false
	}
	if !isTracked(body) {
		return k.forwardUntracked(request)
	}
	if dbName := document.Text(body, "$db"); isStep(body) && dbName != k.run.database.Name() && dbName != "admin" {
		k.run.fail(k.run.wrongDatabase(k.name, dbName))
		return false
	}
	return k.forwardTracked(request, body, isOwn && k.name != publisher)
}

// forwardTracked relays a command that has an injection point. isOwn says that a worker sends it
// to a collection of the service, and not of its queue.
func (k *proxyConn) forwardTracked(request wire.Frame, body bson.D, isOwn bool) (keepOpen bool) {
	k.run.busy.RLock()
	defer k.run.busy.RUnlock()
	c := k.run.record.recordCall(k.incarnation, request, body)
	if trial := k.run.trial.Load(); trial != nil && k.name == publisher && c.writes {
		k.run.faults.arm()
		if trial.skews {
			k.skewClock(request, body, c.point)
		}
	}
	var reply wire.Frame
	var replyBody bson.D
	var err error
	k.writing.Store(c.writes)
	step := k.run.record.commandStep(c.point, body)
	send := func() (effective bool) {
		sent := time.Now()
		if reply, replyBody = k.exchange(request); replyBody != nil {
			k.run.record.applied(c, replyBody)
		}
		if took := time.Since(sent); !isOwn && took > k.run.lease()/4 { // a heartbeat may have been as slow
			k.run.recordStall(took)
		}
		effective = k.run.record.hasEffect(c)
		step.complete(replyBody)
		k.noteCommand(step, isOwn)
		k.run.record.noteVisit(k.incarnation, visit{
			point: c.point, command: true, effective: effective, writes: step.Writes, own: isOwn,
			inTransaction: c.writes && inTransaction(body),
		})
		return effective
	}
	result := k.inExperiment(k.run.context, step, func() effect {
		return k.withFaults(c.point, c.task, send, func() { _ = k.client.Close() })
	})
	k.writing.Store(false)
	if isOwn {
		_, problem := answerOf(c.point, replyBody)
		k.run.record.noteOwnCommand(c.point, problem != "" || result == refused)
	}
	if refusal := refusals[result]; refusal != nil {
		if reply, err = request.Reply(refusal); err != nil {
			return false
		}
		replyBody = refusal
	}
	if reply == nil {
		return false
	}
	if result == lost {
		k.answer(reply[:len(reply)/2]) // a truncated reply
		return false
	}
	k.run.record.returned(c, replyBody)
	return k.answer(reply) && !isNotPrimary(replyBody)
}

// noteCommand adds a command that has run to the trace, unless it is a poll that has found nothing.
// One that has moved a job on keeps the trial from ending.
func (l *incarnation) noteCommand(step *Step, isOwn bool) {
	r := l.run
	if r.trial.Load() == nil {
		return
	}
	life := r.life()
	r.expiring.note(step)
	isBackground := r.record.noteChange(l, step)
	if r.options.Service.Ignored.Has(step.Collection) && !slices.Contains(life.Queue, step.Collection) && !r.record.isPublished(step.Collection) {
		return
	}
	isLeftOut := slices.Contains(life.LeftOut, step.Collection)
	if step.Changes && l.name != publisher && !isBackground && !isLeftOut && (isOwn || r.record.isForeign()) {
		r.record.noteActivity()
	}
	isIdle := life.background[step.Name] || (!step.Changes && (life.polls[step.Name] || isLeftOut))
	isOurSetup := l.name == publisher && !l.opaque && step.Name != string(protocol.Publish)
	if step.Name != "" && !isIdle && !isOurSetup {
		l.trace(*step)
	}
}

// refusals has the replies to commands that a fault fails without running them.
var refusals = map[effect]bson.D{
	conflicted: {
		{Key: "ok", Value: 0.0}, {Key: "errmsg", Value: "injected write conflict"}, {Key: "code", Value: int32(112)},
		{Key: "codeName", Value: "WriteConflict"}, {Key: "errorLabels", Value: bson.A{"TransientTransactionError"}},
	},
	refused: {
		{Key: "ok", Value: 0.0}, {Key: "errmsg", Value: "injected refusal"}, {Key: "code", Value: int32(codeUnauthorized)},
		{Key: "codeName", Value: "Unauthorized"},
	},
}

// forwardUntracked relays a command that is no step. Its reply may be that of a change stream.
func (k *proxyConn) forwardUntracked(request wire.Frame) (keepOpen bool) {
	reply, body := k.exchange(request)
	if reply == nil {
		return false
	}
	thinned := k.withoutDropped(body)
	if thinned == nil {
		return k.answer(reply)
	}
	reply, err := request.Reply(thinned)
	return err == nil && k.answer(reply)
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
	if !k.run.database.isRouter() {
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
	server, err := k.run.database.dial(k.run.context)
	if err != nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.server = server
	return !k.dead || k.writing.Load()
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

// notPrimaryCodes are returned by a member that is not, or no longer, the primary. Source: driver
// specification "Server Discovery and Monitoring", "not writable primary" and "node is recovering".
var notPrimaryCodes = []int64{10107, 13435, 10058, 11600, 11602, 13436, 189, 91}

func isNotPrimary(reply bson.D) bool {
	code := document.Integer(document.Get(reply, "code"))
	if concern, failed := document.Get(reply, "writeConcernError").(bson.D); failed {
		code = document.Integer(document.Get(concern, "code"))
	}
	return slices.Contains(notPrimaryCodes, code)
}

// closeConnections closes all client connections, and the server connections with no write in
// flight.
func (l *incarnation) closeConnections() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range l.conns {
		_ = k.client.Close()
		if k.server != nil && !k.writing.Load() {
			_ = k.server.Close()
		}
	}
}

func (l *incarnation) register(k *proxyConn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dead || l.run.record.now() < l.process.partitionedUntil {
		return false
	}
	l.conns = append(l.conns, k)
	return true
}

func (l *incarnation) unregister(k *proxyConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = slices.DeleteFunc(l.conns, func(other *proxyConn) bool { return other == k })
}

func (l *incarnation) isPartitioned() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.run.record.now() < l.process.partitionedUntil
}

// partition cuts the process off from the database for the span, even across restarts.
func (l *incarnation) partition(span time.Duration) {
	l.mu.Lock()
	l.process.partitionedUntil = l.run.record.now() + span
	l.mu.Unlock()
	l.closeConnections()
}
