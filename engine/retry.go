package engine

import (
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Permanent marks a handler's error as not worth retrying: the delivery fails at once, whatever
// retries are left. The result wraps err and may itself be wrapped. Permanent(nil) is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return &advisedError{err, retryAdvice{permanent: true}}
}

// RetryAfter asks for the next attempt after delay, in place of the subscription's backoff and its
// cap. The retry counts against MaxRetries. The delay is rounded up to milliseconds, and a negative
// one is zero. RetryAfter(nil, delay) is nil.
//
// If an error has several marks of Permanent and RetryAfter, the outermost applies.
func RetryAfter(err error, delay time.Duration) error {
	if err == nil {
		return nil
	}
	delay = (min(max(delay, 0), century) + time.Millisecond - 1).Truncate(time.Millisecond)
	return &advisedError{err, retryAdvice{hasDelay: true, delay: delay}}
}

type advisedError struct {
	error
	advice retryAdvice
}

func (e *advisedError) Unwrap() error { return e.error }

// retryAdvice is what a handler asked for. It is stored in the attempt's error record, so that the
// replica that recovers from a crash decides as the worker would have.
type retryAdvice struct {
	permanent bool
	hasDelay  bool
	delay     time.Duration
}

// adviceOf also returns the error without an outer mark, whose type names the failure.
func adviceOf(err error) (advice retryAdvice, cause error) {
	cause = err
	defer func() { host.Rethrow(recover()) }() // a user's Unwrap or As may panic
	if advised, ok := errors.AsType[*advisedError](err); ok {
		advice = advised.advice
	}
	if advised, ok := err.(*advisedError); ok {
		cause = advised.error
	}
	return advice, cause
}

func (a retryAdvice) fields() bson.D {
	switch {
	case a.permanent:
		return bson.D{is("permanent", true)}
	case a.hasDelay:
		return bson.D{is("retryAfterMs", milliseconds(a.delay))}
	}
	return nil
}

func decodeAdvice(failure bson.D) retryAdvice {
	delay := document.Get(failure, "retryAfterMs")
	return retryAdvice{
		permanent: document.Get(failure, "permanent") == true,
		hasDelay:  delay != nil,
		delay:     time.Duration(document.Integer(delay)) * time.Millisecond,
	}
}
