package executor

import (
	"context"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// succeedTogether records the successes of as many new attempts at once.
func (r *rig) succeedTogether(attempts int, prepare func(*execution)) (errs []error) {
	var all []*execution
	for range attempts {
		all = append(all, r.returned())
		prepare(all[len(all)-1])
	}
	errs = make([]error, attempts)
	r.together(attempts, func(i int) { errs[i] = all[i].succeed() })
	r.sleep(time.Second)
	return errs
}

func busy(x *execution) { x.topic.Running = 2 }

func TestSuccessesShareCommands(t *testing.T) {
	const batched = "attempt.succeed attempt.read delivery.succeed"
	for _, c := range []struct {
		name     string
		attempts int
		prepare  func(*execution)
		sends    string
	}{
		{"alone", 1, busy, "attempt.succeed delivery.succeed"},
		{"beside other workers", 2, busy, batched},
	} {
		with(t, c.name, unordered, func(r *rig) {
			errs := r.succeedTogether(c.attempts, c.prepare)
			for _, read := range r.sentAt(protocol.AttemptRead) {
				equal(r, "the read follows the write", read.After.IsZero(), false)
			}
			r.sends(c.sends)
			for i, err := range errs {
				r.fails(err, nil, "")
				equal(r, "delivery", r.status(i+1), lifecycle.Success)
			}
			equal(r, "attempts ended", r.metric("attempts.duration"), int64(c.attempts))
			equal(r, "deliveries ended", r.metric("deliveries.ended"), int64(c.attempts))
			equal(r, "completing", len(r.topic.Completing), 0)
		})
	}
	with(t, "the only worker does not wait", unordered, func(r *rig) {
		r.succeedTogether(2, func(x *execution) { x.topic.Running = 1 })
		equal(r, "commands", len(r.sentAt(protocol.AttemptSucceed)), 2)
	})
	with(t, "an ordered topic ends its delivery at once", ordered, func(r *rig) {
		x := r.returned()
		r.inject(protocol.DeliverySucceed, lostReply)
		r.fails(x.succeed(), errNetwork, "")
		r.sends("attempt.succeed delivery.succeed")
	})
}

func TestAfterAFailedBatchEachLearnsItsOutcome(t *testing.T) {
	with(t, "unconfirmed", unordered, func(r *rig) {
		r.inject(protocol.AttemptSucceed, unconfirmed)
		for i, err := range r.succeedTogether(2, busy) {
			r.fails(err, nil, "")
			equal(r, "delivery", r.status(i+1), lifecycle.Success)
		}
		equal(r, "reports", len(r.reports), 1)
		equal(r, "attempts ended", r.metric("attempts.duration"), 2)
	})
	with(t, "one is fenced out", unordered, func(r *rig) {
		r.inject(protocol.AttemptSucceed, after(func() { r.steal(id(1)) }))
		errs := r.succeedTogether(2, busy)
		r.fails(errs[0], process.ErrLeaseLost, "its success was fenced out, and the event may be handled again")
		r.fails(errs[1], nil, "")
		equal(r, "leases lost", r.metric("leases.lost"), 1)
	})
}

func TestAnOutcomeIsResentForALockTimeout(t *testing.T) {
	why := lifecycle.Failure{Code: lifecycle.CodeHandlerError}
	with(t, "in vain", unordered, func(r *rig) {
		x := r.returned()
		r.inject(protocol.AttemptSucceed, slices.Repeat([]fault{lostRequest}, 99)...)
		r.takes(1500*ms+3*time.Second+6*time.Second+20*time.Second+6*roundTrip, func() { r.fails(x.succeed(), errNetwork, "") })
		equal(r, "reports", len(r.reports), 5)
	})
	for _, closed := range []time.Duration{0, time.Second} {
		with(t, "until Close gives up", unordered, func(r *rig) {
			x := r.returned()
			ctx, cancel := context.WithTimeout(r.Context, closed)
			defer cancel()
			r.Context = ctx
			r.inject(protocol.AttemptFail, lostRequest)
			r.fails(x.fail(why), map[bool]error{true: errNetwork, false: context.DeadlineExceeded}[closed == 0], "")
			r.sends("attempt.fail")
		})
	}
	with(t, "and was applied", unordered, func(r *rig) {
		r.inject(protocol.AttemptFail, lostReply)
		r.fails(r.returned().fail(why), nil, "")
		r.sends("attempt.fail attempt.fail attempt.verify subscription.find attempt.retry")
	})
	with(t, "and cannot be verified", unordered, func(r *rig) {
		r.inject(protocol.AttemptFail, lostReply)
		r.inject(protocol.AttemptVerify, lostRequest)
		r.fails(r.returned().fail(why), errNetwork, "")
	})
	with(t, "but was reaped", unordered, func(r *rig) {
		r.topic.Policy.Delivery = lifecycle.AtMostOnce
		r.inject(protocol.AttemptFail, lostRequest, after(func() {
			r.set(r.Commands.History, id(1), bson.E{Key: "lockedUntil", Value: bson.DateTime(0)})
			r.direct(r.Commands.Reap(lifecycle.Attempt{ID: id(1)}))
		}))
		r.fails(r.returned().fail(why), process.ErrLeaseLost, "its error was fenced out")
		equal(r, "attempts ended", r.metric("attempts.duration"), 0)
	})
}

func TestSuccessesInTheBackground(t *testing.T) {
	with(t, "are bounded", unordered, func(r *rig) {
		r.Workers = 2
		all := []*execution{r.returned(), r.returned(), r.returned()}
		r.inject(protocol.AttemptSucceed, r.delay(9*ms))
		r.takes(0, func() { all[0].succeedInBackground(); all[1].succeedInBackground() })
		r.sleep(ms)
		equal(r, "heartbeats end", all[0].state.isOver(), false)
		r.takes(9*ms, all[2].succeedInBackground)
		r.sleep(time.Second)
		equal(r, "heartbeats end", all[0].state.isOver() && r.backgroundCount == 0, true)
	})
	with(t, "share a command", unordered, func(r *rig) {
		for _, x := range []*execution{r.returned(), r.returned()} {
			x.succeedInBackground()
		}
		r.sleep(time.Second)
		r.sends("attempt.succeed attempt.read delivery.succeed")
		equal(r, "deliveries", r.status(1)+" "+r.status(2), "success success")
	})
	for handlers, waits := range []time.Duration{0, protocol.MaxSuccessDelay} {
		with(t, "wait for running handlers", unordered, func(r *rig) {
			x := r.returned()
			r.handlers = handlers
			x.succeedInBackground()
			r.takes(waits+roundTrip, func() { r.backgroundEnded.Wait(r.Context, -1) })
		})
	}
	with(t, "unlike a worker's", unordered, func(r *rig) {
		x := r.returned()
		r.handlers = 1
		r.takes(roundTrip, func() { _ = x.succeed() })
	})
}

func TestCompleter(t *testing.T) {
	for attempts, pause := range map[int]time.Duration{1: process.MinPause, 2: protocol.MaxEndingDelay} {
		with(t, "pauses between batches", unordered, func(r *rig) {
			queue := func() {
				r.completeLater(completion{delivery: lifecycle.Delivery{Topic: "topic"}, attempt: lifecycle.Attempt{Status: lifecycle.Success}})
			}
			for range attempts {
				queue()
			}
			r.sleep(2 * roundTrip)
			r.sends("delivery.succeed")
			queue()
			r.sleep(pause - 3*roundTrip/2)
			r.sends("")
			r.sleep(roundTrip)
			r.sends("delivery.succeed")
		})
	}
	for name, c := range map[string]struct {
		before func(*rig)
		sends  string
		ended  int64
		fails  bool
	}{
		"a failed read":    {func(r *rig) { r.inject(protocol.AttemptRead, lostRequest) }, "attempt.read", 0, true},
		"a failed write":   {func(r *rig) { r.inject(protocol.DeliverySucceed, lostRequest) }, "attempt.read delivery.succeed", 0, true},
		"expired attempts": {func(r *rig) { r.inject(protocol.AttemptRead, noMatch) }, "attempt.read", 0, false},
		"one ended by another": {func(r *rig) {
			r.inject(protocol.DeliverySucceed, after(func() { r.set(r.Commands.Deliveries, id(1), bson.E{Key: "status", Value: "success"}) }))
		}, "attempt.read delivery.succeed", 1, false},
	} {
		with(t, name, unordered, func(r *rig) {
			c.before(r)
			r.succeedTogether(2, busy)
			r.sends("attempt.succeed " + c.sends)
			equal(r, "deliveries ended", r.metric("deliveries.ended"), c.ended)
			equal(r, "reports", len(r.reports) == 1, c.fails)
		})
	}
}
