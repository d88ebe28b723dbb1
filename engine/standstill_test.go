package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// Topics that stand still: what keeps them moving, and how Health and status name the cause.

func withPlan(t *testing.T, text string) sim.Config {
	t.Helper()
	plan, err := faults.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return sim.Config{Plan: plan}
}

// clockSetBack makes the database's clock an hour fast from second 10 to second 12.
const clockSetBack = "router-clock point=time.10s span=1h\nrouter-clock point=time.12s span=1ms"

// wantStuck checks that Health and status give the same cause, and that the engine stays ready.
func (s *fixture) wantStuck(eng *engine.Engine, cause string) *engine.StuckError {
	s.Helper()
	err := eng.Health(s.ctx)
	stuck, ok := errors.AsType[*engine.StuckError](err)
	if !ok {
		s.Fatalf("Health returns %v, want a StuckError with %q", err, cause)
	}
	s.wantText("Health", stuck, "topic jobs", cause)
	s.want("status", s.statusOf("billing").Stuck, stuck.Reason)
	s.want("readiness", eng.Ready(s.ctx), nil)
	return stuck
}

func (s *fixture) wantHealthy(eng *engine.Engine, when string) {
	s.Helper()
	s.want("Health "+when, eng.Health(s.ctx), nil)
	s.want("status "+when, s.statusOf("billing").Stuck, "")
}

func TestHealthNamesAHungHandlerInEveryReplica(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng := s.engine(quietly("billing"))
		s.subscribe(eng, unset, func(ctx context.Context, event engine.Event[string]) error {
			if event.Data != "hangs" {
				return nil
			}
			return s.pause(context.WithoutCancel(ctx), 5*time.Minute)
		})
		ids := s.publish(eng, "hangs", "waits")
		s.wait(50 * time.Second)
		other, _ := s.join(quietly("billing"), unset)
		s.wantHealthy(eng, "within a minute")
		s.wait(time.Minute)
		s.wantStuck(eng, "has a handler that has run for")
		s.wantStuck(other, ids[0])
		s.wait(5 * time.Minute)
		s.wantHealthy(eng, "after it has returned")
	})
}

func TestHealthNamesRefusedWrites(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, refused := quietly("billing"), protocol.AttemptClaim
		options.Store = refusing{s.store(), &refused}
		eng, _ := s.join(options, concurrent)
		s.publish(eng, "a")
		s.wait(2 * time.Minute)
		s.want("the last error is the refusal", store.HasCode(s.wantStuck(eng, "no replica at work").LastError, 13), true)
		refused = "none"
		s.untilSucceeded(1)
		s.wantHealthy(eng, "afterwards")
	})
}

func TestHealthNamesRefusedSuccesses(t *testing.T) {
	causes := map[store.Point]string{protocol.AttemptSucceed: "has only failures", protocol.DeliverySucceed: "has not recorded the end"}
	for refused, cause := range causes {
		for _, order := range []engine.SubscribeOptions{concurrent, keyOrdered} {
			runInVirtualTime(t, sim.Config{}, func(s *fixture) {
				options, refused := quietly("billing"), refused
				options.Store = refusing{s.store(), &refused}
				eng, _ := s.join(options, order)
				for n := range 9 {
					s.publishAll(eng, engine.Message[string]{OrderingKey: fmt.Sprint(n)})
					s.wait(25 * time.Second)
				}
				cause := cause
				if order.OrderByKey && refused == protocol.AttemptSucceed {
					cause = `has the ordering key "0" blocked`
				}
				s.want("the last error is the refusal", store.HasCode(s.wantStuck(eng, cause).LastError, 13), true)
				refused = "none"
				s.wait(3 * time.Minute)
				s.want("successes", s.count("deliveries", withStatus("success")), 9)
				s.wantHealthy(eng, "afterwards")
			})
		}
	}
}

func TestHealthNamesATopicInWhichEveryEventFails(t *testing.T) {
	for cause, order := range map[string]engine.SubscribeOptions{"has only failures": concurrent, `key "a" blocked`: keyOrdered} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng, isDown := s.engine(quietly("billing")), false
			s.subscribe(eng, order, func(context.Context, engine.Event[string]) error {
				if isDown {
					return errors.New("the provider is down")
				}
				return nil
			})
			s.publishAll(eng, keyed("a1")...)
			s.wait(5 * time.Minute)
			isDown = true
			s.publishAll(eng, engine.Message[string]{Delay: 2 * time.Hour})
			ids := s.publishAll(eng, keyed("a2", "b1")...)
			s.wait(50 * time.Second)
			s.wantHealthy(eng, "within a minute")
			for _, data := range []string{"c1", "d1", "e1"} {
				s.publishAll(eng, keyed(data)...)
				s.wait(20 * time.Second)
				s.wantText("Health", s.wantStuck(eng, cause), ids[0], "the provider is down")
			}
			isDown = false
			s.wait(10 * time.Minute)
			s.wantHealthy(eng, "afterwards")
		})
	}
}

// failsFirstEvent handles every event but a1, after some work.
func (s *fixture) failsFirstEvent(work time.Duration) engine.Handler[string] {
	return func(ctx context.Context, event engine.Event[string]) error {
		if event.Data == "a1" {
			return errors.New("unknown account")
		}
		return s.pause(ctx, work)
	}
}

func TestAFailingEventOfAnUnorderedTopicCountsOnlyWhileNothingSucceeds(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng := s.engine(quietly("billing"))
		s.subscribe(eng, engine.SubscribeOptions{Unordered: true, MaxRetryDelay: 10 * time.Second, MaxRetries: 100}, s.failsFirstEvent(0))
		s.publishAll(eng, keyed("a1")...)
		for n := range 15 {
			s.publishAll(eng, keyed("b1")...)
			s.wait(20 * time.Second)
			s.wantHealthy(eng, fmt.Sprintf("after %d s beside successes", 20*n))
		}
		s.wait(time.Minute)
		s.wantStuck(eng, "has only failures")
	})
}

func TestHealthNamesFinalFailuresUntilSomethingFinishes(t *testing.T) {
	for _, order := range []engine.SubscribeOptions{unset, concurrent} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng := s.engine(quietly("billing"))
			s.subscribe(eng, order, func(context.Context, engine.Event[string]) error {
				return engine.Permanent(errors.New("the key was revoked"))
			})
			s.publish(eng, "a")
			s.wait(5 * time.Minute)
			s.wantHealthy(eng, "after one failure")
			s.publish(eng, "b")
			s.wait(time.Second)
			s.wantStuck(eng, "has only failures")
			s.done(s.operator().DismissAll(s.ctx, operate.Filter{Scope: billing}, onCall))
			s.wantHealthy(eng, "after their dismissal")
		})
	}
}

func TestHealthNamesASnoozingHeadOnlyIfAnotherEventWaits(t *testing.T) {
	for _, order := range []engine.SubscribeOptions{unset, keyOrdered} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng := s.engine(quietly("billing"))
			s.subscribe(eng, order, func(context.Context, engine.Event[string]) error { return engine.Snooze(30 * time.Second) })
			ids := s.publishAll(eng, keyed("a1")...)
			s.wait(5 * time.Minute)
			s.wantHealthy(eng, "with nothing behind it")
			s.publishAll(eng, keyed("a2")...)
			s.wait(70 * time.Second)
			s.wantStuck(eng, "by event "+ids[0]+", which has snoozed")
		})
	}
}

func TestABacklogWhoseEventsSnoozeBrieflyIsHealthy(t *testing.T) {
	for _, order := range []engine.SubscribeOptions{unset, keyOrdered} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng, calls := s.engine(quietly("billing")), 0
			s.subscribe(eng, order, func(context.Context, engine.Event[string]) error {
				calls++
				if calls%2 == 1 {
					return engine.Snooze(20 * time.Second)
				}
				return nil
			})
			s.publishAll(eng, make([]engine.Message[string], 20)...)
			for range 20 {
				s.wait(15 * time.Second)
				s.wantHealthy(eng, "in the backlog")
			}
		})
	}
}

func TestHarmlessKeysHideNoStuckOne(t *testing.T) {
	type handler = func(context.Context, engine.Event[string]) error
	declined := errors.New("declined")
	snoozes := func(context.Context, engine.Event[string]) error { return engine.Snooze(time.Hour) }
	failsAndSnoozes := func(ctx context.Context, event engine.Event[string]) error {
		if event.Attempt == 1 {
			return declined
		}
		return snoozes(ctx, event)
	}
	for cause, head := range map[string]handler{
		"has a handler that has run for": func(ctx context.Context, _ engine.Event[string]) error { return sim.Sleep(ctx, 10*time.Minute) },
		"which has snoozed":              func(context.Context, engine.Event[string]) error { return engine.Snooze(20 * time.Second) },
		"which is due at":                snoozes,
		"has failed":                     func(context.Context, engine.Event[string]) error { return declined },
	} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng := s.engine(quietly("billing"))
			s.subscribe(eng, keyOrdered, func(ctx context.Context, event engine.Event[string]) error {
				switch event.Data {
				case "harmless":
					return failsAndSnoozes(ctx, event)
				case "a1":
					return head(ctx, event)
				}
				return nil
			})
			var transfers []engine.Message[string]
			for key := range 150 {
				transfers = append(transfers, engine.Message[string]{Data: "harmless", OrderingKey: fmt.Sprint(key)})
			}
			s.publishAll(eng, transfers...)
			s.wait(10 * time.Second)
			s.publishAll(eng, keyed("b1")...)
			s.wait(2 * time.Minute)
			s.wantHealthy(eng, "with lone heads that snooze")
			ids := s.publishAll(eng, keyed("a1", "a2")...)
			s.wait(90 * time.Second)
			s.wantText("Health", s.wantStuck(eng, cause), ids[0])
		})
	}
}

func TestHealthNamesTheTopicThatHasAllWorkers(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options := quietly("billing")
		options.Workers = 1
		eng, _ := s.join(options, concurrent)
		exports := engine.NewTopic[string]("export")
		_, err := exports.Subscribe(s.ctx, eng, concurrent, s.calls().handler(10*time.Minute))
		s.want("Subscribe", err, nil)
		_, err = exports.Publish(s.ctx, eng, "all")
		s.want("Publish", err, nil)
		s.wait(5 * time.Second)
		s.publish(eng, "mail")
		s.wait(2 * time.Minute)
		s.wantText("Health", eng.Health(s.ctx), "topic jobs gets no worker, while a handler of topic export has run for 2m")
		cause, _, err := s.operator().Standstill(s.ctx, billing)
		s.want("the cause in status", cause, operate.NoWorker)
		s.want("its error", err, nil)
	})
}

// A key with a long queue has the oldest work, and moves.
func TestHealthNamesABlockedKeyWhateverOtherKeysDo(t *testing.T) {
	for cause, head := range map[string]engine.Message[string]{
		`has the ordering key "a" blocked by event`: {Data: "a1", OrderingKey: "a"},
		"which is due at": {Data: "later", OrderingKey: "a", Delay: time.Hour},
	} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng := s.engine(quietly("billing"))
			s.subscribe(eng, keyOrdered, s.failsFirstEvent(time.Second))
			s.publishAll(eng, slices.Repeat(keyed("b1"), 400)...)
			s.publishAll(eng, slices.Repeat([]engine.Message[string]{{OrderingKey: "c", Delay: time.Hour}}, 200)...)
			s.wait(90 * time.Second)
			s.wantHealthy(eng, "beside a backlog that moves, and reminders")
			ids := s.publishAll(eng, head, keyed("a2")[0])
			s.wait(70 * time.Second)
			s.wantText("Health", s.wantStuck(eng, cause), ids[0])
		})
	}
}

// failsOnce returns a handler that takes a time, except in the first attempt at "a1", which fails.
func (s *fixture) failsOnce(takes time.Duration) func(context.Context, engine.Event[string]) error {
	return func(ctx context.Context, e engine.Event[string]) error {
		if e.Data == "a1" && e.Attempt == 1 {
			return errors.New("a passing error")
		}
		return sim.Sleep(ctx, takes)
	}
}

func TestARetryThatWaitsInAMovingBacklogIsHealthy(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng := s.engine(quietly("billing"))
		s.subscribe(eng, keyOrdered, s.failsOnce(2*time.Second))
		backlog := keyed("a1", "a2")
		for key := range 300 {
			backlog = append(backlog, engine.Message[string]{OrderingKey: fmt.Sprint(key)})
		}
		s.publishAll(eng, backlog...)
		for range 8 {
			s.wait(20 * time.Second)
			s.wantHealthy(eng, "in the backlog")
		}
	})
}

func TestARetryGetsTheChosenTimeout(t *testing.T) {
	for _, options := range []engine.SubscribeOptions{unset, keyOrdered} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			options.Timeout = 10 * time.Minute
			eng := s.engine(quietly("billing"))
			s.subscribe(eng, options, s.failsOnce(5*time.Minute))
			s.publishAll(eng, keyed("a1", "a2")...)
			s.wait(4 * time.Minute)
			s.wantHealthy(eng, "while the retry runs")
		})
	}
}

func TestHealthIsNilWhileDelayedEventsRunOnTime(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng, seen := s.join(quietly("billing"), unset)
		for minute := range 20 {
			s.publishAll(eng, engine.Message[string]{Delay: 10 * time.Minute})
			s.wait(time.Minute + time.Second)
			s.wantHealthy(eng, fmt.Sprint("in minute ", minute))
		}
		s.want("reminders", seen.count(), 11)
	})
}

func TestATopicWithoutAReplicaIsNotBlockedByItsFailedHead(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng := s.engine(quietly("billing"))
		s.subscribe(eng, unset, s.failsFirstEvent(0))
		s.publishAll(eng, keyed("a1", "a2")...)
		s.wait(10 * time.Second)
		s.want("Close", eng.Close(s.ctx), nil)
		s.wait(2 * time.Minute)
		s.want("status", s.statusOf("billing").Stuck, "has no replica at work")
	})
}

func TestHealthNamesADelayedHeadOnlyIfAnotherEventWaits(t *testing.T) {
	for _, order := range []engine.SubscribeOptions{unset, keyOrdered} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng, _ := s.join(quietly("billing"), order)
			ids := s.publishAll(eng, engine.Message[string]{Delay: 2 * time.Hour, OrderingKey: "a"})
			s.wait(5 * time.Minute)
			s.wantHealthy(eng, "with a lone delayed event")
			s.publishAll(eng, keyed("a2")...)
			s.wait(2 * time.Minute)
			blocked := "is blocked"
			if order.OrderByKey {
				blocked = `has the ordering key "a" blocked`
			}
			s.wantStuck(eng, blocked+" by event "+ids[0]+", which is due at")
		})
	}
}

func TestHealthNamesASlowHandlerOnlyIfAnotherEventWaitsForIt(t *testing.T) {
	patient := keyOrdered
	patient.Timeout = 30 * time.Minute // as by default, but chosen
	unlimited := concurrent
	unlimited.Timeout = engine.NoTimeout
	for _, c := range []struct {
		name    string
		options engine.SubscribeOptions
		events  []string
		isStuck bool
	}{
		{"a free worker", concurrent, []string{"a1"}, false},
		{"no free worker", concurrent, []string{"a1", "b1", "c1"}, true},
		{"two keys", keyOrdered, []string{"a1", "b1"}, false},
		{"one key", keyOrdered, []string{"a1", "a2"}, true},
		{"NoTimeout", unlimited, []string{"a1", "b1", "c1"}, false},
		{"a chosen Timeout", patient, []string{"a1", "a2", "b1", "c1"}, false},
	} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			options := quietly("billing")
			options.Workers = 2
			eng := s.engine(options)
			s.subscribe(eng, c.options, s.calls().handler(4*time.Minute))
			s.publishAll(eng, keyed(c.events...)...)
			s.wait(50 * time.Second)
			s.wantHealthy(eng, "within a minute, with "+c.name)
			s.wait(time.Minute)
			if c.isStuck {
				s.wantStuck(eng, "has a handler that has run for")
			} else {
				s.wantHealthy(eng, "with "+c.name)
			}
			s.wait(10 * time.Minute)
			s.wantHealthy(eng, "afterwards, with "+c.name)
		})
	}
}

func TestHealthNamesARetryFromBeforeTheClockWasSetBack(t *testing.T) {
	runInVirtualTime(t, withPlan(t, clockSetBack), func(s *fixture) {
		eng := s.engine(quietly("billing"))
		s.subscribe(eng, engine.SubscribeOptions{Unordered: true, RetryDelay: 10 * time.Second},
			func(context.Context, engine.Event[string]) error { return errors.New("not yet") })
		s.wait(10500 * time.Millisecond)
		s.publish(eng, "a")
		s.wait(5 * time.Minute)
		s.wantStuck(eng, "clock was set back")
	})
}

func TestABacklogThatMovesIsHealthyFromTheMomentOfItsResumption(t *testing.T) {
	for _, options := range []engine.SubscribeOptions{unset, concurrent, keyOrdered} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng, seen := s.engine(quietly("billing")), s.calls()
			s.subscribe(eng, options, seen.handler(20*time.Second))
			s.done(s.operator().Pause(s.ctx, billing, onCall))
			s.wait(10 * time.Second)
			s.publishAll(eng, make([]engine.Message[string], 50)...)
			s.wait(3 * time.Minute)
			s.wantHealthy(eng, "while it is paused")
			s.done(s.operator().Resume(s.ctx, billing, onCall))
			for n := range 25 {
				s.wantHealthy(eng, fmt.Sprintf("%d s after the resumption of %+v", 7*n, options))
				s.wait(7 * time.Second)
			}
			if n := seen.count(); n < 8 || n == 50 {
				s.Errorf("%d of 50 events have started, want a backlog that moves", n)
			}
		})
	}
}

func TestEventsWithoutADelayRunAfterTheClockIsSetBack(t *testing.T) {
	runInVirtualTime(t, withPlan(t, clockSetBack), func(s *fixture) {
		eng, seen := s.engine(quietly("billing")), s.calls()
		s.subscribe(eng, unset, seen.handler(450*time.Millisecond))
		s.wait(10500 * time.Millisecond)
		s.publishAll(eng, make([]engine.Message[string], 12)...)
		s.wait(5 * time.Minute)
		s.want("successes", s.count("deliveries", withStatus("success")), 12)
	})
}

// simulateFor is runInVirtualTime for a test that lasts longer than an hour.
func simulateFor(t *testing.T, limit time.Duration, test func(s *fixture)) {
	w, err := sim.New(sim.Config{Limit: limit, Done: func(*sim.World) bool { return false }})
	if err != nil {
		t.Fatal(err)
	}
	finished := false
	w.Add("test", func(ctx context.Context, p *sim.Process) error {
		test(&fixture{platform: &virtualPlatform{process: p, world: w}, T: t, ctx: ctx})
		finished = w.Now() < limit
		p.Close()
		return nil
	})
	w.Run()
	if !finished {
		t.Error("the test did not finish")
	}
}

// unhurried returns options under which hours take few commands.
func unhurried(group string) engine.Options {
	options := quietly(group)
	options.PollInterval = 10 * time.Minute
	options.LockTimeout = 10 * time.Minute
	return options
}

func TestTheThirdDefaultTimeoutFailsADeliveryThatCanBeRetried(t *testing.T) {
	simulateFor(t, 5*time.Hour, func(s *fixture) {
		eng, work := s.engine(unhurried("billing")), 40*time.Minute
		s.subscribe(eng, engine.SubscribeOptions{Unordered: true},
			func(ctx context.Context, _ engine.Event[string]) error { return s.pause(ctx, work) })
		ids := s.publish(eng, "a")
		s.wait(3 * time.Hour)
		s.want("attempts", s.outcomes(nil), "1 handler_timeout, 2 handler_timeout, 3 handler_timeout")
		s.want("failed", s.statusOf("billing").Failed, 1)
		work = time.Second
		s.done(s.operator().Retry(s.ctx, operate.Ref{EventID: ids[0]}, onCall))
		s.wait(30 * time.Minute)
		s.want("successes", s.count("deliveries", withStatus("success")), 1)
	})
}

func TestTheDefaultNumberOfRetriesKeepsTheDefaultCap(t *testing.T) {
	simulateFor(t, 16*time.Hour, func(s *fixture) {
		eng := s.engine(unhurried("billing"))
		s.subscribe(eng, engine.SubscribeOptions{MaxRetries: 25}, func(context.Context, engine.Event[string]) error {
			return errors.New("unknown account")
		})
		s.publish(eng, "a")
		s.wait(15 * time.Hour)
		s.want("failed attempts", s.count("history", withStatus("error")), 26)
		s.want("failed", s.statusOf("billing").Failed, 1)
	})
}

func TestUndecodableEventsFailOnceARolloutIsOver(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng, seen := s.join(quietly("billing"), engine.SubscribeOptions{MaxRetries: 25})
		ids, err := engine.NewTopic[bool](jobs.Name()).PublishAll(s.ctx, eng, make([]engine.Message[bool], 3))
		if err != nil {
			s.Fatal(err)
		}
		s.publish(eng, "good")
		s.wait(protocol.DeployWindow - time.Minute)
		s.want("failed during the rollout", s.statusOf("billing").Failed, 0)
		s.wait(25 * time.Minute)
		s.want("failed after it", s.statusOf("billing").Failed, 3)
		s.want("attempts of an event that first runs after it", s.count("history", forEvent(ids[2])), 3)
		s.want("calls", seen.list(), "good1")
	})
}

// The provider takes two calls a second. Without jitter, each wave of retries gets two through.
func TestEventsThatFailTogetherAreRetriedApart(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		const events = 40
		eng, world, perSecond := s.engine(quietly("billing")), s.platform.(*virtualPlatform).world, map[time.Duration]int{}
		s.subscribe(eng, concurrent, func(context.Context, engine.Event[string]) error {
			second := world.Now().Truncate(time.Second)
			perSecond[second]++
			if perSecond[second] > 2 {
				return errors.New("too many requests")
			}
			return nil
		})
		s.publishAll(eng, make([]engine.Message[string], events)...)
		s.wait(10 * time.Minute)
		s.want("successes", s.count("deliveries", withStatus("success")), events)
	})
}

// The long handler inherits what the short ones have left of the ordering lease.
func TestOneSilentHeartbeatLateInAnOrderingLeaseRepeatsNothing(t *testing.T) {
	for _, fault := range []string{
		"fault stall process=test point=order.heartbeat position=before occurrence=1 span=2m",
		"fault stall process=test point=attempt.heartbeat position=before occurrence=1 span=2m",
		"fault lose-request process=test point=order.heartbeat position=before occurrence=1",
	} {
		for _, short := range []time.Duration{2 * time.Second, 2500 * time.Millisecond, 5500 * time.Millisecond} {
			runInVirtualTime(t, withPlan(t, fault), func(s *fixture) {
				eng, seen := s.engine(quietly("billing")), s.calls()
				work := map[string]time.Duration{"short": short, "long": 40 * time.Second}
				s.subscribe(eng, unset, seen.handlerThat(func(ctx context.Context, event engine.Event[string]) error {
					return s.pause(ctx, work[event.Data])
				}))
				s.publish(eng, "short", "short", "long")
				s.wait(3 * time.Minute)
				s.want(fmt.Sprint(fault, " after ", short), seen.list(), "short1 short1 long1")
				s.want("faults that have not fired", len(s.platform.(*virtualPlatform).world.Unstruck()), 0)
			})
		}
	}
}
