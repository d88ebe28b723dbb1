package idempotency

import (
	"context"
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/framed"
)

// Event names one event for one consumer group.
type Event struct {
	Group string // consumer group
	Topic string
	ID    string
}

// Key is the key of the event: it is the same in every replica and every attempt.
func (e Event) Key() Key {
	return Key("evt:" + framed.Digest("fencepost.idempotency.event.v1", e.Group, e.Topic, e.ID))
}

// ConsumerWorker runs the function once for each event of a group. A duplicate is answered with
// nil, so that it is acknowledged; a replayed rejection with the *ReplayedRejection.
func ConsumerWorker(ctx context.Context, g *Guard, e Event, function func(context.Context) error) (Outcome, error) {
	for _, field := range []struct{ name, value string }{{"Event.Group", e.Group}, {"Event.Topic", e.Topic}, {"Event.ID", e.ID}} {
		if field.value == "" {
			return Outcome{}, &ConfigurationError{Field: field.name, Value: field.value, Allowed: "a non-empty string"}
		}
	}
	return run(ctx, g, e.Key(), function)
}

// run is Do for functions without a result.
func run(ctx context.Context, g *Guard, key Key, function func(context.Context) error) (Outcome, error) {
	if function == nil {
		return Outcome{}, &ConfigurationError{Field: "function", Value: nil, Allowed: "a function"}
	}
	_, outcome, err := Do(ctx, g, Op{Key: key}, none{}, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, function(ctx)
	})
	return outcome, err
}

// Delivery names one webhook delivery. Its signature has been checked by the caller.
type Delivery struct {
	Provider string
	ID       string // of the delivery or the event, by the provider
	// AcknowledgeRejections answers a replayed rejection with nil. Providers retry what is not
	// acknowledged, and switch endpoints off that never acknowledge.
	AcknowledgeRejections bool
}

// Key is the key of the delivery.
func (d Delivery) Key() Key {
	return Key("hook:" + framed.Digest("fencepost.idempotency.webhook.v1", d.Provider, d.ID))
}

// Webhook runs the function once for each delivery of a provider.
func Webhook(ctx context.Context, g *Guard, d Delivery, function func(context.Context) error) (Outcome, error) {
	for _, field := range []struct{ name, value string }{{"Delivery.Provider", d.Provider}, {"Delivery.ID", d.ID}} {
		if field.value == "" {
			return Outcome{}, &ConfigurationError{Field: field.name, Value: field.value, Allowed: "a non-empty string"}
		}
	}
	outcome, err := run(ctx, g, d.Key(), function)
	var rejected *ReplayedRejection
	if d.AcknowledgeRejections && errors.As(err, &rejected) && outcome.Replayed {
		err = nil
	}
	return outcome, err
}

// Phase is one of the two halves of a saga step.
type Phase string

// The phases.
const (
	Action     Phase = "action"
	Compensate Phase = "compensate"
)

// Step names one half of one step of a saga.
type Step struct {
	Saga  string
	Step  string
	Phase Phase
}

// Key is the key of the half step. Both halves of all steps of a saga lie in one slot of a Redis
// Cluster.
func (s Step) Key() Key {
	const domain = "fencepost.idempotency.saga.v1"
	return Key(fmt.Sprintf("saga:{%s}:%s", framed.Digest(domain, s.Saga)[:32], framed.Digest(domain, s.Saga, s.Step, string(s.Phase))))
}

func (s Step) check() error {
	switch {
	case s.Saga == "":
		return &ConfigurationError{Field: "Step.Saga", Value: s.Saga, Allowed: "a non-empty string"}
	case s.Step == "":
		return &ConfigurationError{Field: "Step.Step", Value: s.Step, Allowed: "a non-empty string"}
	case s.Phase != Action && s.Phase != Compensate:
		return &ConfigurationError{Field: "Step.Phase", Value: s.Phase, Allowed: "Action or Compensate"}
	}
	return nil
}

// SagaStep runs one half of a saga step once.
//
// A compensation first closes its action for good: an action that comes later gets ErrCompensated,
// one that is under way makes the compensation wait (an *InFlightError), and if the action was
// never begun there is nothing to compensate: the function is not run and the zero value is
// returned, with Outcome.Replayed.
//
// An action is begun from its claim on, whether or not it had its effect: a compensation is run,
// too, for an action whose owner died before or after, and for one that failed with an error of the
// class Transport, and has to find out. The guard remembers for its TTL after the last claim: a
// compensation that comes later does nothing. So let the TTL be longer than a saga can last. To a
// store that has lost its data, as Redis can, an action was never begun either. So actions do not
// run without the store, also under Config.FailOpen.
func SagaStep[T any](ctx context.Context, g *Guard, s Step, codec Codec[T], function func(context.Context) (T, error)) (value T, outcome Outcome, err error) {
	if err := s.check(); err != nil {
		return value, outcome, err
	}
	if err := checkCall(codec, function); err != nil { // before the action is closed
		return value, outcome, err
	}
	if s.Phase == Compensate {
		ran, err := g.Tombstone(ctx, Step{s.Saga, s.Step, Action}.Key())
		if err != nil {
			return value, outcome, err
		}
		if !ran {
			return value, Outcome{Replayed: true, Stored: true, Class: Succeeded}, nil
		}
	}
	return Do(ctx, g, Op{Key: s.Key(), Remember: s.Phase == Action}, codec, function)
}
