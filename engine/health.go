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
// for each subscribed topic with a lane that is stuck. A lane is what runs in order: an ordered
// topic, one ordering key, or one event of an unordered topic. It is stuck if work in it is due and
// nothing in it has finished for a minute, or for three poll intervals if that is longer. Failures
// and snoozes finish nothing. Health also fails if a topic's attempts have failed for that long,
// and none of its events has succeeded, been skipped or been dismissed since.
//
// A running handler gets that minute beyond the Timeout that the group has set, and with NoTimeout
// beyond 30 minutes. If nothing waits for it, it counts only once it has ignored its timeout. Work
// that is not due, a backlog that moves and a paused topic are not stuck.
//
// The error is a [*BlockedError] if an ordered topic's head keeps failing or waits for an
// operator, and otherwise a [*StuckError]. Alert on Health. It sends a few small queries for each
// topic, but in a backlog that is ordered by key it reads every key whose head is not due. For a
// readiness probe use Ready: a topic stands still in all replicas at once.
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
// poll has failed, or every worker has a handler that ignores its cancellation or whose guard has
// waited for four lock timeouts. It waits for one small query, and suits a readiness probe. A
// paused topic, a backlog, or a change to any other index does not fail it.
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
		return fmt.Errorf("fencepost: all %d workers have handlers that ignore their cancellation or wait for their guard", stuck)
	}
	if _, err := e.process.FindOne(ctx, e.process.Commands.HealthCheck()); err != nil {
		return err
	}
	if err := e.indexes.Health(); err != nil {
		return err
	}
	if e.process.Closing {
		return ErrClosed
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
	read := func(query store.Command) (store.Reply, error) {
		if e.process.Closing {
			return store.Reply{}, ErrClosed
		}
		return e.process.Run(ctx, query)
	}
	for _, topic := range e.topics.Subscribed() {
		found, err := inspect.CheckTopic(read, e.process.Commands, topic.Name, topic.Policy.ByKey, e.workerHints.HasIdle())
		failed := found.Head.LastFailure()
		switch {
		case err != nil:
			return errors.Join(all, err)
		case (found.Cause == inspect.Failing || found.Cause == inspect.HeldHead) && topic.Policy.Ordered && found.Head.ID != "":
			blocked := &BlockedError{
				Topic: topic.Name, EventID: failed.EventID, Failures: int(failed.Number), LastError: document.Text(failed.Error, "message"),
			}
			if found.Cause == inspect.Failing {
				blocked.RetryAt = found.Head.Last.DueAt.Time()
			}
			all = errors.Join(all, blocked)
		case found.Reason != "":
			all = errors.Join(all, &StuckError{
				Topic: topic.Name, Reason: found.Reason, HeldKeys: found.HeldKeys,
				LastError: e.process.RecentError(max(time.Minute, 2*e.options.PollInterval)),
			})
		}
	}
	return all
}
