package engine_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// lossy drops the first command of a step, as a crash just before it would.
type lossy struct {
	store.Store
	step store.Point
	lost *bool
}

func (l lossy) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	if command.Point == l.step && !*l.lost {
		*l.lost = true
		return store.Reply{Matched: 1}, nil
	}
	return l.Store.Run(ctx, command)
}

// A full scan of the waiting deliveries takes 25 polls here.
func TestRecoveryDoesNotWaitBehindDelayedEvents(t *testing.T) {
	for _, step := range []store.Point{protocol.AttemptCreate, protocol.AttemptRetry, protocol.DeliverySucceed} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			const waiting, poll = 200, time.Second
			lost, settings := true, s.settings("billing")
			settings.PollInterval, settings.ReconcileBatch, settings.Store = poll, 1, lossy{s.store(), step, &lost}
			eng, world := s.engine(settings), s.platform.(*virtualPlatform).world
			s.subscribe(eng, engine.SubscribeOptions{Unordered: true, RetryDelay: engine.NoDelay},
				func(_ context.Context, event engine.Event[string]) error {
					if event.Attempt == 1 {
						return errors.New("503")
					}
					return nil
				})
			if _, err := jobs.PublishAll(s.ctx, eng, slices.Repeat([]engine.Message[string]{{Delay: 24 * time.Hour}}, waiting)); err != nil {
				s.Fatal(err)
			}
			_ = s.pause(s.ctx, 2*poll)
			began := world.Now()
			lost = false
			if _, err := jobs.Publish(s.ctx, eng, "a", engine.PublishOptions{Delay: time.Millisecond}); err != nil {
				s.Fatal(err)
			}
			if s.untilSucceeded(1); !lost || world.Now()-began > 2*poll+100*time.Millisecond {
				s.Errorf("%s (lost: %v): recovery took %v, want two polls at most", step, lost, world.Now()-began)
			}
		})
	}
}

func TestConformanceOfTheBacklogWithEventsThatAreNotDue(t *testing.T) {
	t.Parallel()
	conformSlow(t, "no backlog and no age", func(s *fixture) {
		eng := s.engine(s.settings("billing"))
		s.subscribe(eng, engine.SubscribeOptions{Unordered: true}, func(ctx context.Context, event engine.Event[string]) error {
			if event.Data == "snoozes" {
				return engine.Snooze(time.Hour)
			}
			return engine.RetryAfter(errors.New("503"), time.Hour)
		})
		want := func(waiting int, least, most time.Duration) {
			s.Helper()
			backlog, err := eng.Backlog(s.ctx)
			status, statusErr := s.operator().Overview(s.ctx, operate.Scope{})
			if err := errors.Join(err, statusErr); err != nil {
				s.Fatal(err)
			}
			ages := []time.Duration{backlog[0].Age, time.Duration(status[0].OldestAge) * time.Second}
			if backlog[0].Waiting != waiting || slices.Min(ages) < least || slices.Max(ages) > most {
				s.Errorf("got %+v and %+v; want %d waiting, for %v to %v", backlog, status, waiting, least, most)
			}
		}
		_, err := jobs.PublishAll(s.ctx, eng, []engine.Message[string]{
			{Data: "snoozes"}, {Data: "tomorrow", Delay: 24 * time.Hour}, {Data: "fails", Delay: 8 * time.Second},
		})
		if err = errors.Join(err, s.pause(s.ctx, 3*time.Second)); err != nil {
			s.Fatal(err)
		}
		s.until("the snooze", func() bool { return s.count("history", bson.D{{Key: "snoozes", Value: 1}}) == 1 })
		want(0, 0, 0)
		_ = s.pause(s.ctx, 7*time.Second)
		want(1, time.Second, 7*time.Second)
	})
}
