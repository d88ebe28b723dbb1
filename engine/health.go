package engine

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
)

// Health returns nil if the engine can do its work, and otherwise the reason: it is closing
// ([ErrClosed]), the database does not answer, a unique index is lost ([*IndexError]), the last
// poll has failed, or every worker has a stuck handler (see SubscribeOptions.Timeout). It waits for
// one small query, and suits a readiness probe. A paused topic, a backlog, or a change to any other
// index is not unhealthy.
//
// The indexes are checked in the background. A call answers from the last check, and starts the
// next if that one is ten seconds old.
//
// Health also logs a warning if a replica of an older release handles events with a codec or a
// delay. That is no error, or new replicas would never become ready in a rolling deploy. A call
// checks one topic with one more query, and each topic at most once a minute.
//
// Give ctx a deadline: without a database, Health waits for the client's timeout.
func (e *Engine) Health(ctx context.Context) (err error) {
	e.process.Host.Enter(func() { err = e.health(ctx) })
	return err
}

func (e *Engine) health(ctx context.Context) error {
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
	return cmp.Or(e.warnOfOldReplicas(ctx), e.poller.LastError())
}

// warnOfOldReplicas checks the topic whose last check is longest ago, if that is over a minute.
func (e *Engine) warnOfOldReplicas(ctx context.Context) error {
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
	for _, warning := range lifecycle.OldReplicaWarnings(reply.Documents) {
		e.process.Log(slog.LevelWarn, "fencepost: topic "+warning, slog.String("topic", topic.Name))
	}
	return err
}
