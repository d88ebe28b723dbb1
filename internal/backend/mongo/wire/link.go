package wire

import (
	"bytes"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// Link is a connection without a network: each request runs to completion on the caller's
// goroutine. It lets a real driver run in a simulation, where nothing runs in parallel and the
// scheduler controls all waiting. Other commands may run while one waits.
type Link struct{ connection connection }

// Surroundings are the hooks through which a Link's command interacts with the simulation.
type Surroundings struct {
	// Wait returns when the server's state changes or the timeout passes. stream is the change
	// stream that the command waits on, or nil.
	Wait func(timeout time.Duration, stream Events) error
	// Between is called between two statements of a batch, where other clients' commands may
	// interleave.
	Between func()
	// BetweenUpsert, if set, is called when an upsert has found nothing, and before it inserts.
	BetweenUpsert func()
	// Secondary, if set, is the state of the lagging secondary that serves eligible reads.
	Secondary *mongosim.ReadBehind
	// Watch, if set, wraps each change stream as it is opened.
	Watch func(stream *mongosim.Stream) Events
	// Choices select among the behaviours that MongoDB allows.
	Choices Choices
}

// Events is a cursor's source of change events: a *mongosim.Stream, or a wrapper that injects
// faults. If NextEvent returns ErrHangUp, the connection closes without a reply.
type Events interface {
	NextEvent() (bson.D, error)
	Token() bson.D
	Invalidated() bool
}

var _ Events = (*mongosim.Stream)(nil)

// Link returns a link to the member with the given index, from 0.
func (s *Server) Link(member int) *Link {
	return &Link{connection{server: s, node: s.nodes[member], address: "model:27017", id: s.lastID.Add(1)}}
}

// Answer runs the request and returns the reply, both encoded and as a document. Both are nil for a
// one-way message. The error is ErrHangUp if the server closes the connection, or describes a
// malformed message.
func (l *Link) Answer(env Surroundings, request []byte) (reply []byte, body bson.D, err error) {
	m, err := readMessage(bytes.NewReader(request))
	if err != nil {
		return nil, nil, err
	}
	m.exhaust = false
	c := l.connection
	c.env = &env
	body, _, end := c.answer(&m)
	l.connection.appName = c.appName
	switch {
	case end:
		return nil, nil, ErrHangUp
	case m.oneWay:
		return nil, nil, nil
	}
	reply, err = encodeReply(m, c.server.lastID.Add(1), body, false)
	return reply, body, err
}

// Refuse encodes an error reply without running the request.
func (l *Link) Refuse(request []byte, refusal *store.Error) (reply []byte, err error) {
	m, err := readMessage(bytes.NewReader(request))
	if err != nil {
		return nil, err
	}
	body := errorReply(refusal)
	if len(refusal.Labels) > 0 {
		body = append(body, bson.E{Key: "errorLabels", Value: refusal.Labels})
	}
	return encodeReply(m, l.connection.server.lastID.Add(1), body, false)
}

// await waits until changed is closed or the timeout passes (never, if negative). It fails if the
// server closes. A link delegates to Surroundings.Wait.
func (r *request) await(changed <-chan struct{}, timeout time.Duration, stream Events) (timedOut bool, err error) {
	if env := r.connection.env; env != nil {
		until := r.now().Add(timeout)
		err := env.Wait(timeout, stream)
		return timeout >= 0 && !r.now().Before(until), err
	}
	var expired <-chan time.Time
	if timeout >= 0 {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		expired = timer.C
	}
	select {
	case <-changed:
		return false, nil
	case <-expired:
		return true, nil
	case <-r.ctx.Done():
		return false, refuse(codeInterruptedAtShutdown, "interrupted at shutdown")
	}
}

// clock returns the time used for timeouts: simulated for a link, otherwise real.
func (r *request) clock() time.Time {
	if r.connection.env != nil {
		return r.now()
	}
	return time.Now()
}

// between lets other commands interleave between two statements of a batch.
func (r *request) between(index int) {
	if r.inserts != nil && r.inserts.SharedTime {
		return // a server writes them together
	}
	if env := r.connection.env; env != nil && index > 0 {
		env.Between()
	}
}

// betweenUpsert returns the hook to call between an upsert's search and its insert, or nil.
func (r *request) betweenUpsert(q *mongosim.Request) func() {
	if env := r.connection.env; env != nil && q.Upsert && !r.transaction {
		return env.BetweenUpsert
	}
	return nil
}
