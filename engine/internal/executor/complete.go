package executor

import (
	"context"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/internal/lease"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// record makes the write that the outcome calls for.
func (x *execution) record(o outcome) error {
	switch o.action {
	case recordSuccess:
		return x.succeed()
	case recordFailure:
		return x.fail(o.failure)
	case recordSnooze:
		return x.releaseStarted(x.snooze(o.failure.Advice))
	case releaseInterrupted:
		return x.releaseStarted(x.sendRelease)
	case releaseUnwanted:
		x.release()
		return nil
	case releaseExpired:
		x.release()
		return x.leaseLost("the lease expired before the handler started")
	default: // dropResult
		return x.leaseLost("the handler's outcome is dropped")
	}
}

// fail records the failure, then creates the retry or ends the delivery.
func (x *execution) fail(why lifecycle.Failure) error {
	if policy := x.topic.RetryPolicy(); x.givesUp(why, policy) {
		why.Advice = policy.GiveUp()
	}
	ended, err := x.complete(&why)
	if err == nil {
		_, err = x.maintenance.AfterFailure(x.Context, x.delivery, ended)
	}
	return err
}

// givesUp reports whether the engine stops retrying, although the handler has not asked for that.
func (x *execution) givesUp(why lifecycle.Failure, policy lifecycle.Policy) bool {
	isFutile := why.Advice.Futile || (why.Code == lifecycle.CodeHandlerTimeout && x.topic.DefaultTimeout)
	switch {
	case why.Advice.Permanent:
		return false
	case isFutile && (policy.Ordered || policy.MayGiveUp()): // otherwise the user has set NoRetryLimit
		return x.hasRecurred(why)
	}
	return why.Advice.GiveUp
}

// hasRecurred reports whether the two attempts before this one have failed in the same way.
func (x *execution) hasRecurred(why lifecycle.Failure) bool {
	const earlier = 2
	if x.attempt.Number <= earlier {
		return false
	}
	reply, err := x.Run(x.Context, x.hurried(x.Commands.LastAttempts([]lifecycle.Delivery{x.delivery}), 0))
	x.Report(err)
	alike := slices.DeleteFunc(lifecycle.DecodeAttempts(reply.Documents), func(a lifecycle.Attempt) bool {
		return a.ErrorCode != why.Code || (why.Advice.Futile && document.Text(a.Error, "name") != why.Name)
	})
	return len(alike) >= earlier
}

// endLeftover ends a claimed attempt that must not run, because its delivery has ended or is gone.
func (x *execution) endLeftover() error {
	_, err := x.complete(new(lifecycle.LeftoverFailure(x.delivery, x.topic.HistoryRetention())))
	return err
}

// complete records a failure, or a success for nil, and returns the ended attempt.
//
// After an error it resends the write for a lock timeout, and never records the database's error as
// the handler's. If the outage lasts longer, the attempt is reaped like that of a lost worker. If a
// resend matches nothing, or a batch came first, it checks whether an earlier write was applied.
func (x *execution) complete(why *lifecycle.Failure) (lifecycle.Attempt, error) {
	command, status := x.Commands.Succeed(x.held()), lifecycle.Success
	if why != nil {
		command, status = x.Commands.Fail(x.held(), *why), lifecycle.Error
	}
	until := x.Now() + x.LockTimeout // not x.deadline, which heartbeats could extend for ever
	for try := 0; ; try++ {
		reply, err := x.Run(x.Context, x.hurried(command, try))
		switch {
		case reply.Document != nil:
			ended := lifecycle.DecodeAttempt(reply.Document)
			x.Telemetry.AttemptEnded(x.Context, ended)
			return ended, nil
		case err == nil && (try > 0 || x.state == inBatch):
			return x.verify(status, why)
		case err == nil:
			return lifecycle.Attempt{}, x.fencedOut(status)
		case x.Context.Err() != nil || x.Now() >= until:
			return lifecycle.Attempt{}, err
		}
		x.Report(err)
		if err := x.Host.Sleep(x.Context, min(x.LockTimeout/20<<min(try, 5), x.LockTimeout/3)); err != nil {
			return lifecycle.Attempt{}, err
		}
	}
}

// verify returns the attempt if this worker's outcome was recorded.
func (x *execution) verify(status string, why *lifecycle.Failure) (lifecycle.Attempt, error) {
	found, err := x.FindOne(x.Context, x.Commands.VerifyOutcome(x.held(), status))
	if err != nil {
		return lifecycle.Attempt{}, err
	}
	ended := lifecycle.DecodeAttempt(found)
	if found == nil || why != nil && ended.ErrorCode != why.Code { // the reaper keeps the token
		return lifecycle.Attempt{}, x.fencedOut(status)
	}
	x.Telemetry.AttemptEnded(x.Context, ended)
	return ended, nil
}

func (x *execution) fencedOut(status string) error {
	what := "its " + status + " was fenced out"
	if x.topic.Policy.Delivery != lifecycle.AtMostOnce {
		what += ", and the event may be handled again"
	}
	return x.leaseLost(what)
}

// releaseStarted is release for an attempt whose handler has run, and so reports a lost lease.
func (x *execution) releaseStarted(send lease.ReleaseFunc) error {
	held, err := send(x.Context)
	if err != nil {
		x.leases.RetryRelease(x.topic, send)
	} else if !held {
		return x.leaseLost("its release was fenced out")
	}
	return err
}

func (x *execution) snooze(advice lifecycle.Advice) lease.ReleaseFunc {
	delay := advice.Delay
	if delay == 0 { // as from a missing Retry-After; any other delay is the handler's choice
		delay = lifecycle.EndlessDelay(0, x.attempt.Snoozes)
	}
	return func(ctx context.Context) (held bool, err error) {
		reply, err := x.Run(ctx, x.Commands.Snooze(x.held(), delay, advice.Guarded))
		x.pollerHints.RetryDueIn(delay, x.topic) // it may be applied even after an error
		if err == nil && reply.Matched == 0 {
			return x.failSkipped(ctx)
		}
		return reply.Matched > 0, err
	}
}

// failSkipped ends an attempt whose snooze has matched nothing. Unless its lease is lost, an
// operator has skipped it, which would never take effect if it went on snoozing.
func (x *execution) failSkipped(ctx context.Context) (held bool, err error) {
	why := lifecycle.Failure{Code: lifecycle.CodeHandlerError, Name: "Snoozed", Message: "the handler snoozed after an operator's skip"}
	reply, err := x.Run(ctx, x.Commands.Fail(x.held(), why))
	if reply.Document == nil {
		return false, err
	}
	ended := lifecycle.DecodeAttempt(reply.Document)
	x.Telemetry.AttemptEnded(ctx, ended)
	_, err = x.maintenance.AfterFailure(ctx, x.delivery, ended)
	x.Report(err) // reconciliation completes it
	return true, nil
}

func (x *execution) leaseLost(what string) error {
	x.Telemetry.LeaseLost(x.Context, x.topic.Name)
	return fmt.Errorf("%w: attempt %d of delivery %s: %s", process.ErrLeaseLost, x.attempt.Number, x.attempt.DeliveryID, what)
}
