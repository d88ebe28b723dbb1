package engine_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry/telemetrytest"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// A handler without a timeout may well be at work, so it does not fail Health.
func TestStuckHandlerIsLoggedMeteredAndUnhealthy(t *testing.T) {
	for _, c := range []struct {
		timeout, stuckAt time.Duration
		reason, warning  string
	}{
		{engine.NoTimeout, 40 * time.Second, "long_running", "running very long"},
		{50 * time.Second, 51 * time.Second, "ignores_cancellation", "ignores the cancellation"},
	} {
		meter, log := &telemetrytest.Meter{}, &strings.Builder{}
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng := s.engine(engine.Options{
				ConsumerGroup: "billing", Workers: 1, LockTimeout: 10 * time.Second,
				Logger: slog.New(slog.NewTextHandler(log, nil)),
				Meter:  meter,
			})
			s.subscribe(eng, engine.SubscribeOptions{Timeout: c.timeout}, func(ctx context.Context, _ engine.Event[string]) error {
				return s.pause(context.WithoutCancel(ctx), time.Minute)
			})
			id := s.publish(eng, "a")[0]
			for _, step := range []struct {
				after time.Duration
				stuck float64
			}{{c.stuckAt - time.Millisecond, 0}, {2 * time.Millisecond, 1}, {time.Minute, 0}} {
				_ = s.pause(s.ctx, step.after)
				if err, stuck := eng.Health(s.ctx), meter.Sums["handlers.stuck "+c.reason]; stuck != step.stuck || (err != nil) != (step.stuck > 0 && c.timeout > 0) {
					t.Errorf("%s, %v later: %v, %v", c.reason, step.after, stuck, err)
				}
			}
			if strings.Count(log.String(), c.warning) != 1 || !strings.Contains(log.String(), id) {
				t.Errorf("want one warning with the event's ID: %s", log)
			}
			s.untilSucceeded(1) // a success counts, however late
		})
	}
}

func TestTimeoutFreesTheWorkerAndSpendsARetry(t *testing.T) {
	conform(t, "timeout", func(s *fixture) {
		settings, calls := s.settings("billing"), s.calls()
		settings.Workers = 1
		eng := s.engine(settings)
		options := engine.SubscribeOptions{Timeout: 50 * time.Millisecond, MaxRetries: 1, RetryDelay: engine.NoDelay}
		s.subscribe(eng, options, calls.handlerThat(func(ctx context.Context, event engine.Event[string]) error {
			if event.Data != "hangs" {
				return nil
			}
			_ = s.pause(ctx, time.Hour)
			if cause := context.Cause(ctx); cause != engine.ErrHandlerTimeout || !errors.Is(cause, context.DeadlineExceeded) {
				s.Errorf("cancelled by %v", cause)
			}
			return ctx.Err()
		}))
		id := s.publish(eng, "hangs", "next")[0]
		s.untilSucceeded(1)
		page, err := eng.History(s.ctx, engine.HistoryQuery{EventID: id})
		if err != nil || calls.list() != "hangs1 hangs2 next1" || page.Attempts[0].Error.Code != engine.CodeHandlerTimeout {
			s.Fatalf("ran %q: %+v, %v", calls.list(), page, err)
		}
		if message := page.Attempts[0].Error.Message; !strings.HasPrefix(message, "the handler timed out: ") {
			s.Errorf("the message does not name the timeout: %s", message)
		}
	})
}

// refusing is a store that refuses the commands of one step.
type refusing struct {
	store.Store
	step *store.Point
}

func (r refusing) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == *r.step {
		return store.Reply{}, &store.Error{Code: 13, CodeName: "Unauthorized"}
	}
	return r.Store.Run(ctx, c)
}

func TestHealthFollowsTheDatabaseAndClose(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, refused := s.settings("billing"), store.Point("none")
		options.Store = refusing{s.store(), &refused}
		eng := s.engine(options)
		s.subscribe(eng, engine.SubscribeOptions{}, s.calls().handler(0))
		for _, refused = range []store.Point{protocol.HealthCheck, protocol.ReconcileScan, "none"} {
			_ = s.pause(s.ctx, 2*options.PollInterval)
			if err := eng.Health(s.ctx); (err == nil) != (refused == "none") || err != nil && !strings.Contains(err.Error(), string(refused)) {
				t.Errorf("refusing %s: %v", refused, err)
			}
		}
		if err := eng.Close(s.ctx); err != nil || !errors.Is(eng.Health(s.ctx), engine.ErrClosed) {
			t.Errorf("after Close: %v, %v", err, eng.Health(s.ctx))
		}
	})
}
