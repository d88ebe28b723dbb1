package once

import (
	"context"
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/internal/protocol/eventclaim"
	"github.com/fencepost-sim/fencepost/internal/protocol/framed"
)

// Event identifies one event for one consumer group.
type Event struct {
	Group string // consumer group
	Topic string
	ID    string
}

// Key returns the event's key, which is the same in every replica and attempt.
func (e Event) Key() idempotency.Key {
	return eventclaim.Key(e.Group, e.Topic, e.ID)
}

// ConsumerWorker runs function once per event and consumer group. For a duplicate it returns nil,
// so that the caller acknowledges it, or the stored [*ReplayedRejection]. See [Do] for other
// errors. In a handler of the engine, a second call for one event returns an error, since it would
// be taken for a duplicate.
func ConsumerWorker(
	ctx context.Context, g *idempotency.Guard, e Event, function func(context.Context) error,
) (outcome Outcome, err error) {
	key := attempt.Key{Records: eventclaim.Records(g), Group: e.Group, Topic: e.Topic, Event: e.ID}
	err = new(attempt.Step).Run(ctx, key, nil, func(ctx context.Context) (skipped bool, err error) {
		outcome, err = consumeOnce(ctx, g, e, function)
		if outcome.Class == idempotency.Application { // a rejection is stored too
			attempt.NoteRecord(ctx)
		}
		return outcome.Replayed, err
	})
	return outcome, err
}

func consumeOnce(ctx context.Context, g *idempotency.Guard, e Event, function func(context.Context) error) (Outcome, error) {
	op, err := eventclaim.Op(e.Group, e.Topic, e.ID)
	if err != nil {
		return Outcome{}, err
	}
	return run(ctx, g, op, function)
}

// run is Do for functions without a result.
func run(ctx context.Context, g *idempotency.Guard, op idempotency.Op, function func(context.Context) error) (Outcome, error) {
	if function == nil {
		return Outcome{}, &idempotency.ConfigurationError{Field: "function", Value: nil, Allowed: "a function"}
	}
	_, outcome, err := Do(ctx, g, op, noResultCodec{}, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, function(ctx)
	})
	return outcome, err
}

// Delivery identifies one webhook delivery. Verify its signature before calling [Webhook].
type Delivery struct {
	Provider string
	ID       string // the provider's delivery or event ID
	// AcknowledgeRejections makes Webhook return nil for a replayed rejection. Providers retry
	// unacknowledged deliveries, and disable endpoints that keep failing.
	AcknowledgeRejections bool
}

// Key returns the delivery's key.
func (d Delivery) Key() idempotency.Key {
	return idempotency.Key("hook:" + framed.Digest("fencepost.idempotency.webhook.v1", d.Provider, d.ID))
}

// Webhook runs function once per provider and delivery ID. See [Do] for its errors. The function
// goes on if ctx is cancelled, as when the provider hangs up: set its deadlines inside it.
func Webhook(ctx context.Context, g *idempotency.Guard, d Delivery, function func(context.Context) error) (Outcome, error) {
	for _, field := range []struct{ name, value string }{{"Delivery.Provider", d.Provider}, {"Delivery.ID", d.ID}} {
		if field.value == "" {
			return Outcome{}, &idempotency.ConfigurationError{Field: field.name, Value: field.value, Allowed: "a non-empty string"}
		}
	}
	outcome, err := run(ctx, g, idempotency.Op{Key: d.Key(), Detached: true, Retained: true}, function)
	if _, rejected := errors.AsType[*ReplayedRejection](err); d.AcknowledgeRejections && rejected && outcome.Replayed {
		err = nil
	}
	return outcome, err
}

// Phase selects a saga step's action or its compensation.
type Phase string

// The phases of a saga step.
const (
	Action     Phase = "action"
	Compensate Phase = "compensate"
)

// Step identifies the action or the compensation of one saga step.
type Step struct {
	Saga  string
	Step  string
	Phase Phase
	// IfUnknown says what a compensation does if the guard has no record of its action. Default
	// FailIfUnknown. It is not part of the key.
	IfUnknown UnknownPolicy
}

// UnknownPolicy is what a compensation does without a record of its action. The action may never
// have started, or its record may have expired or been lost, and the guard cannot tell which.
type UnknownPolicy uint8

const (
	// FailIfUnknown returns [idempotency.ErrActionUnknown]. Find out whether the action ran, and
	// repeat the call with one of the other policies.
	FailIfUnknown UnknownPolicy = iota
	// RunIfUnknown runs the compensation. Use it if that checks whether there is anything to undo.
	RunIfUnknown
	// SkipIfUnknown returns the zero value, with Outcome.Replayed set.
	SkipIfUnknown
)

// Key returns the step's key. All keys of a saga hash to the same Redis Cluster slot.
func (s Step) Key() idempotency.Key {
	const domain = "fencepost.idempotency.saga.v1"
	return idempotency.Key(fmt.Sprintf("saga:{%s}:%s", framed.Digest(domain, s.Saga)[:32], framed.Digest(domain, s.Saga, s.Step, string(s.Phase))))
}

func (s Step) check() error {
	switch {
	case s.Saga == "":
		return &idempotency.ConfigurationError{Field: "Step.Saga", Value: s.Saga, Allowed: "a non-empty string"}
	case s.Step == "":
		return &idempotency.ConfigurationError{Field: "Step.Step", Value: s.Step, Allowed: "a non-empty string"}
	case s.Phase != Action && s.Phase != Compensate:
		return &idempotency.ConfigurationError{Field: "Step.Phase", Value: s.Phase, Allowed: "Action or Compensate"}
	case s.IfUnknown > SkipIfUnknown:
		return &idempotency.ConfigurationError{Field: "Step.IfUnknown", Value: s.IfUnknown, Allowed: "FailIfUnknown, RunIfUnknown or SkipIfUnknown"}
	}
	return nil
}

// SagaStep runs the action or the compensation of a saga step once.
//
// A compensation first tombstones its action, so an action that arrives later gets
// [idempotency.ErrCompensated]. If the action is running, the compensation gets an
// [*idempotency.InFlightError] and should be retried. Without a record of the action or of its own
// outcome, it gets [idempotency.ErrActionUnknown]; see Step.IfUnknown.
//
// An action counts as started once it is claimed, even if it then crashed or failed with a
// [idempotency.Transport] error. The compensation must find out whether there is anything to undo.
//
// Records are kept for Config.Retention. Actions never run without the store, even under
// Config.FailOpen. The function goes on if ctx is cancelled: set its deadlines inside it.
func SagaStep[T any](
	ctx context.Context, g *idempotency.Guard, s Step, codec Codec[T], function func(context.Context) (T, error),
) (value T, outcome Outcome, err error) {
	if err := s.check(); err != nil {
		return value, outcome, err
	}
	if err := checkCall(codec, function); err != nil { // before the action is tombstoned
		return value, outcome, err
	}
	if s.Phase == Compensate {
		ran, err := g.Tombstone(ctx, Step{Saga: s.Saga, Step: s.Step, Phase: Action}.Key())
		if err != nil {
			return value, outcome, err
		}
		switch {
		case !ran && s.IfUnknown == FailIfUnknown:
			return replayCompensation(ctx, g, s, codec)
		case !ran && s.IfUnknown == SkipIfUnknown:
			return value, Outcome{Replayed: true, Stored: true, Class: idempotency.Succeeded}, nil
		}
	}
	return Do(ctx, g, idempotency.Op{Key: s.Key(), Remember: s.Phase == Action, Detached: true, Retained: true}, codec, function)
}

// replayCompensation returns the stored outcome of a compensation whose action is unknown, or else
// ErrActionUnknown. There is one if an earlier call has set RunIfUnknown.
func replayCompensation[T any](ctx context.Context, g *idempotency.Guard, s Step, codec Codec[T]) (value T, outcome Outcome, err error) {
	execution, stored, err := g.Begin(ctx, idempotency.Op{Key: s.Key(), Detached: true, Retained: true})
	switch {
	case err != nil:
		return value, outcome, err
	case stored != nil:
		return replay(stored.Result, codec)
	}
	_ = execution.Release(ctx) // the error goes to OnError
	return value, outcome, fmt.Errorf("%w: step %q of saga %q has no record of its action, which may have run; "+
		"set Step.IfUnknown to run or skip the compensation", idempotency.ErrActionUnknown, s.Step, s.Saga)
}
