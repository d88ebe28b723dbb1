package player

// A service's handler is visible through one HTTP call. It posts its event to the address in
// history.HandlerVariable, and fails if the answer does. The run is then the handler: it records
// the start, the side effect and the end, and holds or fails the call as a script says.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/enginejournal"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// handlerPath follows the address of a process's reports.
const handlerPath = "/handler"

// PostedEvent is what a handler posts. Both Pulse's event and engine.Event encode to it, since
// field names are matched without regard to case.
type PostedEvent struct {
	ID, Topic, ConsumerGroup string
	Attempt                  int64
}

// readPostedEvent needs only the ID and the topic of a foreign worker, and counts its attempts.
func (r *Run) readPostedEvent(request *http.Request) (event PostedEvent, err error) {
	if err := json.NewDecoder(request.Body).Decode(&event); err != nil {
		return event, err
	}
	if r.IsForeign() && event.ID != "" && event.Topic != "" {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.posts[event.ID]++
		event.Attempt = r.posts[event.ID]
		return event, nil
	}
	if event.ID == "" || event.Topic == "" || event.ConsumerGroup == "" || event.Attempt < 1 {
		return event, fmt.Errorf("got id %q, topic %q, consumerGroup %q and attempt %d",
			event.ID, event.Topic, event.ConsumerGroup, event.Attempt)
	}
	return event, nil
}

// errEffectLost ends a handler whose side effect a fault has hit.
var errEffectLost = errors.New("the request for the side effect, or its reply, was lost")

func (p *Process) serveHandler(w http.ResponseWriter, request *http.Request) {
	r := p.run
	event, err := r.readPostedEvent(request)
	if err != nil {
		if !p.IsDead() && request.Context().Err() == nil {
			r.Fail(fmt.Errorf("%w: %s must post its event to %s as JSON, with id, topic, consumerGroup and attempt: %w",
				rig.ErrWorker, p.Name, history.HandlerVariable, err))
		}
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	defer r.Disturb()() // a round must not end during a handler
	if err := p.handle(request.Context(), event); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// handle plays one handler, and returns its error.
func (p *Process) handle(ctx context.Context, event PostedEvent) error {
	r := p.run
	r.Journal.NoteCaller(p.actor, event.Topic)
	task := fmt.Sprint("handler ", r.handlerCalls.Add(1))
	attempt := func(problem error) *journal.Attempt {
		data := &journal.Attempt{Event: event.ID, Topic: event.Topic, Group: event.ConsumerGroup, Number: event.Attempt}
		if problem != nil {
			data.Error = problem.Error()
		}
		return data
	}
	if !p.report(task, journal.HandlerStarted, protocol.HandlerStart, attempt(nil)) {
		return enginejournal.ErrHungUp
	}
	problem := p.performEffect(ctx, task, event, &journal.Effect{Name: "charge", Key: event.ID, Number: event.Attempt})
	p.report(task, journal.HandlerEnded, protocol.HandlerEnd, attempt(problem))
	return problem
}

// performEffect records a handler's side effect, and holds or fails it as the director says.
func (p *Process) performEffect(ctx context.Context, task string, event PostedEvent, effect *journal.Effect) error {
	r := p.run
	do := r.director.Script(event)
	step := &history.Step{Kind: history.Call, Name: history.HandlerCall, Writes: true}
	outcome := r.director.Around(ctx, &Op{Process: p, Step: step}, func() Outcome {
		step.Changes = !do.Fails
		p.record(*step)
		switch {
		case do.Fails:
			r.Clock.Sleep(ctx, do.Hold)
			return Refused
		case !p.report(task, journal.EffectPerformed, protocol.Effect, effect):
			return Lost
		case do.UntilLost:
			r.AwaitLostAttempt(ctx)
		default:
			r.Clock.Sleep(ctx, do.Hold+time.Duration(do.Leases)*r.Lease())
		}
		return Answered
	})
	switch {
	case ctx.Err() != nil:
		return enginejournal.ErrHungUp
	case outcome == Refused:
		return scenarios.ErrDeclined
	case outcome == Lost:
		return errEffectLost
	}
	return nil
}
