package player

// A process's commands to MongoDB: each gets its name, its faults, and its place in the records.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/chaos/enginejournal"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Command implements rig.Observer.
func (p *Process) Command(x *rig.Exchange) (isLost bool) {
	r := p.run
	source := x.Source(r.Database.Name())
	isOwn := p.noteWrite(x.Command, source) && !p.IsPublisher()
	name := p.name(x.Command, source)
	if err := r.refuseForeign(); err != nil {
		r.Fail(err)
		return true
	}
	// A change stream is no injection point: its wait would keep a round from ending.
	if !x.IsWrite() && (name == "" || name == string(protocol.StreamOpen) || x.Verb == "getMore") {
		x.Send()
		p.passNotifications(x)
		return false
	}
	if named := document.Text(x.Body, "$db"); enginejournal.IsStep(name) && named != r.Database.Name() && named != "admin" {
		r.Fail(fmt.Errorf("%w: %s works on the database %q, but its connection string names %q; set --database",
			rig.ErrWorker, p.Name, named, r.Database.Name()))
		return true
	}
	step := x.Step(name, source)
	step.IsOwn = isOwn
	return p.runCommand(x, step)
}

// noteWrite remembers who writes a command's collection. isOwn says that the command is the
// service's, and not its queue's.
func (p *Process) noteWrite(c *mongocmd.Command, source string) (isOwn bool) {
	r := p.run
	if enginejournal.IsStep(string(c.Point)) || r.options.Service.IsBuiltIn() {
		return false
	}
	if !c.IsData() {
		return c.Verb == history.Commit
	}
	if enginejournal.IsMarker(c) {
		r.mu.Lock()
		r.markers[source] = true
		r.mu.Unlock()
	}
	if c.IsWrite() {
		r.noteWritten(source)
	}
	return !r.IsOfQueue(source) && !r.options.Service.Ignored.Has(source)
}

// name returns a command's injection point, and counts it as a possible poll.
func (p *Process) name(c *mongocmd.Command, source string) string {
	r, comment := p.run, string(c.Point)
	if c.Verb == "getMore" {
		r.hasLongPolls.Store(true)
	}
	switch {
	case enginejournal.IsStep(comment):
		return comment
	case c.Verb == history.Commit:
		return c.Verb
	case c.Verb == "getMore": // a queue may wait on a change stream, and never poll
		p.Traffic.Note(queue.Poll{Collection: source}, r.Now())
		return comment
	case protocol.IsOperatorStep(c.Point) || !c.IsData():
		return comment
	}
	kind := r.options.Names.Of(c, source)
	p.Traffic.Note(queue.Poll{Name: kind, Collection: source}, r.Now())
	return r.Journal.Name(p.actor, c, kind)
}

func (p *Process) runCommand(x *rig.Exchange, step *history.Step) (isLost bool) {
	r := p.run
	r.busy.RLock()
	defer r.busy.RUnlock()
	if x.InTransaction() {
		r.usesTransactions.Store(true)
	}
	call := r.Journal.Sent(p.actor, x.Request, x.Command, step.Name)
	send := func() (isEffective bool) {
		r.director.Send(p, step, func() {
			sent := time.Now()
			x.Send()
			if x.Reply != nil {
				r.Journal.Applied(call, x.Reply)
			}
			if took := time.Since(sent); !step.IsOwn && took > r.Lease()/4 { // a heartbeat may have been as slow
				r.RecordStall(took)
			}
			mongocmd.Complete(step, x.Reply)
		})
		if step.Changes {
			p.Traffic.NoteChange(queue.Poll{Name: step.Name, Collection: step.Collection})
		}
		if step.IsBackground && step.Changes {
			return false
		}
		isEffective = !x.IsWrite() || mongocmd.ParseReply(x.Reply).Documents > 0
		p.noteVisit(history.Visit{
			Point: step.Name, IsCommand: true, IsEffective: isEffective, Writes: step.Writes, IsOwn: step.IsOwn,
			InTransaction: x.IsWrite() && x.InTransaction(),
		})
		return isEffective
	}
	outcome := r.director.Around(r.Context, &Op{Process: p, Step: step, Exchange: x}, func() Outcome {
		return p.withFaults(step.Name, call.Task(), send, x.HangUp)
	})
	if step.IsOwn {
		r.Journal.NoteOwnCommand(step.Name, step.Fails || outcome == Refused)
	}
	if refusal := refusals[outcome]; refusal != nil {
		x.SetReply(refusal)
	}
	if x.Reply == nil || outcome == Lost {
		return true
	}
	r.Journal.Returned(call, x.Reply)
	return false
}

// refusals has the replies to commands that a fault fails without running them.
var refusals = map[Outcome]bson.D{
	conflicted: {
		{Key: "ok", Value: 0.0}, {Key: "errmsg", Value: "injected write conflict"}, {Key: "code", Value: int32(112)},
		{Key: "codeName", Value: "WriteConflict"}, {Key: "errorLabels", Value: bson.A{"TransientTransactionError"}},
	},
	Refused: {
		{Key: "ok", Value: 0.0}, {Key: "errmsg", Value: "injected refusal"}, {Key: "code", Value: int32(13)},
		{Key: "codeName", Value: "Unauthorized"},
	},
}

// noteVisit remembers a step of a worker. Steps that only a starting worker takes are left out,
// since no trial reaches them again, and so is the end of a handler, which its next command covers.
func (p *Process) noteVisit(v history.Visit) {
	atStart := strings.HasPrefix(v.Point, "startup.") || strings.HasPrefix(v.Point, "subscription.")
	if p.IsPublisher() || v.Point == "" || v.Point == protocol.HandlerEnd || atStart {
		return
	}
	r := p.run
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.visits, func(known history.Visit) bool { return known.Point == v.Point })
	if i < 0 {
		r.visits = append(r.visits, v)
	} else if v.IsEffective {
		r.visits[i] = v
	}
}
