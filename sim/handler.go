package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

// Published records the result of a publish.
func (h *simulatedHost) Published(publication observe.Publication, err error) {
	h.recordCall(journal.Published, &journal.Publication{
		Topic: publication.Topic, Event: publication.Event, InTransaction: publication.InTransaction, Error: world.ErrorText(err),
		Unknown: errors.Is(err, store.ErrUnknownOutcome),
	})
}

// recordCall records the result of an engine call, under the caller's task. User code has no task.
func (h *simulatedHost) recordCall(kind journal.Kind, data journal.Data) {
	w, event := h.process.world, journal.Event{Kind: kind, Process: h.process.index, Data: data}
	if w.core.InTask() {
		event.Task = w.core.Current().ID()
	}
	w.core.Record(event)
}

// Subscribed records a subscription.
func (h *simulatedHost) Subscribed(sub observe.Subscription) {
	h.recordCall(journal.Subscribed, &journal.Subscription{
		Group: sub.Group, Topic: sub.Topic, Concurrency: sub.Concurrency, MaxRetries: int64(sub.MaxRetries),
		RetryDelay: sub.RetryDelay, Latest: sub.Latest, FirstGetsAll: sub.FirstGetsAll,
	})
}

// Unsubscribed records the end of a subscription.
func (h *simulatedHost) Unsubscribed(group, topic string) {
	h.process.world.core.Record(journal.Event{
		Kind: journal.Unsubscribed, Process: h.process.index, Data: &journal.Subscription{Group: group, Topic: topic},
	})
}

// handlerRun is one running handler. The handler's context carries it.
type handlerRun struct {
	process  *Process
	inst     *world.Instance
	id       string // of the event
	topic    string
	group    string
	delivery string
	attempt  int

	task      int
	context   context.Context
	cancelled bool
	cancel    context.CancelCauseFunc // cancels the separate context of user code
	claim     *journal.Claim          // of an execution under a guard; nil for the handler itself
}

type handlerRunKey struct{}

// Handle runs a handler, records its start and end, and injects faults around it. The handler may
// use Effect, Call and Sleep.
func (h *simulatedHost) Handle(ctx context.Context, attempt observe.Attempt, handler func(context.Context) error) (err error) {
	w := h.process.world
	r := &handlerRun{
		process: h.process, inst: h.inst, id: attempt.Event, topic: attempt.Topic, group: attempt.Group,
		delivery: attempt.Delivery, attempt: attempt.Number, task: w.core.Current().ID(), context: ctx,
	}
	due := w.core.CountHit(w.core.Current(), protocol.HandlerStart)
	w.core.Inject(w.core.Current(), due, faults.Before)
	w.core.Record(r.event(journal.HandlerStarted, ""))
	w.handlers = append(w.handlers, r)
	defer w.removeHandler(r)
	w.core.Inject(w.core.Current(), due, faults.After)
	ended := false
	defer func() {
		if !ended && !h.inst.Dead() { // a panic or runtime.Goexit
			r.end("did not return")
		}
	}()
	if w.InBubble() {
		ctx, r.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
		defer r.cancelUserContext(context.Canceled)
	}
	w.core.Current().RunUserFunc(func() { err = handler(context.WithValue(ctx, handlerRunKey{}, r)) })
	ended = true
	r.end(world.ErrorText(err))
	return err
}

// cancelUserContext cancels the context of a handler that is user code. The engine's own context is
// cancelled while a task runs, and would wake the handler in parallel with that task.
func (r *handlerRun) cancelUserContext(cause error) {
	if cancel := r.cancel; cancel != nil {
		r.process.world.core.Wake(r.inst, func() { cancel(cause) })
	}
}

func (r *handlerRun) event(kind journal.Kind, errText string) journal.Event {
	return journal.Event{Kind: kind, Process: r.process.index, Task: r.task, Data: &journal.Attempt{
		Event: r.id, Topic: r.topic, Group: r.group, Delivery: r.delivery, Number: int64(r.attempt), Claim: r.claim, Error: errText,
	}}
}

func (r *handlerRun) effect(name, key string) *journal.Effect {
	return &journal.Effect{Name: name, Key: key, Delivery: r.delivery, Number: int64(r.attempt)}
}

func (r *handlerRun) end(errText string) {
	w := r.process.world
	due := w.core.CountHit(w.core.Current(), protocol.HandlerEnd)
	w.core.Inject(w.core.Current(), due, faults.Before)
	r.watchContext() // it may have been cancelled in this step
	w.core.Record(r.event(journal.HandlerEnded, errText))
	w.core.Inject(w.core.Current(), due, faults.After)
}

// ErrNotInHandler is returned by Effect, Call and Sleep when the context is not that of a handler
// in a simulated world.
var ErrNotInHandler = errors.New("sim: the context is not that of a handler that an engine of a simulated world has called")

func fromContext(ctx context.Context) (*handlerRun, error) {
	r, ok := ctx.Value(handlerRunKey{}).(*handlerRun)
	if !ok {
		return nil, ErrNotInHandler
	}
	if r.inst.Dead() && r.process.world.core.InTask() { // user code blocks at its next request instead
		panic(host.Killed{})
	}
	return r, nil
}

// watchContexts records, once per handler, that its context is done.
func (w *World) watchContexts() {
	for _, r := range w.handlers {
		r.watchContext()
	}
}

func (r *handlerRun) watchContext() {
	if !r.cancelled && r.context.Err() != nil {
		r.cancelled = true
		r.cancelUserContext(context.Cause(r.context))
		kind := journal.HandlerCancelled
		if r.claim != nil {
			kind = journal.ExecutionCancelled
		}
		r.process.world.core.Record(r.event(kind, world.ErrorText(context.Cause(r.context))))
	}
}

func (w *World) removeHandler(r *handlerRun) {
	w.handlers = slices.DeleteFunc(w.handlers, func(other *handlerRun) bool { return other == r })
}

// Effect performs an external side effect, such as a payment, under an idempotency key. The journal
// stands in for the external system. Like a well-behaved client, it does nothing and returns the
// cause if ctx is done.
func Effect(ctx context.Context, name, key string) error {
	return perform(ctx, name, key, func(*World) error { return nil })
}

// Call calls an external system, with an optional idempotency key. The function at is the remote
// side: it runs atomically, may change state that survives crashes, and its error is the reply. A
// successful call is recorded as an effect. Crashes and lost messages are injected at
// protocol.Effect: before at, before the reply, and after it. Like Effect, it does nothing if ctx
// is done.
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
	if !w.core.InTask() { // user code
		order, run := func() string { return name + key }, func() { err = perform(ctx, name, key, receive) }
		if ctxErr := r.inst.Ask(ctx, "", "effect", order, run); ctxErr != nil {
			return ctxErr
		}
		return err
	}
	due := w.core.CountHit(w.core.Current(), protocol.Effect)
	lost := w.core.Inject(w.core.Current(), due, faults.Before)
	w.core.Current().Pause()
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case lost:
		return ErrNoAnswer
	}
	if err = receive(w); err == nil {
		w.core.Record(journal.Event{Kind: journal.EffectPerformed, Process: r.process.index, Task: r.task, Data: r.effect(name, key)})
	}
	if w.core.Inject(w.core.Current(), due, faults.Unanswered) {
		err = ErrNoAnswer
	}
	w.core.Current().Pause()
	w.core.Inject(w.core.Current(), due, faults.After)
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
	if !w.core.InTask() { // user code
		return r.process.core.RunAsTask(ctx, r.inst, "", "sleep", nil, func() { w.core.Current().Sleep(ctx, max(0, wait)) })
	}
	w.core.Current().Sleep(ctx, max(0, wait))
	return context.Cause(ctx)
}
