package once

import (
	"context"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/annex"
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/samevalue"
)

// Outcome describes how a guarded call was handled.
type Outcome struct {
	Claim    claims.Claim      // of this execution; zero for replays
	Replayed bool              // the function did not run: the result is from an earlier execution
	Takeover bool              // an earlier execution's lease expired; it may have had its effect
	Class    idempotency.Class // of the function's result, or of the replayed one
	// Stored is false if the next call with this key will not find the outcome: after a Transport
	// error, or because of StoreError.
	Stored bool
	// StoreError is why a success or a rejection was not stored: ErrLostClaim, ErrUnavailable or an
	// error of a value that the codec does not read back.
	StoreError error
	Unguarded  bool // the function ran without a claim, under Config.FailOpen
}

// Codec encodes results for the store and decodes them for replays. The guard decodes each result
// once before it stores it. If that yields another value, it reports the difference to
// Config.OnError, and retries get [idempotency.ErrResultNotStored].
type Codec[T any] interface {
	Encode(value T) ([]byte, error)
	Decode(stored []byte) (T, error)
}

// noResultCodec is the codec of functions that return only an error.
type noResultCodec struct{}

func (noResultCodec) Encode(struct{}) ([]byte, error) { return nil, nil }
func (noResultCodec) Decode([]byte) (struct{}, error) { return struct{}{}, nil }

// Do runs function once for op.Key. If the key was already executed, Do returns the stored value,
// or the stored error as a [*ReplayedRejection].
//
// If function can be neither run nor replayed, the error is an [*idempotency.InFlightError],
// [idempotency.ErrBodyMismatch], [idempotency.ErrOutcomeUnknown], [idempotency.ErrCompensated],
// [idempotency.ErrResultNotStored] or [idempotency.ErrUnavailable].
//
// The function's own error is returned unchanged, and the guard's [idempotency.Classifier] decides
// what happens to the key. A success or an [idempotency.Application] error is stored. Any other
// error releases the key, as do a panic and runtime.Goexit. So do [idempotency.ErrLostClaim],
// [idempotency.ErrInFlight], [idempotency.ErrUnavailable] and the cancellation cause of the
// function's context, whatever the Classifier would return.
func Do[T any](
	ctx context.Context, g *idempotency.Guard, op idempotency.Op, codec Codec[T], function func(context.Context) (T, error),
) (value T, outcome Outcome, err error) {
	if err := checkCall(codec, function); err != nil {
		return value, outcome, err
	}
	execution, stored, err := g.Begin(ctx, op)
	switch {
	// A saga action (Remember) never runs unguarded: its compensation needs the record.
	case err != nil && g.Config().FailOpen && !op.Remember && g.MayRunUnguarded(ctx, err):
		value, err = function(ctx)
		return value, Outcome{Unguarded: true, Class: classify(ctx, g, err)}, err
	case err != nil:
		return value, outcome, err
	case stored != nil:
		return replay(stored.Result, codec)
	}
	returned := false
	defer func() {
		if returned {
			return
		}
		value := recover()
		host.Rethrow(value)
		_ = execution.Release(ctx) // the error goes to OnError
		if value != nil {
			panic(value)
		}
	}()
	value, err = function(execution.Context())
	returned = true
	defer execution.Abandon() // if the classifier panics
	return value, settle(ctx, g, execution, codec, value, err, classify(execution.Context(), g, err)), err
}

// checkCall rejects nil arguments before the key is claimed.
func checkCall[T any](codec Codec[T], function func(context.Context) (T, error)) error {
	switch {
	case codec == nil:
		return &idempotency.ConfigurationError{Field: "codec", Value: nil, Allowed: "a Codec, for example JSON"}
	case function == nil:
		return &idempotency.ConfigurationError{Field: "function", Value: nil, Allowed: "a function"}
	}
	return nil
}

func replay[T any](result claims.Result, codec Codec[T]) (value T, outcome Outcome, err error) {
	outcome = Outcome{Replayed: true, Stored: true, Class: idempotency.Succeeded}
	switch result.Kind {
	case claims.Success:
		value, err = codec.Decode(result.Payload)
		if err != nil {
			err = fmt.Errorf("%w: the stored result is unreadable: %w", idempotency.ErrResultNotStored, err)
		}
	case claims.Rejection:
		outcome.Class = idempotency.Application
		err = decodeRejection(result)
	default:
		err = idempotency.ErrResultNotStored
	}
	return value, outcome, err
}

// encodeChecked encodes a value, and fails unless a replay would yield the same one. A panic of the
// codec is an error too, since the key of a success must be completed.
func encodeChecked[T any](codec Codec[T], value T) (payload []byte, err error) {
	defer func() {
		if panicked := recover(); panicked != nil {
			host.Rethrow(panicked)
			err = fmt.Errorf("the codec panics: %v", panicked)
		}
	}()
	payload, err = codec.Encode(value)
	if _, checksItself := codec.(annex.Source); err != nil || checksItself {
		return payload, err
	}
	replayed, err := codec.Decode(payload)
	if err != nil {
		return nil, fmt.Errorf("the codec cannot read it back: %w", err)
	}
	if path, differs := samevalue.Difference(value, replayed); differs {
		return nil, fmt.Errorf("a replay would differ in result%s; export the field, give it a concrete type, or use another codec", path)
	}
	return payload, nil
}

// settle stores the outcome or releases the key, depending on class.
func settle[T any](
	ctx context.Context, g *idempotency.Guard, x *idempotency.Execution,
	codec Codec[T], value T, err error, class idempotency.Class,
) Outcome {
	outcome := Outcome{Claim: x.Claim(), Takeover: x.Takeover(), Class: class}
	result := claims.Result{Kind: claims.Success}
	switch outcome.Class {
	case idempotency.Succeeded:
		payload, encodeErr := encodeChecked(codec, value)
		result.Payload = payload
		// The work is done, so complete the key even if the value cannot be encoded.
		if encodeErr != nil {
			result = claims.Result{Kind: claims.NotStored}
			outcome.StoreError = fmt.Errorf("idempotency: the result of %s cannot be stored: %w", x.Claim().Key, encodeErr)
			g.Report(outcome.StoreError)
		}
	case idempotency.Application:
		result = encodeRejection(err)
		if source, ok := codec.(annex.Source); ok {
			result.Payload = append(result.Payload, source.Annex()...)
		}
	default:
		_ = x.Release(ctx) // the error goes to OnError
		return outcome
	}
	if storeErr := x.Complete(ctx, "", result); storeErr != nil {
		outcome.StoreError = storeErr
	}
	outcome.Stored = outcome.StoreError == nil
	return outcome
}
