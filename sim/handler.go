package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Published tells the journal what a publisher was told.
func (h *simulatedHost) Published(publication observe.Publication, err error) {
	h.told(journal.Published, &journal.Publication{
		Topic: publication.Topic, Event: publication.Event, InTransaction: publication.InTransaction, Error: errorText(err),
	})
}

// told puts into the journal what a caller was told. The task is that of the caller, unless it is
// ordinary code.
func (h *simulatedHost) told(kind journal.Kind, data journal.Data) {
	w, event := h.process.world, journal.Event{Kind: kind, Process: h.process.index, Data: data}
	if w.isTurn() {
		event.Task = w.current.id
	}
	w.record(event)
}

// Subscribed tells the journal of a subscription.
func (h *simulatedHost) Subscribed(told observe.Subscription) {
	h.told(journal.Subscribed, &journal.Subscription{
		Group: told.Group, Topic: told.Topic, Concurrency: told.Concurrency, MaxRetries: int64(told.MaxRetries), RetryDelay: told.RetryDelay, Latest: told.Latest,
	})
}

// Unsubscribed tells the journal that a subscription has ended.
func (h *simulatedHost) Unsubscribed(group, topic string) {
	h.process.world.record(journal.Event{Kind: journal.Unsubscribed, Process: h.process.index, Data: &journal.Subscription{Group: group, Topic: topic}})
}

// running is what a handler's context carries.
type running struct {
	process  *Process
	life     *instance
	id       string // of the event
	topic    string
	group    string
	delivery string
	attempt  int

	task      int
	context   context.Context
	cancelled bool
	cancel    context.CancelCauseFunc // of the context that ordinary code has in the place of this
	claim     *journal.Claim          // of an execution under a guard; nil for the handler itself
}

type runningKey struct{}

// Handle runs a handler so that the journal shows when it starts and ends, and so that faults can
// strike around it. Inside, Effect, Call and Sleep are available.
func (h *simulatedHost) Handle(ctx context.Context, attempt observe.Attempt, handler func(context.Context) error) (err error) {
	w := h.process.world
	r := &running{
		process: h.process, life: h.life, id: attempt.Event, topic: attempt.Topic, group: attempt.Group,
		delivery: attempt.Delivery, attempt: attempt.Number, task: w.current.id, context: ctx,
	}
	occurrence := w.reach(w.current, protocol.HandlerStart)
	w.strike(w.current, protocol.HandlerStart, occurrence, faults.Before)
	w.record(r.event(journal.HandlerStarted, ""))
	w.handlers = append(w.handlers, r)
	defer w.handlerOver(r)
	w.strike(w.current, protocol.HandlerStart, occurrence, faults.After)
	ended := false
	defer func() {
		if !ended && !h.life.over { // a panic or runtime.Goexit
			r.end("did not return")
		}
	}()
	if w.bubble != nil {
		ctx, r.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
		defer r.tell(context.Canceled)
	}
	w.current.outside(func() { err = handler(context.WithValue(ctx, runningKey{}, r)) })
	ended = true
	r.end(errorText(err))
	return err
}

// tell ends the context of a handler that is ordinary code. The engine's own would end during a
// task's turn, and the handler would go on beside it.
func (r *running) tell(cause error) {
	if cancel := r.cancel; cancel != nil {
		r.process.world.wake(r.life, func() { cancel(cause) })
	}
}

func (r *running) event(kind journal.Kind, problem string) journal.Event {
	return journal.Event{Kind: kind, Process: r.process.index, Task: r.task, Data: &journal.Attempt{
		Event: r.id, Topic: r.topic, Group: r.group, Delivery: r.delivery, Number: int64(r.attempt), Claim: r.claim, Error: problem,
	}}
}

func (r *running) effect(name, key string) *journal.Effect {
	return &journal.Effect{Name: name, Key: key, Delivery: r.delivery, Number: int64(r.attempt)}
}

func (r *running) end(problem string) {
	w := r.process.world
	occurrence := w.reach(w.current, protocol.HandlerEnd)
	w.strike(w.current, protocol.HandlerEnd, occurrence, faults.Before)
	r.watchContext() // it may be done since this very step
	w.record(r.event(journal.HandlerEnded, problem))
	w.strike(w.current, protocol.HandlerEnd, occurrence, faults.After)
}

// ErrNotInHandler is returned by Effect, Call and Sleep when the context is not that of a handler
// in a simulated world.
var ErrNotInHandler = errors.New("sim: the context is not that of a handler that an engine of a simulated world has called")

func fromContext(ctx context.Context) (*running, error) {
	r, ok := ctx.Value(runningKey{}).(*running)
	if !ok {
		return nil, ErrNotInHandler
	}
	if r.life.over && r.process.world.isTurn() { // ordinary code stands still when it asks
		panic(host.Killed{})
	}
	return r, nil
}

// watchContexts tells the journal, once for each handler, that its context is done.
func (w *World) watchContexts() {
	for _, r := range w.handlers {
		r.watchContext()
	}
}

func (r *running) watchContext() {
	if !r.cancelled && r.context.Err() != nil {
		r.cancelled = true
		r.tell(context.Cause(r.context))
		kind := journal.HandlerCancelled
		if r.claim != nil {
			kind = journal.ExecutionCancelled
		}
		r.process.world.record(r.event(kind, errorText(context.Cause(r.context))))
	}
}

func (w *World) handlerOver(r *running) {
	w.handlers = slices.DeleteFunc(w.handlers, func(other *running) bool { return other == r })
}

// Effect performs a side effect outside the database under an idempotency key: a payment, a mail.
// The journal is the outside world that remembers it. It does nothing and returns the cause if ctx
// is done, as a well-behaved client does.
func Effect(ctx context.Context, name, key string) error {
	return perform(ctx, name, key, func(*World) error { return nil })
}

// ErrNoAnswer is returned by Effect and Call when the request or the reply was lost: whether the
// effect happened, nobody can say.
var ErrNoAnswer = errors.New("sim: no answer: the request or the reply was lost")

// Call calls something outside the database, under an idempotency key if it has one. at is what
// happens there: it runs at once and alone, and may change what the world keeps of that system
// across crashes; its error comes back as the answer. A call that is answered without an error is
// an effect in the journal. A crash can strike before at, between it and the answer, and after, and
// messages can be lost, at point protocol.Effect. Like Effect it does nothing if ctx is done.
func Call(ctx context.Context, name, key string, at func() error) error {
	return perform(ctx, name, key, func(*World) error { return at() })
}

// perform performs a side effect unless the receiver refuses it.
func perform(ctx context.Context, name, key string, receive func(*World) error) error {
	r, err := fromContext(ctx)
	if err != nil {
		return err
	}
	w := r.process.world
	if !w.isTurn() { // ordinary code
		if late := r.process.askFor(ctx, r.life, "", "effect", func() string { return name + key }, func() { err = perform(ctx, name, key, receive) }); late != nil {
			return late
		}
		return err
	}
	occurrence := w.reach(w.current, protocol.Effect)
	lost := w.strike(w.current, protocol.Effect, occurrence, faults.Before)
	w.current.pause()
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case lost:
		return ErrNoAnswer
	}
	if err = receive(w); err == nil {
		w.record(journal.Event{Kind: journal.EffectPerformed, Process: r.process.index, Task: r.task, Data: r.effect(name, key)})
	}
	if w.strike(w.current, protocol.Effect, occurrence, faults.Unanswered) {
		err = ErrNoAnswer
	}
	w.current.pause()
	w.strike(w.current, protocol.Effect, occurrence, faults.After)
	return err
}

// Sleep lets virtual time pass inside a handler. It returns early with the cause when ctx is done.
func Sleep(ctx context.Context, wait time.Duration) error {
	r, err := fromContext(ctx)
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	w := r.process.world
	if !w.isTurn() { // ordinary code
		return r.process.askFor(ctx, r.life, "", "sleep", nil, func() { w.current.sleep(ctx, max(0, wait), nil) })
	}
	w.current.sleep(ctx, max(0, wait), nil)
	return context.Cause(ctx)
}
