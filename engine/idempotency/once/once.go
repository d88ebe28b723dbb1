// Package once runs a function once per key, under an [idempotency.Guard].
//
//	receipt, outcome, err := once.Do(ctx, guard, idempotency.Op{Key: key}, once.JSON[Receipt](),
//		func(ctx context.Context) (Receipt, error) { return charge(ctx, order) })
//
// [Do] takes any key. [Webhook], [ConsumerWorker] and [SagaStep] derive the key for you.
//
// Errors are classified by their gRPC code (see [NewClassifier]). A success or a permanent
// rejection is stored and replayed. After any other error, the next call runs the function again.
package once

// The implementation is in package idempotency, which exports the same names and cannot import this
// package.

import (
	"context"

	"google.golang.org/grpc/codes"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
)

type (
	// Outcome reports whether a call was executed or replayed, and whether its result is stored.
	Outcome = idempotency.Outcome
	// Codec encodes and decodes stored results.
	Codec[T any] = idempotency.Codec[T]
	// Event identifies one event for one consumer group.
	Event = idempotency.Event
	// Delivery identifies one webhook delivery.
	Delivery = idempotency.Delivery
	// Step identifies the action or the compensation of a saga step.
	Step = idempotency.Step
	// Phase is Action or Compensate.
	Phase = idempotency.Phase
	// UnknownPolicy is what a compensation does without a record of its action.
	UnknownPolicy = idempotency.UnknownPolicy
	// ReplayedRejection is the stored application error of an earlier execution.
	ReplayedRejection = idempotency.ReplayedRejection
	// ClassifierOption overrides the default classification of errors.
	ClassifierOption = idempotency.ClassifierOption
)

// The phases of a saga step.
const (
	Action     = idempotency.Action
	Compensate = idempotency.Compensate
)

// The values of Step.IfUnknown.
const (
	FailIfUnknown = idempotency.FailIfUnknown
	RunIfUnknown  = idempotency.RunIfUnknown
	SkipIfUnknown = idempotency.SkipIfUnknown
)

// JSON stores results with encoding/json. See [idempotency.JSON] for what a replay keeps.
func JSON[T any]() Codec[T] { return idempotency.JSON[T]() }

// Do runs the function, or replays the stored result of its key. See [idempotency.Do].
func Do[T any](ctx context.Context, g *idempotency.Guard, op idempotency.Op, codec Codec[T],
	function func(context.Context) (T, error)) (T, Outcome, error) {
	return idempotency.Do(ctx, g, op, codec, function)
}

// ConsumerWorker runs the function once per event and group. See [idempotency.ConsumerWorker].
func ConsumerWorker(ctx context.Context, g *idempotency.Guard, e Event,
	function func(context.Context) error) (Outcome, error) {
	return idempotency.ConsumerWorker(ctx, g, e, function)
}

// Webhook runs the function once per provider and delivery.
func Webhook(ctx context.Context, g *idempotency.Guard, d Delivery,
	function func(context.Context) error) (Outcome, error) {
	return idempotency.Webhook(ctx, g, d, function)
}

// SagaStep runs an action or its compensation once. See [idempotency.SagaStep].
func SagaStep[T any](ctx context.Context, g *idempotency.Guard, s Step, codec Codec[T],
	function func(context.Context) (T, error)) (T, Outcome, error) {
	return idempotency.SagaStep(ctx, g, s, codec, function)
}

// NewClassifier classifies errors by their gRPC code. See [idempotency.NewClassifier].
func NewClassifier(options ...ClassifierOption) (idempotency.Classifier, error) {
	return idempotency.NewClassifier(options...)
}

// WithDefaultClass sets the class of errors that carry no gRPC code.
func WithDefaultClass(class idempotency.Class) ClassifierOption {
	return idempotency.WithDefaultClass(class)
}

// WithCode sets the class of one gRPC code.
func WithCode(code codes.Code, class idempotency.Class) ClassifierOption {
	return idempotency.WithCode(code, class)
}
