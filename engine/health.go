package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/inspect"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Health returns nil if the engine does its work. It fails for the reasons of [Engine.Ready], and
// for each subscribed topic in which work that should run has not moved for a minute, or for three
// poll intervals if that is longer. The error is a [*BlockedError] if an ordered topic's head keeps
// failing, and otherwise a [*StuckError]. A paused topic has no work that should run.
//
// Alert on Health. It sends up to four small queries for each topic. For a readiness probe use
// Ready: a topic stands still in all replicas at once.
func (e *Engine) Health(ctx context.Context) (err error) {
	e.process.Host.Enter(func() {
		err = e.ready(ctx)
		if err == nil {
			err = e.stuckTopics(ctx)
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

// stuckTopics returns an error for each topic that stands still.
func (e *Engine) stuckTopics(ctx context.Context) (all error) {
	read := func(query store.Command) (store.Reply, error) { return e.process.Run(ctx, query) }
	for _, topic := range e.topics.Subscribed() {
		found, err := inspect.CheckTopic(read, e.process.Commands, topic.Name, topic.Policy.ByKey)
		switch {
		case err != nil:
			return errors.Join(all, err)
		case found.Failed.ID != "":
			all = errors.Join(all, &BlockedError{
				Topic: topic.Name, EventID: found.Failed.EventID, Failures: int(found.Failed.Number),
				LastError: document.Text(found.Failed.Error, "message"), RetryAt: found.Retry.DueAt.Time(),
			})
		case found.Reason != "":
			all = errors.Join(all, &StuckError{
				Topic: topic.Name, Reason: found.Reason, HeldKeys: found.HeldKeys,
				LastError: e.process.RecentError(max(time.Minute, 2*e.options.PollInterval)),
			})
		}
	}
	return all
}
