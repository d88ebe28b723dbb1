package player

// A process's requests to Redis and PostgreSQL. One that has ever changed a record is an injection
// point, like a write to MongoDB.

import (
	"cmp"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/stores"
)

// Relay runs the requests to rig.Options.Stores.
type Relay interface {
	// NameOf returns the name of the requests with a signature, or "" if none has changed anything.
	NameOf(signature string) string
	// Forward sends a request, and completes and records its step.
	Forward(p *Process, step *history.Step, request *stores.Request)
}

// Request implements rig.Observer.
func (p *Process) Request(store string, request *stores.Request) (isAnswered bool) {
	r := p.run
	if r.isSettingUp.Load() {
		request.Send(func(wait func()) { wait() })
		return true
	}
	name := r.options.Relay.NameOf(request.Signature)
	step := &history.Step{
		Kind: history.Command, Name: cmp.Or(name, request.Signature), Writes: name != "", Request: request.Signature,
		MayHoldLocks: request.MayHoldLocks,
	}
	send := func() (isEffective bool) {
		r.options.Relay.Forward(p, step, request)
		p.noteRequest(queue.Poll{Name: request.Signature, Collection: store}, step, request)
		return step.IsWork()
	}
	outcome := r.director.Around(r.Context, &Op{Process: p, Step: step}, func() Outcome {
		return p.withFaults(step.Name, 0, send, func() {})
	})
	if outcome == Refused {
		request.Refuse()
	}
	return outcome != Lost && request.IsAnswered()
}

// noteRequest counts a request as a possible poll, and as an injection point.
func (p *Process) noteRequest(poll queue.Poll, step *history.Step, request *stores.Request) {
	r := p.run
	if request.IsUncommitted {
		return
	}
	p.Traffic.Note(poll, r.Now())
	if request.Waits {
		p.Traffic.NoteWait(poll)
	}
	if step.Changes {
		p.Traffic.NoteChange(poll)
	}
	for _, source := range step.Sources() {
		r.noteWritten(source)
	}
	if step.IsWork() {
		p.noteVisit(history.Visit{Point: step.Name, IsCommand: true, IsEffective: true, Writes: true, IsOwn: !r.IsOfQueue(step.Collection)})
	}
}
