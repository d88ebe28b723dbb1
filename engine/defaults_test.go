package engine_test

// What a user gets who sets no option. Package properties has the runs that last for weeks.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry/telemetrytest"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

var (
	unset   engine.SubscribeOptions
	billing = operate.Scope{Group: "billing", Topic: "jobs"}
	onCall  = operate.Request{By: "oncall", Reason: "test"}
)

func quietly(group string) engine.Options {
	return engine.Options{ConsumerGroup: group, Logger: slog.New(slog.DiscardHandler), OnError: func(error) {}}
}

func (s *fixture) wait(d time.Duration) { _ = s.pause(s.ctx, d) }

func (s *fixture) done(_ operate.Result, err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func TestHealthNamesAnOrderedTopicThatAnOutageBlocks(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng, down := s.engine(quietly("billing")), true
		s.subscribe(eng, unset, func(context.Context, engine.Event[string]) error {
			if down {
				return errors.New("provider is down")
			}
			return nil
		})
		ids := s.publish(eng, "a", "b")
		s.wait(30 * time.Second)
		s.want("health in a short outage", eng.Health(s.ctx), nil)
		s.wait(2 * time.Minute)
		blocked, ok := errors.AsType[*engine.BlockedError](eng.Health(s.ctx))
		if !ok || blocked.EventID != ids[0] || blocked.LastError != "provider is down" {
			s.Errorf("Health returns %v", blocked)
		}
		s.want("readiness", eng.Ready(s.ctx), nil)
		s.want("blocked in status", s.statusOf("billing").Blocked(), true)
		down = false
		s.wait(5 * time.Minute)
		s.want("successes", s.count("deliveries", withStatus("success")), 2)
		s.want("health afterwards", eng.Health(s.ctx), nil)
	})
}

func TestTheGroupsOfTheFirstDeployGetWhatNoGroupHasHad(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		publisher := s.engine(quietly("shop"))
		join := func(group string) (*engine.Engine, *calls) {
			s.wait(time.Minute)
			eng, seen := s.engine(quietly(group)), s.calls()
			s.subscribe(eng, unset, seen.handler(0))
			s.wait(time.Minute)
			return eng, seen
		}
		remove := func(group string, eng *engine.Engine) {
			scope := operate.Scope{Group: group, Topic: "jobs"}
			s.want("close", eng.Close(s.ctx), nil)
			s.done(s.operator().Pause(s.ctx, scope, onCall))
			s.done(s.operator().Remove(s.ctx, scope, onCall))
		}
		s.publish(publisher, "early")
		first, firstSaw := join("billing")
		second, secondSaw := join("shipping")
		s.want("the first group", firstSaw.list(), "early1")
		s.want("a further group of that deploy", secondSaw.list(), "early1")
		s.wait(protocol.DeployWindow)
		third, thirdSaw := join("mail")
		s.want("a group of a later deploy", thirdSaw.list(), "")

		remove("billing", first)
		remove("shipping", second)
		remove("mail", third)
		s.wait(time.Minute)
		s.publish(publisher, "orphan")
		_, nextSaw := join("invoicing")
		s.want("the group after a removal", nextSaw.list(), "orphan1")
	})
}

func TestAGroupWithThreeRetriesByDefaultGetsTheLongerDefault(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		former := s.engine(quietly("billing"))
		s.subscribe(former, engine.SubscribeOptions{MaxRetries: 3}, s.calls().handler(0)) // stored as by Pulse
		s.want("close", former.Close(s.ctx), nil)
		subscription := s.subscribe(s.engine(quietly("billing")), unset, s.calls().handler(0))
		s.want("retries", subscription.Options().MaxRetries, engine.NoRetryLimit)
		s.want("what Pulse reads", document.Get(s.find("subscriptions", nil)[0], "maxRetries"), 3)
	})
}

func TestAFailureHoldsItsEventUntilItIsDismissed(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, meter := quietly("billing"), &telemetrytest.Meter{}
		options.EventRetention, options.HistoryRetention, options.Meter = time.Minute, time.Minute, meter
		eng := s.engine(options)
		s.subscribe(eng, unset, func(_ context.Context, event engine.Event[string]) error {
			if event.Data == "good" {
				return nil
			}
			return engine.Permanent(errors.New("declined"))
		})
		ids := s.publish(eng, "good", "bad", "worse", "worst")
		left := func() string {
			s.wait(10 * time.Minute)
			return fmt.Sprint(s.count("events", nil), s.count("deliveries", nil), s.count("history", nil))
		}
		s.want("events, deliveries and attempts", left(), "3 3 3")
		status := s.statusOf("billing")
		if status.HeldAge < 9*60 || !strings.Contains(fmt.Sprint(status.Warnings), "dismiss") || meter.Sums["events.held"] == 0 {
			s.Errorf("nothing names the group that holds the events: %+v, %v", status, meter.Sums)
		}
		s.done(s.operator().Dismiss(s.ctx, operate.Ref{EventID: ids[1]}, onCall))
		s.want("after one is dismissed", left(), "2 2 2")
		s.done(s.operator().DismissAll(s.ctx, operate.Filter{Scope: billing}, onCall))
		s.wait(10 * time.Minute) // the next review of a held event can be half of its age away
		s.want("after all are dismissed", left(), "0 0 0")
		s.want("held", s.statusOf("billing").HeldAge, 0)
	})
}

func TestOnlyWhatIsFinishedExpiresOnAStandalone(t *testing.T) {
	runInVirtualTime(t, sim.Config{Standalone: true}, func(s *fixture) {
		options := quietly("billing")
		options.EventRetention, options.HistoryRetention = time.Minute, time.Minute
		eng, seen := s.engine(options), s.calls()
		s.subscribe(eng, unset, seen.handler(0))
		s.publish(eng, "a")
		if _, err := orders.Publish(s.ctx, eng, 1); err != nil {
			s.Fatal(err)
		}
		s.wait(20 * time.Minute)
		s.want("calls", seen.list(), "a1")
		s.want("history", s.count("deliveries", nil)+s.count("history", nil), 0)
		s.want("events", s.count("events", nil), 1)
		s.want("events without a group", s.count("events", bson.D{{Key: "topic", Value: orders.Name()}}), 1)
	})
}

func TestOneSilentConnectionRepeatsNoHandlerAndHangsNoPublisher(t *testing.T) {
	for _, point := range []store.Point{protocol.AttemptHeartbeat, protocol.OrderHeartbeat, protocol.AttemptSucceed, protocol.Publish} {
		for _, position := range []faults.Position{faults.Before, faults.Unanswered} {
			silence := faults.Fault{Kind: faults.Stall, Process: "test", Point: string(point), Position: position, Occurrence: 1, Span: time.Hour}
			runInVirtualTime(t, sim.Config{Plan: faults.Plan{Faults: []faults.Fault{silence}}}, func(s *fixture) {
				eng, seen := s.engine(quietly("billing")), s.calls()
				s.subscribe(eng, unset, seen.handler(45*time.Second))
				s.publish(eng, "a")
				s.wait(2 * time.Minute)
				s.want(silence.String(), fmt.Sprint(seen.list(), ", ", s.outcomes(nil)), "a1, 1 success")
			})
		}
	}
}

func TestAnEventThatKillsItsProcessFailsNoOther(t *testing.T) {
	for seed := range uint64(3) {
		w, err := sim.New(sim.Config{Seed: seed, Limit: 20 * time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		kills := 0
		w.Add("worker", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			if err != nil {
				return err
			}
			// Few retries, and no backoff that could part the two by chance.
			options := engine.SubscribeOptions{Unordered: true, MaxRetries: 3, RetryDelay: engine.NoDelay}
			_, err = jobs.Subscribe(ctx, eng, options, func(ctx context.Context, event engine.Event[string]) error {
				if event.Data == "poison" && sim.Sleep(ctx, time.Second) == nil {
					kills++
					p.Host().Enter(func() { p.Go("allocator", func() { panic("out of memory") }) })
				}
				return sim.Sleep(ctx, time.Minute)
			})
			if err == nil && kills == 0 {
				_, err = jobs.PublishAll(ctx, eng, []engine.Message[string]{{Data: "healthy"}, {Data: "poison"}})
			}
			return err
		})
		w.Run()
		var statuses []string
		for _, delivery := range w.Documents("orionjs.pulse.deliveries") {
			statuses = append(statuses, document.Text(delivery, "status"))
		}
		if fmt.Sprint(statuses) != "[success error]" || kills != 4 {
			t.Errorf("seed %d: %v after %d kills", seed, statuses, kills)
		}
	}
}

func TestAGroupDoesNotReplaceOneOfPulseThatHasUnfinishedEvents(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		former := s.engine(quietly("a"))
		s.subscribe(former, unset, s.calls().handler(0))
		s.want("close", former.Close(s.ctx), nil)
		s.update("subscriptions", nil, bson.D{{Key: "$unset", Value: bson.D{{Key: "historyRetentionMs", Value: 1}}}}) // as Pulse stores it
		s.insertPartial(event("e", "x", sequenced), delivery("e", "v2-pending"))
		eng := s.engine(quietly("b"))
		_, err := jobs.Subscribe(s.ctx, eng, engine.SubscribeOptions{Replaces: "a"}, s.calls().handler(0))
		if !errors.Is(err, engine.ErrConfiguration) || !strings.Contains(err.Error(), "Pulse") {
			s.Errorf("Subscribe returns %v", err)
		}
		s.want("paused", s.count("subscriptions", bson.D{{Key: "paused", Value: true}}), 0)
	})
}

// Pulse 4.5 deletes a delivery when it succeeds, so it would take a new stamp for a new event.
func TestAnEventKeepsItsStampIfOnlyPulseCanHavePassedIt(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		pulse := bson.D{{Key: "_id", Value: "s"}, {Key: "consumerGroup", Value: "pulse"}, {Key: "topic", Value: orders.Name()}}
		err = errors.Join(err, insert(ctx, p, "subscriptions", pulse), insertUnsettled(ctx, p, p.World().ServerNow(), 1))
		stamp := func() any { return document.Get(p.World().Documents("orionjs.pulse.events")[0], "sequence") }
		before, handled := stamp(), 0
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, func(context.Context, engine.Event[int]) error {
				handled++
				return nil
			})
		}
		if err = errors.Join(err, p.Sleep(ctx, 30*time.Second)); err != nil || handled != 1 || stamp() != before {
			t.Errorf("handled %d times, stamp %v and then %v; %v", handled, before, stamp(), err)
		}
	})
}
