package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/sim"
)

func TestAnOrderedTopicPassesAFailingHeadOnlyIfItIsToldTo(t *testing.T) {
	declined := errors.New("declined")
	fail := func(context.Context, *fixture) error { return declined }
	for name, c := range map[string]struct {
		options engine.SubscribeOptions
		charge  func(context.Context, *fixture) error // nil if the event cannot be decoded
		goesOn  bool
	}{
		"an error":     {charge: fail},
		"no decoding":  {},
		"a timeout":    {charge: func(ctx context.Context, s *fixture) error { return s.pause(ctx, time.Hour) }},
		"Permanent":    {charge: func(context.Context, *fixture) error { return engine.Permanent(declined) }, goesOn: true},
		"at most once": {engine.SubscribeOptions{Delivery: engine.AtMostOnce}, fail, true},
		"MaxRetries":   {engine.SubscribeOptions{MaxRetries: 25}, fail, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulateFor(t, 48*time.Hour, func(s *fixture) {
				eng, shipped := s.engine(unhurried("billing")), false
				s.subscribe(eng, c.options, func(ctx context.Context, event engine.Event[string]) error {
					if event.Data == "charge" {
						return c.charge(ctx, s)
					}
					shipped = true
					return nil
				})
				var charge any = "charge"
				if c.charge == nil {
					charge = 1999
				}
				id, err := engine.NewTopic[any](jobs.Name()).Publish(s.ctx, eng, charge)
				if err != nil {
					s.Fatal(err)
				}
				s.publish(eng, "ship")
				s.wait(30 * time.Hour)
				s.want("shipped", shipped, c.goesOn)
				for try := 0; try < 5 && !shipped; try++ { // a running attempt cannot be skipped
					_, _ = s.operator().Skip(s.ctx, operate.Ref{Group: "billing", EventID: id}, oncall)
					s.wait(20 * time.Minute)
				}
				s.want("shipped after a skip", shipped, true)
			})
		})
	}
}

func TestRetriesWithoutALimitDoNotSpin(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng, seen := s.engine(quietly("billing")), s.calls()
		s.subscribe(eng, engine.SubscribeOptions{RetryDelay: engine.NoDelay},
			seen.handlerThat(func(context.Context, engine.Event[string]) error { return errors.New("declined") }))
		s.publish(eng, "charge")
		s.wait(30 * time.Second)
		if n := seen.count(); n <= 26 || n > 26+30 {
			s.Errorf("%d attempts in 30 s, want 26 at once and then at most one a second", n)
		}
	})
}
