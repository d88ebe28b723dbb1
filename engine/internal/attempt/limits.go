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

// limitedCall is one call of a handler under its limits.
type limitedCall struct {
	limits Limits

	lock
	hasRecord bool // see NoteRecord
}

type limitsKey struct{}

// WithLimits returns a context that carries the limits.
func WithLimits(ctx context.Context, limits Limits) context.Context {
	return context.WithValue(ctx, limitsKey{}, &limitedCall{limits: limits})
}

// LimitsOf returns false if the engine has not called the handler.
func LimitsOf(ctx context.Context) (Limits, bool) {
	if call, ok := ctx.Value(limitsKey{}).(*limitedCall); ok {
		return call.limits, true
	}
	return Limits{}, false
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

// NoteRecord tells the engine that a guard has found a record of the event, or may store one. A
// snooze without such a note leaves no record that could expire, so it may last for any time.
func NoteRecord(ctx context.Context) {
	if call, ok := ctx.Value(limitsKey{}).(*limitedCall); ok {
		call.locked(func() { call.hasRecord = true })
	}
}

// HasRecord reports whether a guard has called NoteRecord in this call of the handler.
func HasRecord(ctx context.Context) (has bool) {
	if call, ok := ctx.Value(limitsKey{}).(*limitedCall); ok {
		call.locked(func() { has = call.hasRecord })
	}
	return has
}
