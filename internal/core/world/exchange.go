package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// Message is one command sent to a server.
type Message struct {
	Point      string // the injection point
	Kind       string
	Collection string
	Op         *operation.Op // nil if the point says all
	// Context is the waiting task's context, or nil. In a world with ordinary code, which sets
	// deadlines, a hanging call is abandoned when it ends.
	Context context.Context
	// Apply runs the command on the server. It is called once, unless the request is lost. It
	// returns the reply's document count and the server's error. It calls between between the parts
	// of a batch, to let other clients' commands interleave.
	Apply func(between func()) (documents int64, err error)
}

// Call is one task's in-flight message to a server.
type Call struct {
	world *World
	Task  *Task
	peer  *Peer
	Message
}

// Exchange sends the message and waits for the reply. Faults are injected before the server applies
// it, before the reply, and after the reply.
func (c Call) Exchange() (err error) {
	w, t := c.world, c.Task
	c.issue()

	t.callContext = c.Context
	due, lossReason := w.CountHit(t, c.Point), lostRequest
	lost := w.Inject(t, due, faults.Before, c.peer.faultKinds...) || c.unreachable() || c.isCut(false)
	_, conflict := t.Injected(faults.Conflict)
	late, isLate := t.Injected(faults.LateCommand)
	defer func() { t.fired, t.failure, t.callContext = nil, nil, nil }() // also if the request is lost
	switch {
	case lost:
	case isLate:
		c.applyAbandoned(late.Span)
		w.Inject(t, due, faults.Unanswered)
		lost, lossReason = true, lostConnection
	case slices.Contains(w.refusals, c.Point):
		err = c.peer.Refused(c.Kind)
	case c.overload() != nil:
		err = c.overload()
	case w.rateLimited(c.Point) != nil:
		err = w.rateLimited(c.Point)
	case conflict:
		err = c.peer.Conflict
	default:
		t.Pause()
		t.author, t.server = c.Author(), c.peer
		err, lossReason = c.apply(), lostReply
		t.server = nil
		lost = w.Inject(t, due, faults.Unanswered)
		lost = c.slowReply() || lost || c.isCut(true)
		if c.peer == externalPeer && t.failure != nil {
			err = t.failure
		}
	}
	t.Pause()
	if lost || c.unreachable() {
		err = fmt.Errorf("%s: %w", lossReason, c.peer.Lost)
		if w.bubble != nil && c.Context != nil && c.Context.Err() != nil {
			err = fmt.Errorf("%w: %w", err, c.Context.Err()) // as the driver does
		}
	}
	errText := ErrorText(err)
	if errors.Is(err, c.peer.Lost) {
		errText = lossReason
	}
	c.reply(journal.Answered, 0, errText)
	w.Inject(t, due, faults.After)
	return err
}

func (c Call) issue() {
	w, t := c.world, c.Task
	w.Hooks.issuing(len(w.journal.Events), t.caller)
	w.RecordTask(journal.Issued, t, w.journal.Command(journal.Command{Point: c.Point, Name: c.Kind, Collection: c.Collection, Op: c.Op}))
}

const (
	lostRequest = "the request was lost"
	lostReply   = "the reply was lost"
	// lostConnection does not say whether the server will still run the command.
	lostConnection = "the connection was lost"
)

// apply runs the command on the server. If the process dies during a batch, the rest is not
// applied: a server aborts the work of a disconnected client.
func (c Call) apply() error {
	if c.peer.Defer != nil {
		if deferred, err := c.peer.Defer(c); deferred {
			return err
		}
	}
	if c.Task.between == nil {
		c.Task.between = c.Task.yieldBetweenParts // cached: a method value allocates
	}
	documents, err := c.Apply(c.Task.between)
	c.Applied(documents, err)
	return err
}

// yieldBetweenParts records a batch's writes so far and lets other tasks run.
func (t *Task) yieldBetweenParts() {
	t.recordWrites()
	t.Pause()
}

// applyAbandoned runs the command after its client has given up and possibly moved on. A server
// notices a closed connection only in running commands, not in those that it has yet to read.
func (c Call) applyAbandoned(after time.Duration) {
	c.Task.Abandoned = true
	c.world.HoldRun(after, func() {
		if c.peer.isDown(c.world) {
			return
		}
		documents, err := c.Apply(func() {})
		c.Applied(documents, err)
	})
}

// Applied records that the server has run the command.
func (c Call) Applied(documents int64, err error) {
	c.reply(journal.Applied, documents, ErrorText(err))
	if c.peer.Wrote != nil {
		c.peer.Wrote(c.world, c.Author())
	}
}

// reply records the outcome of the call in the journal.
func (c Call) reply(kind journal.Kind, documents int64, errText string) {
	c.world.RecordTask(kind, c.Task, c.world.journal.Reply(journal.Reply{Point: c.Point, Documents: documents, Error: errText}))
}

func (c Call) Author() Author { return Author{c.Task.process.index, c.Task.id, c.Point} }

func (c Call) unreachable() bool {
	return c.Task.process.partitions > 0 || c.peer.isDown(c.world)
}

// Peer is a kind of server that runs inside the world. Only Lost and Refused are required.
type Peer struct {
	// The errors of a lost, a conflicting and a refused request.
	Lost, Conflict error
	Refused        func(kind string) error
	// Down reports whether no client can reach the server.
	Down func(*World) bool
	// Wrote puts the server's new writes into the journal.
	Wrote func(*World, Author)
	// Latency returns how long a reply to the process takes.
	Latency func(*Process) time.Duration
	// Overload returns the error with which the server refuses all calls of the process, or nil.
	Overload func(*Process) error
	// Defer lets the server run a call at a later time. It then calls Applied itself.
	Defer func(Call) (deferred bool, err error)

	faultKinds []faults.Kind // the serverFaults that it supports
}

func (p *Peer) isDown(w *World) bool { return p.Down != nil && p.Down(w) }

func (c Call) overload() error {
	if c.peer.Overload == nil {
		return nil
	}
	return c.peer.Overload(c.Task.Process())
}

// slowReply waits for a slow server, and reports whether the caller gave up meanwhile.
func (c Call) slowReply() (lost bool) {
	if c.peer.Latency == nil {
		return false
	}
	latency := c.peer.Latency(c.Task.process)
	return latency > 0 && c.world.stallCall(c.Task, latency, c.world.HoldRun)
}

// recordWrites precedes a yield within a command, or another task would be taken for the author.
func (t *Task) recordWrites() {
	if t.server != nil && t.server.Wrote != nil {
		t.server.Wrote(t.process.world, t.author)
	}
}

// ErrNoAnswer is returned by Call when the request or the reply was lost, so that the
// outcome is unknown.
var ErrNoAnswer = errors.New("sim: no answer: the request or the reply was lost")

// ErrRefused is returned by Instance.Call.
var ErrRefused = errors.New("sim: refused")

var externalPeer = &Peer{Lost: ErrNoAnswer, Refused: func(string) error { return ErrRefused }}

// Author identifies the process, task and injection point of a write.
type Author struct {
	Process, Task int
	Point         string
}

// Poll runs a message that is no operation of its own: it does not yield and is not journaled, but
// faults apply.
func (inst *Instance) Poll(to *Peer, point string, apply func()) error {
	w, t := inst.begin()
	due, poll := w.CountHit(t, point), Call{w, t, to, Message{Point: point}}
	if w.Inject(t, due, faults.Before) || poll.unreachable() || poll.isCut(false) {
		return fmt.Errorf("%s: %w", lostRequest, to.Lost)
	}
	apply()
	if w.Inject(t, due, faults.Unanswered) || poll.unreachable() || poll.isCut(true) {
		return fmt.Errorf("%s: %w", lostReply, to.Lost)
	}
	w.Inject(t, due, faults.After)
	return nil
}

// NewCall returns a call of the running task.
func (inst *Instance) NewCall(to *Peer, m Message) Call {
	w, t := inst.begin()
	return Call{w, t, to, m}
}
