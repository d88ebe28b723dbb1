package engine_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

var everyMinute = engine.ScheduleOptions{Every: time.Minute}

// schedule publishes the hour and minute of each tick. A simulation begins at midnight.
func (s *fixture) schedule(eng *engine.Engine, options engine.ScheduleOptions) (stop func()) {
	s.Helper()
	stop, err := jobs.Schedule(s.ctx, eng, options, func(tick time.Time) string { return options.Name + tick.Format("15:04/") })
	if err != nil {
		s.Fatal(err)
	}
	return stop
}

func TestConformanceOfAScheduleInSeveralReplicas(t *testing.T) {
	t.Parallel()
	conform(t, "each tick is handled once", func(s *fixture) {
		seen := s.calls()
		for replica := range 3 {
			eng := s.engine(s.settings("billing"))
			s.subscribe(eng, unset, seen.handler(0))
			_, err := jobs.Schedule(s.ctx, eng, engine.ScheduleOptions{Every: time.Second}, func(tick time.Time) string {
				return fmt.Sprintf("%d/replica%d/", tick.Unix(), replica)
			})
			s.want("Schedule", err, nil)
		}
		s.until("three ticks are handled", func() bool { return seen.count() >= 3 })
		var last string
		for call := range strings.FieldsSeq(seen.list()) {
			tick, _, _ := strings.Cut(call, "/")
			if tick <= last {
				s.Errorf("got the calls %s", seen.list())
			}
			last = tick
		}
	})
}

func TestAScheduleBeginsAfterItsStartAndEndsWithStop(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng, seen := s.join(quietly("billing"), unset)
		s.wait(90 * time.Second)
		stop := s.schedule(eng, everyMinute)
		s.schedule(eng, engine.ScheduleOptions{Cron: "3,10 * * * *", Name: "cron"})
		s.wait(30*time.Second - time.Millisecond)
		s.want("calls before the first tick", seen.list(), "")
		s.wait(time.Second)
		s.want("calls at the first tick", seen.list(), "00:02/1")
		stop()
		stop()
		s.wait(10 * time.Minute)
		s.want("calls", seen.list(), "00:02/1 cron00:03/1 cron00:10/1")
	})
}

func TestOnlyTheLatestMissedTickIsPublishedAndOnlyOnce(t *testing.T) {
	simulateFor(t, 5*time.Hour, func(s *fixture) {
		options := retaining("billing")
		log := logWarnings(&options)
		_, seen := s.join(options, unset)
		for _, absence := range []time.Duration{130 * time.Minute, 30 * time.Minute, 0} { // the second outlasts the event
			eng := s.engine(options)
			s.schedule(eng, engine.ScheduleOptions{Cron: "@hourly"})
			s.wait(time.Minute)
			s.want("Close", eng.Close(s.ctx), nil)
			s.wait(absence)
		}
		s.want("calls", seen.list(), "02:00/1")
		s.want("events", s.count("events", nil), 0)
		s.wantText("log", log, "has missed ticks", "T01:00:00")
	})
}

func TestAScheduleThatIsChangedBackCatchesUpNothing(t *testing.T) {
	simulateFor(t, 5*time.Hour, func(s *fixture) {
		_, seen := s.join(quietly("billing"), unset)
		for _, cron := range []string{"10 * * * *", "20 * * * *", "10 * * * *", "20 * * * *"} {
			eng := s.engine(quietly("billing"))
			s.schedule(eng, engine.ScheduleOptions{Cron: cron})
			s.wait(time.Hour)
			s.want("Close", eng.Close(s.ctx), nil)
		}
		s.want("calls", seen.list(), "00:10/1 01:20/1 02:10/1 03:20/1")
	})
}

func TestOneFaultNeitherLosesNorRepeatsATick(t *testing.T) {
	for _, step := range []string{string(protocol.Publish), string(protocol.ScheduleAdvance)} {
		for _, fault := range []string{"lose-request position=before", "lose-reply position=unanswered", "refuse-commands position=before span=1s"} {
			for occurrence := 2; occurrence <= 4; occurrence++ {
				plan := fmt.Sprintf("fault %s process=test point=%s occurrence=%d", fault, step, occurrence)
				runInVirtualTime(t, withPlan(t, plan), func(s *fixture) {
					eng, seen := s.join(quietly("billing"), unset)
					s.schedule(eng, everyMinute)
					s.wait(5*time.Minute + time.Second)
					s.want(plan, seen.list(), "00:01/1 00:02/1 00:03/1 00:04/1 00:05/1")
					s.want("faults that have not fired", len(s.platform.(*virtualPlatform).world.Unstruck()), 0)
				})
			}
		}
	}
}

func TestAScheduleReportsAPanicAndGoesOn(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, reported := quietly("billing"), error(nil)
		options.OnError = func(err error) { reported = err }
		eng, seen := s.join(options, unset)
		_, err := jobs.Schedule(s.ctx, eng, everyMinute, func(time.Time) string {
			if reported == nil {
				panic("no data")
			}
			return "tick"
		})
		s.want("Schedule", err, nil)
		s.wait(70 * time.Second)
		s.wantText("OnError", reported, "no data")
		s.want("calls", seen.list(), "tick1")
	})
}

func TestInvalidSchedulesAreRefused(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng := s.engine(quietly("billing"))
		stop := s.schedule(eng, everyMinute)
		start := func(ctx context.Context, options engine.ScheduleOptions) error {
			_, err := jobs.Schedule(ctx, eng, options, time.Time.String)
			return err
		}
		for want, options := range map[string]engine.ScheduleOptions{
			"unless Cron is set": {},
			"whole seconds":      {Every: 1500 * time.Millisecond},
			"0 with Cron":        {Every: time.Hour, Cron: "@daily"},
			"a cron expression":  {Cron: "61 * * * *"},
			"never ticks":        {Cron: "0 0 30 2 *"},
			"use Every":          {Cron: "@every 1h"},
			"a named time zone":  {Cron: "@daily", Location: time.Local},
			"OrderingKey":        {Cron: "@daily", OrderingKey: "\xff"},
			"no other schedule":  {Cron: "@daily"},
		} {
			err := start(s.ctx, options)
			s.wantText("the error", err, want)
			s.want("it is a ConfigurationError", errors.Is(err, engine.ErrConfiguration), true)
		}
		stop()
		s.want("the name of a stopped schedule", start(s.ctx, everyMinute), nil)
		s.want("Close", eng.Close(s.ctx), nil)
		s.want("after Close", start(s.ctx, everyMinute), engine.ErrClosed)
	})
}
