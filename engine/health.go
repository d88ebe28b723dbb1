package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Health returns nil if the engine does its work. It fails for the reasons of [Engine.Ready], and
// with a [*BlockedError] if a failing event has held up an ordered topic for a minute. Alert on it.
// For a readiness probe use Ready: one event blocks its topic in all replicas at once.
func (e *Engine) Health(ctx context.Context) (err error) {
	e.process.Host.Enter(func() {
		err = e.ready(ctx)
		if err == nil {
			err = e.blockedTopics(ctx)
		}
	})
	return err
}

// Ready returns nil if this process can do its work, and otherwise the reason: it is closing
// ([ErrClosed]), the database does not answer, a unique index is lost ([*IndexError]), the last
// poll has failed, or every worker has a stuck handler (see SubscribeOptions.Timeout). It waits for
// one small query, and suits a readiness probe. A paused topic, a backlog, or a change to any other
// index does not fail it.
//
// The indexes are checked in the background. A call answers from the last check, and starts the
// next if that one is ten seconds old.
//
// Ready also logs a warning if a replica of Pulse handles events with a codec or a delay. That is
// no error, or new replicas would never become ready in a rolling deploy. A call checks one topic
// with one more query, and each topic at most once a minute.
//
// Give ctx a deadline: without a database, Ready waits for the client's timeout.
func (e *Engine) Ready(ctx context.Context) (err error) {
	e.process.Host.Enter(func() { err = e.ready(ctx) })
	return err
}

func (e *Engine) ready(ctx context.Context) error {
	if e.process.Closing {
		return ErrClosed
	}
	if stuck := e.executor.StuckHandlers(); stuck >= e.options.Workers {
		return fmt.Errorf("fencepost: all %d workers have handlers that run very long or ignore their cancellation", stuck)
	}
	if _, err := e.process.FindOne(ctx, e.process.Commands.HealthCheck()); err != nil {
		return err
	}
	if err := e.indexes.Health(); err != nil {
		return err
	}
	return cmp.Or(e.warnOfPulse(ctx), e.poller.LastError())
}

// warnOfPulse checks the topic whose last check is longest ago, if that is over a minute.
func (e *Engine) warnOfPulse(ctx context.Context) error {
	topics := e.topics.Subscribed()
	if len(topics) == 0 {
		return nil
	}
	topic := slices.MinFunc(topics, func(a, b *subscription.Topic) int { return cmp.Compare(a.Timers.CheckFleet, b.Timers.CheckFleet) })
	if e.process.Now() < topic.Timers.CheckFleet {
		return nil
	}
	topic.Timers.CheckFleet = e.process.Now() + time.Minute
	reply, err := e.process.Run(ctx, e.process.Commands.RecentClaims(topic.Name))
	for _, warning := range lifecycle.PulseWarnings(reply.Documents) {
		e.process.Log(slog.LevelWarn, "fencepost: topic "+warning, slog.String("topic", topic.Name))
	}
	return err
}

// blockedAfter is how long this process must have seen one event hold up a topic.
const blockedAfter = time.Minute

// blockedTopics returns a BlockedError for each ordered topic whose head is being retried. It asks
// the database only about heads that a worker has long been unable to claim.
func (e *Engine) blockedTopics(ctx context.Context) error {
	var heads []lifecycle.Delivery
	for _, topic := range e.topics.Subscribed() {
		if timers := topic.Timers; timers.LastHead != "" && !topic.Paused && e.process.Now()-timers.HeadSince >= blockedAfter {
			heads = append(heads, lifecycle.Delivery{ID: timers.LastHead})
		}
	}
	if len(heads) == 0 {
		return nil
	}
	query := e.process.Commands.LastAttempts(heads)
	query.Point = protocol.HealthCheck
	reply, err := e.process.Run(ctx, query)
	byDelivery := func(a lifecycle.Attempt) string { return a.DeliveryID }
	for _, attempts := range lifecycle.GroupBy(lifecycle.DecodeAttempts(reply.Documents), byDelivery) {
		last := attempts[len(attempts)-1]
		if last.Status == lifecycle.Pending && len(attempts) > 1 {
			failed := attempts[len(attempts)-2]
			err = errors.Join(err, &BlockedError{
				Topic: last.Topic, EventID: last.EventID, Failures: int(failed.Number),
				LastError: document.Text(failed.Error, "message"), RetryAt: last.DueAt.Time(),
			})
		}
	}
	return err
}
