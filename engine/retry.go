package engine

import (
	"errors"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/executor"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Permanent marks a handler's error as not worth retrying: the delivery fails at once, whatever
// retries are left. The result wraps err and may itself be wrapped. Permanent(nil) is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return executor.WithAdvice(err, lifecycle.Advice{Permanent: true})
}

// RetryAfter asks for the next attempt after delay, in place of the subscription's backoff and its
// cap. The retry counts against MaxRetries. The delay is rounded up to milliseconds, and a negative
// one is zero. Retries without a limit have a floor: see [NoRetryLimit]. RetryAfter(nil, delay) is
// nil.
//
// If an error is wrapped by Permanent and RetryAfter several times, the outermost applies.
func RetryAfter(err error, delay time.Duration) error {
	if err == nil {
		return nil
	}
	return executor.WithAdvice(err, lifecycle.Advice{HasDelay: true, Delay: roundDelay(delay)})
}

// Snooze returns an error with which a handler asks to run again after delay, without spending a
// retry: the attempt keeps its number, and is not logged as failed. An ordered topic waits with it.
// Nothing limits snoozes, so give up by Event.CreatedAt. The delay is rounded as in [RetryAfter].
// From an attempt's 26th snooze on, a delay of zero counts as a second.
//
// With [AtMostOnce] the delivery fails instead.
func Snooze(delay time.Duration) error {
	delay = roundDelay(delay)
	return executor.WithAdvice(errors.New(protocol.Snoozed+delay.String()), lifecycle.Advice{Snooze: true, Delay: delay})
}

func roundDelay(delay time.Duration) time.Duration {
	return (min(max(delay, 0), century) + time.Millisecond - 1).Truncate(time.Millisecond)
}
