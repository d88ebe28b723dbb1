package idempotency

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/annex"
)

// Outcome tells how a guarded call came to its answer.
type Outcome struct {
	Claim    claims.Claim // of this execution; zero for replays
	Replayed bool         // the function was not run: the answer is an earlier execution's
	Takeover bool         // an earlier execution died, and may have done its work
	Class    Class        // of what the function returned, or had returned
	// Stored is false if the next call with the key will not find this outcome: after a Transport
	// error, or because of StoreError.
	Stored bool
	// why a success or a rejection is not stored: ErrLostClaim, ErrUnavailable, or an encoding
	// error
	StoreError error
	Unguarded  bool // run without a claim, under Config.FailOpen
}

// Codec writes results down and reads them back.
type Codec[T any] interface {
	Encode(value T) ([]byte, error)
	Decode(stored []byte) (T, error)
}

// JSON stores values as encoding/json writes them.
func JSON[T any]() Codec[T] { return jsonCodec[T]{} }

type jsonCodec[T any] struct{}

func (jsonCodec[T]) Encode(value T) ([]byte, error) { return json.Marshal(value) }

func (jsonCodec[T]) Decode(stored []byte) (value T, err error) {
	err = json.Unmarshal(stored, &value)
	return value, err
}

// none is the codec of functions without a result.
type none struct{}

func (none) Encode(struct{}) ([]byte, error) { return nil, nil }
func (none) Decode([]byte) (struct{}, error) { return struct{}{}, nil }

// Do runs the function unless the key was executed before, in which case it returns what was
// returned then: the value, or a *ReplayedRejection. Other errors tell why the function was not
// run: an *InFlightError, ErrBodyMismatch, ErrOutcomeUnknown, ErrCompensated, ErrResultNotStored,
// ErrUnavailable.
//
// What the function returns is judged by the Classifier: a success and an application's error are
// stored, and any other error releases the key, as do a panic and runtime.Goexit. The Classifier is
// not asked about the cause with which the function's context has ended, nor about ErrLostClaim,
// ErrInFlight and ErrUnavailable: they release the key. The error itself is returned unchanged.
func Do[T any](ctx context.Context, g *Guard, op Op, codec Codec[T], function func(context.Context) (T, error)) (value T, outcome Outcome, err error) {
	if err := checkCall(codec, function); err != nil {
		return value, outcome, err
	}
	execution, stored, err := g.Begin(ctx, op)
	switch {
	case err != nil && g.Config().FailOpen && !op.Remember && g.MayRunUnguarded(ctx, err): // else a compensation would not know
		value, err = function(ctx)
		return value, Outcome{Unguarded: true, Class: classify(ctx, g, err)}, err
	case err != nil:
		return value, outcome, err
	case stored != nil:
		return replay(stored.Result, codec)
	}
	ended := false
	defer func() {
		if ended {
			return
		}
		value := recover()
		host.Rethrow(value)
		_ = execution.Release(ctx) // it was reported
		if value != nil {
			panic(value)
		}
	}()
	value, err = function(execution.Context())
	ended = true
	defer execution.Abandon() // if the classifier or the codec panics
	return value, settle(ctx, execution, codec, value, err, classify(execution.Context(), g, err)), err
}

// checkCall refuses, before anything is claimed, what would panic afterwards.
func checkCall[T any](codec Codec[T], function func(context.Context) (T, error)) error {
	switch {
	case codec == nil:
		return &ConfigurationError{Field: "codec", Value: nil, Allowed: "a Codec, for example JSON"}
	case function == nil:
		return &ConfigurationError{Field: "function", Value: nil, Allowed: "a function"}
	}
	return nil
}

func replay[T any](result claims.Result, codec Codec[T]) (value T, outcome Outcome, err error) {
	outcome = Outcome{Replayed: true, Stored: true, Class: Succeeded}
	switch result.Kind {
	case claims.Success:
		value, err = codec.Decode(result.Payload)
		if err != nil {
			err = fmt.Errorf("%w: the stored result is unreadable: %w", ErrResultNotStored, err)
		}
	case claims.Rejection:
		outcome.Class = Application
		err = replayed(result)
	default:
		err = ErrResultNotStored
	}
	return value, outcome, err
}

// settle stores or releases, by the class of what the function returned.
func settle[T any](ctx context.Context, x *Execution, codec Codec[T], value T, err error, class Class) Outcome {
	outcome := Outcome{Claim: x.Claim(), Takeover: x.Takeover(), Class: class}
	result := claims.Result{Kind: claims.Success}
	switch outcome.Class {
	case Succeeded:
		payload, encodeErr := codec.Encode(value)
		// the work is done: it must not be done again
		if result.Payload = payload; encodeErr != nil {
			result = claims.Result{Kind: claims.NotStored}
			outcome.StoreError = fmt.Errorf("idempotency: the result of %s cannot be stored: %w", x.Claim().Key, encodeErr)
		}
	case Application:
		result = rejection(err)
		if source, ok := codec.(annex.Source); ok {
			result.Payload = append(result.Payload, source.Annex()...)
		}
	default:
		_ = x.Release(ctx) // it was reported
		return outcome
	}
	if storeErr := x.Complete(ctx, "", result); storeErr != nil {
		outcome.StoreError = storeErr
	}
	outcome.Stored = outcome.StoreError == nil
	return outcome
}
