package engine

// What guards are told about an attempt. Package attempt has the reasons.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/internal/executor"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/lineage"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// withGuardLimits adds the attempt's limits to the context of each call of handler. It marks the
// snooze of a call in which a guard may have stored a record.
func (e *Engine) withGuardLimits(timeout time.Duration, handler subscription.Handler) subscription.Handler {
	return func(ctx context.Context, event lifecycle.Event, running lifecycle.Attempt) error {
		check := func(retention time.Duration) error { return e.checkGuardRetention(ctx, event, running, retention) }
		ctx = attempt.WithLimits(ctx, attempt.Limits{Timeout: timeout, CheckRetention: check})
		err := handler(ctx, event, running)
		if err != nil && attempt.HasRecord(ctx) {
			return executor.WithGuardRecord(err)
		}
		return err
	}
}

// checkGuardRetention implements attempt.CheckRetention. An event that has only waited or been
// snoozed passes, however old it is.
func (e *Engine) checkGuardRetention(ctx context.Context, event lifecycle.Event, running lifecycle.Attempt,
	retention time.Duration) error {
	// Most events are young, and need no query. The other half allows for wrong clocks.
	if e.process.Host.Now().Sub(event.CreatedAt.Time()) < retention/2 {
		return nil
	}
	groups := bson.A{e.options.ConsumerGroup}
	for _, group := range lineage.From(ctx).Groups {
		groups = append(groups, group)
	}
	var reply store.Reply
	var err error
	e.process.Host.Enter(func() {
		reply, err = e.process.Run(ctx, store.Command{
			Point: protocol.HistoryFind, Kind: store.Find, Collection: e.process.Commands.History,
			Filter: bson.D{is("eventId", event.ID), is("consumerGroup", bson.D{is("$in", groups)})},
			Projection: append(bson.D{is("now", "$$NOW")}, lifecycle.Ascending(
				"deliveryId", "attempt", "status", "createdAt", "startedAt", "snoozes", "error", "actions",
				lifecycle.RetriedAfter, lifecycle.GuardedAt, lifecycle.TrackedSnoozes)...),
		})
	})
	if err != nil {
		return fmt.Errorf("fencepost: reading the history of event %s for its guard: %w", event.ID, err)
	}
	if !ranBefore(reply.Documents, event, running, retention) {
		return nil
	}
	err = fmt.Errorf("%w: event %s has run more than %v ago, so its guard cannot tell whether it had its effect; "+
		"check that, and retry the delivery to run it anyway", attempt.ErrTooOld, event.ID, retention)
	return executor.WithAdvice(err, lifecycle.Advice{GiveUp: true})
}

// ranBefore reports whether a handler may have run for the event more than retention ago. An
// operator who retries a refused attempt accepts the risk of all runs up to it.
func ranBefore(history []bson.D, event lifecycle.Event, running lifecycle.Attempt, retention time.Duration) bool {
	var now, accepted bson.DateTime
	var runs []bson.DateTime
	var own []lifecycle.Attempt
	for _, stored := range history {
		now, _ = document.Get(stored, "now").(bson.DateTime)
		a := lifecycle.DecodeAttempt(stored)
		if a.DeliveryID == running.DeliveryID {
			if document.Has(stored, "actions") { // an operator has ended its wait: see Policy.GiveUp
				a.RetriedAfter = a.Number - 1
			}
			own = append(own, a)
		}
		if at := firstRecord(stored, a); at != 0 {
			runs = append(runs, at)
		}
	}
	if int64(len(own)) < running.Number { // some attempts have expired
		runs = append(runs, event.CreatedAt)
	}
	for _, a := range own {
		isRefusal := strings.Contains(document.Text(a.Error, "message"), attempt.ErrTooOld.Error())
		isRetried := slices.ContainsFunc(own, func(later lifecycle.Attempt) bool { return later.RetriedAfter >= a.Number })
		if isRefusal && isRetried {
			accepted = max(accepted, a.StartedAt)
		}
	}
	return slices.ContainsFunc(runs, func(at bson.DateTime) bool {
		return at > accepted && now.Time().Sub(at.Time()) >= retention
	})
}

// firstRecord returns the earliest time at which a run of the attempt may have left a guard's
// record, or zero if none has.
func firstRecord(stored bson.D, a lifecycle.Attempt) bson.DateTime {
	snoozes := document.Integer(document.Get(stored, "snoozes"))
	if snoozes > document.Integer(document.Get(stored, lifecycle.TrackedSnoozes)) {
		return a.CreatedAt // an earlier release has snoozed it, and stored nothing about that run
	}
	if at, ok := document.Get(stored, lifecycle.GuardedAt).(bson.DateTime); ok {
		return at
	}
	if a.Status == lifecycle.Pending {
		return 0
	}
	return a.StartedAt
}
