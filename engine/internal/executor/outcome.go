package executor

import "github.com/fencepost-sim/fencepost/engine/internal/lifecycle"

// What a handler's result means for its attempt. This file decides, and complete.go writes.

// result is what has become of a handler call.
type result struct {
	started      bool
	unsubscribed bool               // not started, because the topic was unsubscribed or Close gave up
	failure      *lifecycle.Failure // nil for success

	// Why its context was cancelled before it returned: by a lost lease, its timeout, or Close.
	cancelled, timedOut, interrupted bool
}

func (r result) snoozed() bool { return r.failure != nil && r.failure.Advice.Snooze }

func (r result) message() string {
	if r.failure == nil || r.snoozed() {
		return ""
	}
	return r.failure.Message
}

// action is the write that ends an execution. A release and a snooze make the same attempt
// claimable again, so they spend no retry.
type action int

const (
	recordSuccess      action = iota
	recordFailure             // which creates the retry, or ends the delivery
	recordSnooze              // the handler has asked to run again later
	releaseInterrupted        // Close has stopped the handler
	releaseUnwanted           // the handler did not start, since this process is leaving the topic
	releaseExpired            // the handler did not start, since the lease was over
	dropResult                // a lease is gone, so the reaper ends the attempt
)

type outcome struct {
	action  action
	failure lifecycle.Failure // for recordFailure; that of recordSnooze has the delay
}

func failureOutcome(code, name, message string) outcome {
	return outcome{recordFailure, lifecycle.Failure{Code: code, Name: name, Message: message}}
}

var eventExpired = failureOutcome(lifecycle.CodeEventExpired, "EventExpired", "the event was removed by retention")

// outcome decides what to write, in the state in which the handler has left the execution.
//
// A failure after a cancellation is recorded by its cause, and not as the handler's error. If a
// lease that seemed lost is still held, for example after a late heartbeat reply, that is a lost
// worker. An at-most-once attempt that has started is never made claimable again.
func (r result) outcome(s state, atMostOnce bool) outcome {
	switch {
	case !r.started && r.unsubscribed:
		return outcome{action: releaseUnwanted}
	case !r.started:
		return outcome{action: releaseExpired}
	case s == lost:
		return outcome{action: dropResult}
	case r.failure == nil:
		return outcome{action: recordSuccess}
	}
	failure := *r.failure
	switch {
	case r.cancelled:
		return failureOutcome(lifecycle.CodeWorkerLost, "LeaseLost", "the lease was not renewed in time, and the handler was stopped")
	case r.timedOut && (!r.snoozed() || atMostOnce):
		failure.Code = lifecycle.CodeHandlerTimeout
		failure.Message = "the handler timed out: " + failure.Message // often just "context canceled"
	case r.interrupted && atMostOnce:
		return failureOutcome(lifecycle.CodeWorkerLost, "Closed", "the engine was closed, and the handler was stopped")
	case r.snoozed() && atMostOnce:
		failure.Message += ", but an at-most-once event cannot run again"
	case r.snoozed():
		return outcome{recordSnooze, failure}
	case r.interrupted:
		return outcome{action: releaseInterrupted}
	}
	return outcome{recordFailure, failure}
}
