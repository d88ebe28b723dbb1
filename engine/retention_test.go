package engine_test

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
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// What the collector deletes, what it must keep, and what it says of both.

// retaining returns options under which events are kept for a minute.
func retaining(group string) engine.Options {
	options := quietly(group)
	options.EventRetention = time.Minute
	return options
}

// logWarnings makes an engine with the options write its warnings to the result.
func logWarnings(options *engine.Options) *strings.Builder {
	log := &strings.Builder{}
	options.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return log
}

func (s *fixture) wantText(what string, got any, parts ...string) {
	s.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(got), part) {
			s.Errorf("%s: %q lacks %q", what, fmt.Sprint(got), part)
		}
	}
}

// join opens an engine that subscribes, and records its calls.
func (s *fixture) join(options engine.Options, subscribe engine.SubscribeOptions) (*engine.Engine, *calls) {
	s.Helper()
	eng, seen := s.engine(options), s.calls()
	s.subscribe(eng, subscribe, seen.handler(0))
	return eng, seen
}

// subscribeAndLeave stores a subscription that no replica serves.
func (s *fixture) subscribeAndLeave(options engine.Options) {
	s.Helper()
	eng, _ := s.join(options, unset)
	s.want("close", eng.Close(s.ctx), nil)
}

// tally makes an engine with the options count its commands by step.
func (s *fixture) tally(options *engine.Options) map[store.Point]int {
	sent := map[store.Point]int{}
	options.Store = &slowStore{Store: s.store(), observe: func(c store.Command) { sent[c.Point]++ }}
	return sent
}

func declineForGood(context.Context, engine.Event[string]) error {
	return engine.Permanent(errors.New("declined"))
}

func setField(name string, value any) bson.D {
	return bson.D{{Key: "$set", Value: bson.D{{Key: name, Value: value}}}}
}

// gateStore holds back the commands of one step until it is opened. It needs virtual time.
type gateStore struct {
	store.Store
	fixture         *fixture
	point           store.Point
	reached, opened bool
}

func (s *fixture) gate(options *engine.Options, point store.Point) *gateStore {
	g := &gateStore{Store: s.store(), fixture: s, point: point}
	options.Store = g
	return g
}

func (g *gateStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	for c.Point == g.point && !g.opened {
		g.reached = true
		if err := g.fixture.pause(ctx, 100*time.Millisecond); err != nil {
			return store.Reply{}, err
		}
	}
	return g.Store.Run(ctx, c)
}

// await returns within a second after a command has reached the gate.
func (g *gateStore) await() {
	g.fixture.Helper()
	for waited := 0; !g.reached; waited++ {
		if waited == 600 {
			g.fixture.Fatalf("%s is not sent", g.point)
		}
		g.fixture.wait(time.Second)
	}
}

func TestARetryKeepsAnEventThatTheCollectorIsDeleting(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, seen := retaining("billing"), s.calls()
		deletion := s.gate(&options, protocol.EventDelete)
		eng := s.engine(options)
		failing := s.subscribe(eng, unset, declineForGood)
		ref := operate.Ref{EventID: s.publish(eng, "a")[0]}
		s.wait(10 * time.Second)
		failing.Unsubscribe()
		s.done(s.operator().Dismiss(s.ctx, ref, onCall))
		deletion.await()
		s.done(s.operator().Retry(s.ctx, ref, onCall))
		deletion.opened = true
		s.wait(10 * time.Minute)
		s.subscribe(eng, unset, seen.handler(0))
		s.untilSucceeded(1)
		s.want("calls", seen.list(), "a2")
	})
}

func TestANewGroupKeepsEventsThatTheCollectorIsDeleting(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, seen := retaining("billing"), s.calls()
		deletion := s.gate(&options, protocol.EventDelete)
		eng, _ := s.join(options, unset)
		s.publish(eng, "a", "b")
		deletion.await()
		s.subscribe(s.engine(retaining("audit")), earliest, seen.handler(10*time.Second))
		s.wait(time.Second)
		deletion.opened = true
		s.wait(time.Second)
		s.want("events after the deletion", s.count("events", nil), 2)
		s.untilSucceeded(4)
		s.want("calls", seen.list(), "a1 b1")
	})
}

func TestPublishFailsIfItsLateEventIsDeletedBeforeItsNewStamp(t *testing.T) {
	late := faults.Fault{
		Kind: faults.VisibilityGap, Process: "test", Point: string(protocol.Publish), Position: faults.Before,
		Occurrence: 1, Span: 8 * time.Second,
	}
	runInVirtualTime(t, sim.Config{Plan: faults.Plan{Faults: []faults.Fault{late}}}, func(s *fixture) {
		options := quietly("shop")
		options.EventRetention = 2 * time.Second
		options.ExpireUnfinished = true
		restamp := s.gate(&options, protocol.EventRestamp)
		eng := s.engine(options)
		s.background(func(ctx context.Context) {
			_, err := jobs.Publish(ctx, eng, "a")
			s.wantText("Publish", err, "its event is deleted")
			s.want("an unknown outcome", errors.Is(err, store.ErrUnknownOutcome), true)
		})
		restamp.await()
		s.until("the deletion", func() bool { return s.count("events", nil) == 0 })
		restamp.opened = true
	})
}

// The old group has finished the event, but its cursor has not passed that when it is retired.
func TestAnInterruptedTakeoverRepeatsNothingAfterTheRetentionOfHistory(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		former, interrupted, refused := quietly("a"), quietly("b"), protocol.SubscriptionCreate
		former.HistoryRetention = 10 * time.Second
		interrupted.Store = refusing{s.store(), &refused}
		eng, _ := s.join(former, unset)
		s.publish(eng, "finished")
		s.untilSucceeded(1)
		replacing := engine.SubscribeOptions{Replaces: "a"}
		_, err := jobs.Subscribe(s.ctx, s.engine(interrupted), replacing, declineForGood)
		s.want("the takeover is interrupted", store.HasCode(err, 13), true)
		s.wait(10 * time.Minute)
		successor, seen := s.join(quietly("b"), replacing)
		s.publish(successor, "new")
		s.wait(time.Minute)
		s.want("calls", seen.list(), "new1")
	})
}

func TestOnlyAGroupsOwnExpireUnfinishedDeletesItsFailure(t *testing.T) {
	for own, left := range map[bool]int{true: 0, false: 1} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			retired, other := retaining("billing"), retaining("shop")
			retired.HistoryRetention = time.Minute
			retired.ExpireUnfinished = own
			other.ExpireUnfinished = !own
			eng := s.engine(retired)
			s.subscribe(eng, unset, declineForGood)
			s.publish(eng, "a")
			s.wait(10 * time.Second)
			s.want("close", eng.Close(s.ctx), nil)
			if !own { // as an earlier release stores a failure
				s.update("deliveries", nil, bson.D{{Key: "$unset", Value: bson.D{{Key: "expiresAt", Value: ""}}}})
			}
			s.engine(other)
			s.wait(5 * time.Minute)
			for _, collection := range []string{"events", "deliveries", "history"} {
				s.want(fmt.Sprint(collection, " with the option ", own), s.count(collection, nil), left)
			}
		})
	}
}

func TestAGroupThatIsAwayCostsNoWritesAndIsNamed(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		s.subscribeAndLeave(retaining("trial"))
		options := retaining("billing")
		sent, log := s.tally(&options), logWarnings(&options)
		eng, _ := s.join(options, unset)
		s.publish(eng, "a", "b", "c")
		s.wait(20 * time.Minute)
		s.want("events", s.count("events", nil), 3)
		s.want("rewrites", sent[protocol.EventKeep], 0)
		s.wantText("log", log, "holds events beyond their retention", "topic=jobs holder=trial")
		s.want("warnings in the log", strings.Count(log.String(), "holder="), 1)
		s.want("warnings of the holder", len(s.statusOf("trial").Warnings), 1)
		s.want("warnings of the other group", len(s.statusOf("billing").Warnings), 0)
	})
}

// A pass runs every nine seconds. From a minute to half an hour, an age grows by half nine times.
func TestAnEventThatAFailureHoldsIsRewrittenEverMoreRarely(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options := retaining("billing")
		sent := s.tally(&options)
		eng := s.engine(options)
		s.subscribe(eng, unset, declineForGood)
		s.publish(eng, "a")
		s.wait(30 * time.Minute)
		if n := sent[protocol.EventKeep]; n == 0 || n > 9 || s.count("events", nil) != 1 {
			s.Errorf("%d events are left after %d rewrites", s.count("events", nil), n)
		}
	})
}

func TestEnginesDoNotRepeatEachOthersDeletions(t *testing.T) {
	deletions := func(engines int) (n int) {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng, _ := s.join(retaining("billing"), concurrent)
			s.publishAll(eng, make([]engine.Message[string], 30)...)
			s.untilSucceeded(30)
			s.want("close", eng.Close(s.ctx), nil)
			s.wait(10 * time.Minute)
			options := quietly("shop")
			options.Store = &slowStore{Store: s.store(), observe: func(c store.Command) {
				if c.Point == protocol.CollectDeliveries {
					n++
					s.wait(5 * time.Second) // the other engines start meanwhile
				}
			}}
			for range engines {
				s.engine(options)
			}
			s.wait(time.Minute)
			s.want("events", s.count("events", nil), 0)
		})
		return n
	}
	if one, four := deletions(1), deletions(4); four != one {
		t.Errorf("four engines review %d pages, and one engine %d", four, one)
	}
}

// With equal retentions, as by default, the history ends a little after the event. In between, a
// new event with that key would be stored and never handled.
func TestAKeyIsFreeOnlyOnceItsDeliveryIsGone(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options := retaining("billing")
		options.HistoryRetention = options.EventRetention
		eng, seen := s.engine(options), s.calls()
		s.subscribe(eng, unset, seen.handlerThat(declineForGood))
		message := engine.Message[string]{Data: "a", Key: "order-1"}
		ids := s.publishAll(eng, message)
		s.wait(50 * time.Second)
		s.done(s.operator().Dismiss(s.ctx, operate.Ref{EventID: ids[0]}, onCall))
		for range 600 {
			if s.wait(time.Second); s.count("events", nil) == 0 {
				break
			}
		}
		s.publishAll(eng, message)
		s.wait(10 * time.Second)
		s.want("calls", seen.list(), "a1 a1")
	})
}

func TestARepublishedKeyRunsOnlyInAGroupWithoutItsDelivery(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng, seen := s.engine(retaining("billing")), s.calls()
		s.subscribe(eng, unset, seen.handlerThat(declineForGood))
		message := engine.Message[string]{Data: "a", Key: "order-1"}
		ids := s.publishAll(eng, message)
		s.wait(10 * time.Second)
		s.done(s.operator().Dismiss(s.ctx, operate.Ref{EventID: ids[0]}, onCall))
		s.wait(10 * time.Minute)
		s.want("events", s.count("events", nil), 0)
		s.want("the ID of the same key", s.publishAll(eng, message), ids)
		_, auditSaw := s.join(retaining("audit"), earliest)
		s.wait(time.Minute)
		s.want("calls of the group that has finished it", seen.list(), "a1")
		s.want("calls of a new group", auditSaw.list(), "a1")
	})
}

func TestAGroupsLongerEventRetentionOverrulesThePublishers(t *testing.T) {
	for retention, left := range map[time.Duration][2]int{engine.KeepForever: {1, 1}, 10 * time.Minute: {1, 0}} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			options := quietly("archive")
			options.EventRetention = retention
			s.join(options, unset)
			s.publish(s.engine(retaining("shop")), "a")
			s.untilSucceeded(1)
			for _, want := range left {
				s.wait(8 * time.Minute)
				s.want(fmt.Sprint("events under ", retention), s.count("events", nil), want)
			}
		})
	}
}

func TestAPublishersExpireUnfinishedCostsNoGroupAnEvent(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		s.subscribeAndLeave(retaining("billing"))
		options := retaining("shop")
		options.ExpireUnfinished = true
		s.publish(s.engine(options), "a")
		s.wait(10 * time.Minute)
		s.expire()
		_, seen := s.join(retaining("billing"), unset)
		s.untilSucceeded(1)
		s.want("calls", seen.list(), "a1")
	})
}

func TestATopicWithoutAGroupKeepsItsEventsAndIsNamed(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options := retaining("shop")
		log := logWarnings(&options)
		s.publish(s.engine(options), "a", "b")
		s.wait(protocol.DeployWindow - time.Minute)
		s.want("the log during a deploy", log, "")
		s.wait(5 * time.Minute)
		s.wantText("log", log, "has events and no group", "topic=jobs")
		status := s.statusOf("")
		s.want("topic and events", fmt.Sprint(status.Scope, status.Undiscovered), fmt.Sprint(operate.Scope{Topic: "jobs"}, 2))
		s.wantText("overview", status.Warnings, "has events and no group")
		_, seen := s.join(retaining("billing"), unset)
		s.untilSucceeded(2)
		s.want("calls", seen.list(), "a1 b1")
	})
}

// An earlier release writes only the TTL. The step for a rollback copies keptUntil to it.
func TestAnyEngineRemovesTheTTLsOfAGroupThatIsDown(t *testing.T) {
	for _, rolledBack := range []bool{false, true} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng := s.engine(retaining("billing"))
			failing := s.subscribe(eng, unset, declineForGood)
			ref := operate.Ref{EventID: s.publish(eng, "failed")[0]}
			s.wait(10 * time.Second)
			failing.Unsubscribe()
			s.publish(eng, "waiting")
			s.want("close", eng.Close(s.ctx), nil)
			soon := lifecycle.After(lifecycle.DecodeEvent(s.find("events", nil)[0]).CreatedAt, 3*time.Minute)
			for _, collection := range []string{"events", "deliveries", "history"} {
				s.update(collection, nil, setField("expiresAt", soon))
			}
			if !rolledBack {
				s.update("events", nil, bson.D{{Key: "$unset", Value: bson.D{{Key: "keptUntil", Value: ""}}}})
			}
			s.engine(retaining("shop"))
			s.wait(10 * time.Minute)
			s.expire()
			s.want("the failed attempt", s.outcomes(nil), "1 handler_error")
			s.done(s.operator().Retry(s.ctx, ref, onCall))
			_, seen := s.join(retaining("billing"), unset)
			s.untilSucceeded(2)
			s.want("calls", seen.list(), "failed2 waiting1")
		})
	}
}

// publishWithTTL stores an event like a publisher of Pulse 4.4 whose retention is a minute.
func (s *fixture) publishWithTTL(id string) {
	hello, err := s.store().Run(s.ctx, store.Command{Kind: store.Hello})
	s.want("the error of hello", err, nil)
	now, _ := document.Get(hello.Document, "localTime").(bson.DateTime)
	s.insert("events", bson.D{
		{Key: "_id", Value: id}, {Key: "topic", Value: jobs.Name()}, {Key: "data", Value: id}, {Key: "createdAt", Value: now},
		{Key: "sequence", Value: bson.Timestamp{}}, {Key: "expiresAt", Value: lifecycle.After(now, time.Minute)},
	})
}

func TestATTLShorterThanTheCollectorsIntervalDeletesNoWaitingEvent(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		eng := s.engine(quietly("billing"))
		waiting := s.subscribe(eng, concurrent, func(context.Context, engine.Event[string]) error { return engine.Snooze(time.Minute) })
		s.wait(10 * time.Second)
		s.publishWithTTL("snoozed")
		s.wait(2 * time.Minute)
		s.expire()
		s.want("events beside a running group", s.count("events", nil), 1)

		waiting.Unsubscribe()
		s.publishWithTTL("undiscovered")
		s.wait(2 * time.Minute)
		s.expire()
		_, seen := s.join(quietly("billing"), concurrent)
		s.untilSucceeded(2)
		s.want("calls", seen.count(), 2)
	})
}

func TestStatusJudgesAGroupWithoutAStoredRetentionByItsPublishers(t *testing.T) {
	for _, kept := range []time.Duration{time.Minute, time.Hour, engine.KeepForever} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			s.subscribeAndLeave(quietly("billing"))
			s.update("subscriptions", nil, bson.D{{Key: "$unset", Value: bson.D{{Key: "eventRetentionMs", Value: ""}}}})
			options := quietly("shop")
			options.EventRetention = kept
			s.publish(s.engine(options), "waiting")
			s.wait(5 * time.Minute)
			warns := strings.Contains(fmt.Sprint(s.statusOf("billing").Warnings), "beyond their retention")
			s.want(fmt.Sprint("the warning with a retention of ", kept), warns, kept == time.Minute)
		})
	}
}

func TestTheGroupsOfOneDeployStartAlikeOnAnOldTopicAndLogWhatTheyOmit(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		old, _ := s.join(quietly("billing"), unset)
		s.publish(old, "old", "old", "old")
		s.wait(protocol.DeployWindow + time.Minute)
		var groups []*calls
		for _, group := range []string{"mail", "audit"} {
			options := quietly(group)
			log := logWarnings(&options)
			_, seen := s.join(options, unset)
			groups = append(groups, seen)
			s.wantText("the log of "+group, log, "omits the topic's stored events", "topic=jobs events=3")
			s.wait(time.Minute)
			s.publish(old, "after "+group)
			s.wait(time.Minute)
		}
		for _, seen := range groups {
			s.want("calls", seen.list(), "after mail1 after audit1")
		}
	})
}

// Each group but the last joins a deploy shortly before its end.
func TestANewGroupGetsTheEventsSinceEachGroupOfTheLast15Minutes(t *testing.T) {
	simulateFor(t, time.Hour, func(s *fixture) {
		slowly := func(group string) engine.Options {
			options := quietly(group)
			options.PollInterval = time.Minute
			return options
		}
		publisher, groups := s.engine(slowly("shop")), map[int]*calls{}
		firstOwed := map[int]int{0: 0, 14: 0, 16: 14, 30: 14, 32: 30}
		for minute := range 35 {
			if _, starts := firstOwed[minute]; starts {
				_, groups[minute] = s.join(slowly(fmt.Sprint("group-", minute)), unset)
			}
			s.wait(30 * time.Second)
			s.publish(publisher, "order")
			s.wait(30 * time.Second)
		}
		for minute, first := range firstOwed {
			s.want(fmt.Sprint("the events of the group of minute ", minute), groups[minute].count(), 35-first)
		}
	})
}
