package idempotency

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
)

// Sentinel errors. Their messages are the error codes that HTTP and gRPC clients see.
var (
	// ErrInFlight means that another execution of the key is running. It is wrapped in an
	// *InFlightError.
	ErrInFlight = errors.New("idempotency_in_flight")
	// ErrBodyMismatch means that the key was already used for a different request.
	ErrBodyMismatch = errors.New("idempotency_key_body_mismatch")
	// ErrKeyRequired means that a request has no key, and the adapter's RequireKey is set.
	ErrKeyRequired = errors.New("idempotency_key_required")
	// ErrKeyInvalid means that the key of the request is malformed.
	ErrKeyInvalid = errors.New("idempotency_key_invalid")
	// ErrTenantRequired and ErrActorRequired mean that the request does not identify its tenant or
	// its actor.
	ErrTenantRequired = errors.New("idempotency_tenant_required")
	ErrActorRequired  = errors.New("idempotency_actor_required")
	// ErrLostClaim means that the caller no longer holds the claim. It is also the cancellation
	// cause of the guarded function's context.
	ErrLostClaim = errors.New("idempotency_claim_lost")
	// ErrUnavailable means that the store could not be reached or used, so nothing was run.
	ErrUnavailable = errors.New("idempotency_unavailable")
	// ErrOutcomeUnknown means that an earlier execution's lease expired, and the Pin policy forbids
	// a takeover.
	ErrOutcomeUnknown = errors.New("idempotency_outcome_unknown")
	// ErrResultNotStored means that the key was executed, but its result is not available for
	// replay.
	ErrResultNotStored = errors.New("idempotency_result_not_stored")
	// ErrCompensated means that a saga action arrived after its compensation.
	ErrCompensated = errors.New("idempotency_compensated")
	// ErrActionUnknown means that a compensation has found no record of its action, which may or
	// may not have run. See once.Step.IfUnknown.
	ErrActionUnknown = errors.New("idempotency_action_unknown")
	// ErrTooOld means that a handler has run for an event so long ago that its record may have
	// expired. The delivery fails at once. If an operator then retries it, the handler runs.
	ErrTooOld = attempt.ErrTooOld
	// ErrClosed means that the guard was shut down.
	ErrClosed = fmt.Errorf("%w: the guard is shut down", ErrUnavailable)
	// ErrConfiguration is wrapped by every *ConfigurationError.
	ErrConfiguration = errors.New("idempotency: configuration")
)

// ConfigurationError reports an invalid option or argument. It wraps [ErrConfiguration].
type ConfigurationError struct {
	Field   string // for example "Config.Lease"
	Value   any    // the rejected value
	Allowed string // for example "10ms to 24h"
}

func (e *ConfigurationError) Error() string {
	return fmt.Sprintf("idempotency: %s is %s; it must be %s", e.Field, formatValue(e.Value), e.Allowed)
}

// formatValue formats an option for an error message. Strings are quoted. Composite values, which
// may hold secrets, show only their type.
func formatValue(value any) string {
	if value == nil {
		return "missing"
	}
	switch v := reflect.ValueOf(value); v.Kind() {
	case reflect.String, reflect.Slice:
		return fmt.Sprintf("%q", value)
	case reflect.Pointer, reflect.Struct, reflect.Interface, reflect.Map, reflect.Func:
		return fmt.Sprintf("of type %T", value)
	}
	return fmt.Sprintf("%v", value)
}

// Unwrap returns ErrConfiguration.
func (e *ConfigurationError) Unwrap() error { return ErrConfiguration }

// InFlightError reports that another execution holds the key. RetryAfter is at most the remainder
// of its lease. It wraps [ErrInFlight].
type InFlightError struct {
	RetryAfter time.Duration
}

func (e *InFlightError) Error() string {
	return fmt.Sprintf("%v: retry after %v", ErrInFlight, e.RetryAfter)
}

// Unwrap returns ErrInFlight.
func (e *InFlightError) Unwrap() error { return ErrInFlight }

// VersionError reports a record in a format that this release does not know. Such a record is never
// treated as absent. It wraps [ErrUnavailable].
type VersionError struct {
	Key     Key
	Version string
}

func (e *VersionError) Error() string {
	return fmt.Sprintf("%v: the record of %s has version %q", ErrUnavailable, e.Key, e.Version)
}

// Unwrap returns ErrUnavailable.
func (e *VersionError) Unwrap() error { return ErrUnavailable }
