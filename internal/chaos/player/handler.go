package player

// A service's handler is visible through one HTTP call. It posts its event to the address in
// HandlerVariable, and fails if the answer does. The run is then the handler: it records the start,
// the side effect and the end, and holds or fails the call as a script says.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// HandlerVariable is the environment variable with the address that a service's handlers call.
const HandlerVariable = "FENCEPOST_HANDLER_URL"

// handlerPath follows the address of an incarnation's reports.
const handlerPath = "/handler"

// handlerCall names the call in a trace.
const handlerCall = "POST " + HandlerVariable

// postedEvent is what a handler posts. Both Pulse's event and engine.Event encode to it, since
// field names are matched without regard to case.
type postedEvent struct {
	ID, Topic, ConsumerGroup string
	Attempt                  int64
}

// readPostedEvent needs only the ID and the topic of a foreign worker, and counts its attempts.
func (r *record) readPostedEvent(request *http.Request) (event postedEvent, err error) {
	if err := json.NewDecoder(request.Body).Decode(&event); err != nil {
		return event, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.foreign != "" && event.ID != "" && event.Topic != "" {
		r.handled[event.ID]++
		event.Attempt = r.handled[event.ID]
		return event, nil
	}
	if event.ID == "" || event.Topic == "" || event.ConsumerGroup == "" || event.Attempt < 1 {
		return event, fmt.Errorf("got id %q, topic %q, consumerGroup %q and attempt %d",
			event.ID, event.Topic, event.ConsumerGroup, event.Attempt)
	}
	return event, nil
}

// script says what the handler does in the first attempt of an event. Later attempts succeed at
// once. The zero value does so too.
type script struct {
	fails bool
	// The call is held after the side effect, for hold and then for a number of leases.
	hold   time.Duration
	leases int
	// untilLost holds the call, and stalled commands, until an attempt has been reaped.
	untilLost bool
	// failsTopic applies to every attempt. See failingTopic.
	failsTopic bool
}

// backlogHold is long enough for handlers to overlap if their worker allows that.
const backlogHold = 150 * time.Millisecond

// randomScript is the script of a random run for the n-th call. It spares a service that has a
// backlog: an ordered topic would otherwise never catch up.
func randomScript(n int64, backlog int) script {
	switch {
	case backlog > 100:
		return script{}
	case backlog > 10:
		return script{hold: backlogHold / 10}
	case n%20 == 0:
		return script{leases: 2}
	}
	return script{fails: n%5 == 0, hold: backlogHold}
}

// errHungUp ends a handler whose caller has stopped waiting for the answer.
var errHungUp = errors.New("the handler stopped waiting for its call")

// errEffectLost ends a handler whose side effect a fault has hit.
var errEffectLost = errors.New("the request for the side effect, or its reply, was lost")

// serveHandler answers a handler's call.
func (r *run) serveHandler(w http.ResponseWriter, request *http.Request, l *incarnation) {
	event, err := r.record.readPostedEvent(request)
	if err != nil {
		if !l.isDead() && request.Context().Err() == nil {
			r.fail(fmt.Errorf("%w: %s must post its event to %s as JSON, with id, topic, consumerGroup and attempt: %w",
				ErrWorker, l.name, HandlerVariable, err))
		}
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.activeFaults.Add(1) // a round must not end during a handler
	defer r.activeFaults.Add(-1)
	if err := r.handle(request.Context(), l, event); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// handle plays one handler, and returns its error.
func (r *run) handle(ctx context.Context, l *incarnation, event postedEvent) error {
	n := r.handlerCalls.Add(1)
	r.record.noteCaller(l, event.Topic)
	task := fmt.Sprint("handler ", n)
	attempt := func(problem error) *journal.Attempt {
		return &journal.Attempt{
			Event: event.ID, Topic: event.Topic, Group: event.ConsumerGroup, Number: event.Attempt, Error: errorText(problem),
		}
	}
	do := r.scriptOf(n)
	if do.failsTopic && r.record.failsCall(event.Topic, r.lease()) {
		do = script{fails: true, hold: backlogHold}
	} else if event.Attempt > 1 {
		do = script{}
	}
	defer r.record.noteActivity()
	if !r.recordStep(l, task, journal.HandlerStarted, protocol.HandlerStart, attempt(nil)) {
		return errHungUp
	}
	var problem error
	step := &Step{Kind: Call, Name: handlerCall, Writes: true}
	result := l.inExperiment(ctx, step, func() effect {
		charge := &journal.Effect{Name: "charge", Key: event.ID, Number: event.Attempt}
		step.Changes = !do.fails
		l.trace(*step)
		switch {
		case do.fails:
			r.clock.Sleep(ctx, do.hold)
			return refused
		case !r.recordStep(l, task, journal.EffectPerformed, protocol.Effect, charge):
			return lost
		case do.untilLost:
			r.awaitLostAttempt(ctx)
		default:
			r.clock.Sleep(ctx, do.hold+time.Duration(do.leases)*r.lease())
		}
		return answered
	})
	switch result {
	case refused:
		problem = scenarios.ErrDeclined
	case lost:
		problem = errEffectLost
	}
	if ctx.Err() != nil {
		problem = errHungUp
	}
	r.recordStep(l, task, journal.HandlerEnded, protocol.HandlerEnd, attempt(problem))
	return problem
}

func (r *run) scriptOf(call int64) script {
	if trial := r.trial.Load(); trial != nil {
		return trial.script
	}
	return randomScript(call, r.record.countUnsettled())
}

// awaitLostAttempt waits until an attempt of this round is recorded as worker_lost. It gives up if
// the workers take far longer than a lease for that.
func (r *run) awaitLostAttempt(ctx context.Context) {
	deadline := r.clock.Now().Add(r.lease() + settleTime/2)
	for ctx.Err() == nil && r.clock.Now().Before(deadline) && !r.record.hasLostAttempt() {
		sleep(ctx, pollInterval)
	}
}

func (r *record) hasLostAttempt() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lostAttempt
}
