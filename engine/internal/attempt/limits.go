package attempt

// A guard's limits follow its event. The engine can deliver an event after any time, but a guard
// keeps its records only for a while, so a missing record is not always proof that nothing has run.

import (
	"context"
	"errors"
	"time"
)

// ErrTooOld means that a guard may have forgotten an earlier run of the event. The engine looks for
// the message in an event's history, so it is a stored format.
var ErrTooOld = errors.New("idempotency_event_too_old")

// Limits is what the engine tells guards about the event's attempt.
type Limits struct {
	// Timeout is how long the handler may run. It is not positive if there is no limit.
	Timeout time.Duration
	// CheckRetention implements the function of that name.
	CheckRetention func(retention time.Duration) error
}

type limitsKey struct{}

// WithLimits returns a context that carries the limits.
func WithLimits(ctx context.Context, limits Limits) context.Context {
	return context.WithValue(ctx, limitsKey{}, limits)
}

// LimitsOf returns false if the engine has not called the handler.
func LimitsOf(ctx context.Context) (Limits, bool) {
	limits, ok := ctx.Value(limitsKey{}).(Limits)
	return limits, ok
}

// CheckRetention is for a guard that has found no record of its event, and keeps records for
// retention. It returns an error that wraps ErrTooOld if a handler has run for the event before
// that, and so the record may have expired.
func CheckRetention(ctx context.Context, retention time.Duration) error {
	if limits, ok := LimitsOf(ctx); ok {
		return limits.CheckRetention(retention)
	}
	return nil
}
