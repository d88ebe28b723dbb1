package protocol

import (
	"context"
	"errors"
)

// Timing is when the caller wants an operator's action to take effect. It travels in the context
// from package operate to the store, and applies only to the steps of operators.
type Timing int

// The timings. Package operate documents them.
const (
	DefaultTiming Timing = iota
	Immediately
	OnCommit
)

// ErrNoTransaction means that a step with the timing OnCommit was not sent.
var ErrNoTransaction = errors.New("the context of OnCommit carries no open transaction of the store's client")

type timingKey struct{}

// WithTiming replaces the timing of a context.
func WithTiming(ctx context.Context, timing Timing) context.Context {
	return context.WithValue(ctx, timingKey{}, timing)
}

// TimingOf returns the timing of a context.
func TimingOf(ctx context.Context) Timing {
	timing, _ := ctx.Value(timingKey{}).(Timing)
	return timing
}
