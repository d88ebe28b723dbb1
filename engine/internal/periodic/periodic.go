// Package periodic publishes an event for each tick of a schedule.
//
// Every replica publishes each tick under the same key, so there is no leader, and the event is
// stored once. The job's stored date tells a tick that was missed from one that precedes the job,
// and keeps an old tick from being published again after its event is deleted.
package periodic

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
)

// maxSleep bounds how late a tick is after a change of the database's clock, or a suspension.
const maxSleep = 5 * time.Minute

// Job is a periodic job in one process.
type Job struct {
	*process.Process
	Topic, Name string
	Ticks       Ticks
	// Publish stores the event of a tick under the key. It is called without the turn.
	Publish func(ctx context.Context, tick time.Time, key string) error

	// begunAt is when the job got these ticks. It is read once, since in a rolling deploy a replica
	// with other ticks replaces the stored date.
	begunAt bson.DateTime
}

// Start stores the job unless it is known, and runs it until stop is called or the process closes.
func (j *Job) Start(ctx context.Context) (stop func(), err error) {
	j.BeginTask() // nothing of this engine writes after Close has returned
	defer j.EndTask()
	reply, err := j.Run(ctx, j.Commands.StartSchedule(j.Topic, j.Name, j.Ticks.Text))
	if err != nil {
		return nil, err
	}
	j.begunAt = lifecycle.DecodeSchedule(reply.Document).BegunAt
	running, stop := context.WithCancel(j.UntilClosing)
	j.Go("periodic "+j.Topic, func() {
		for running.Err() == nil {
			wait := j.PollInterval // after an error
			_ = j.Supervise(func() error {
				untilNext, err := j.publishDue(running)
				if err == nil {
					wait = untilNext
				} else if running.Err() == nil && !errors.Is(err, process.ErrClosed) {
					return fmt.Errorf("fencepost: the schedule %q of topic %s: %w", j.Name, j.Topic, err)
				}
				return nil
			})
			_ = j.Host.Sleep(running, wait)
		}
	})
	return stop, nil
}

// publishDue publishes the latest tick that is due, and returns when to be called again.
func (j *Job) publishDue(ctx context.Context) (wait time.Duration, err error) {
	done, now, err := j.advance(j.Context, time.Time{})
	if err != nil || ctx.Err() != nil {
		return 0, err
	}
	if tick := j.Ticks.latest(done, now); !tick.IsZero() {
		key := fmt.Sprintf("fencepost schedule %q %d", j.Name, tick.UnixMilli()) // a stored format
		j.Host.GiveWay(func() { err = j.Publish(ctx, tick, key) })
		if err != nil {
			return 0, err
		}
		if first := j.Ticks.Next(done); first.Before(tick) {
			j.Log(slog.LevelWarn, "fencepost: a schedule has missed ticks, and has published only the latest", slog.String("topic", j.Topic),
				slog.String("name", j.Name), slog.Time("first missed", first), slog.Time("published", tick))
		}
		done, now, err = j.advance(j.Context, tick)
	}
	if next := j.Ticks.Next(done); !next.IsZero() {
		return min(max(next.Sub(now), process.MinPause), maxSleep), err
	}
	return maxSleep, err
}

// advance records a published tick, unless that is zero. It returns the date up to which the job is
// done, and the database's clock.
func (j *Job) advance(ctx context.Context, tick time.Time) (done, now time.Time, err error) {
	reply, err := j.Run(ctx, j.Commands.AdvanceSchedule(j.Topic, j.Name, j.Ticks.Text, bson.NewDateTimeFromTime(tick)))
	stored := lifecycle.DecodeSchedule(reply.Document)
	return max(stored.DoneUntil, j.begunAt).Time(), stored.Now.Time(), err
}
