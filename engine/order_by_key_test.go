package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

var keyOrdered = engine.SubscribeOptions{OrderByKey: true}

// keyed returns messages whose ordering key is their first letter, or none for a dash.
func keyed(data ...string) (messages []engine.Message[string]) {
	for _, one := range data {
		messages = append(messages, engine.Message[string]{Data: one, OrderingKey: strings.TrimPrefix(one[:1], "-")})
	}
	return messages
}

// keyLedger is a handler that records its successes by key, and fails the test if two calls of one
// key overlap.
type keyLedger struct {
	fixture *fixture
	work    time.Duration
	failing string // the data of an event that fails for good
	running map[string]bool
	handled map[string][]string
	peak    int
}

func (s *fixture) ledger(work time.Duration) *keyLedger {
	return &keyLedger{fixture: s, work: work, running: map[string]bool{}, handled: map[string][]string{}}
}

func (l *keyLedger) handle(ctx context.Context, event engine.Event[string]) error {
	key := event.OrderingKey
	l.fixture.lock.Lock()
	if l.running[key] {
		l.fixture.Errorf("%s starts beside another handler of its key", event.Data)
	}
	l.running[key] = true
	l.peak = max(l.peak, len(l.running))
	l.fixture.lock.Unlock()

	err := l.fixture.pause(ctx, l.work)

	l.fixture.lock.Lock()
	defer l.fixture.lock.Unlock()
	delete(l.running, key)
	if event.Data == l.failing {
		return declineForGood(ctx, event)
	}
	if err == nil {
		l.handled[key] = append(l.handled[key], event.Data)
	}
	return err
}

func (l *keyLedger) String() string {
	l.fixture.lock.Lock()
	defer l.fixture.lock.Unlock()
	return strings.TrimPrefix(fmt.Sprint(l.handled), "map")
}

// replicas subscribes two engines of group billing, and returns one.
func (l *keyLedger) replicas(options engine.SubscribeOptions) (eng *engine.Engine) {
	for range 2 {
		eng = l.fixture.engine(quietly("billing"))
		l.fixture.subscribe(eng, options, l.handle)
	}
	return eng
}

func TestConformanceOfTheOrderWithinEachKeyAcrossReplicas(t *testing.T) {
	t.Parallel()
	conform(t, "three keys", func(s *fixture) {
		ledger := s.ledger(20 * time.Millisecond)
		for range 3 {
			s.subscribe(s.engine(s.settings("billing")), keyOrdered, ledger.handle)
		}
		s.publishAll(s.engine(s.settings("shop")), keyed("a1", "b1", "-1", "a2", "a3", "-2", "b2", "-3", "b3")...)
		s.untilSucceeded(9)
		s.want("handled", ledger, "[:[-1 -2 -3] a:[a1 a2 a3] b:[b1 b2 b3]]")
	})
}

func TestKeysRunSideBySideAndEventsWithoutAKeyShareOne(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		ledger := s.ledger(5 * time.Second)
		s.publishAll(ledger.replicas(keyOrdered), keyed("a1", "a2", "b1", "b2", "-1", "-2")...)
		s.untilSucceeded(6)
		s.want("handlers at once", ledger.peak, 3)
	})
}

// holdKey returns a group in which event a1 has failed, and a2 and a3 wait behind it.
func (s *fixture) holdKey(work time.Duration) (eng *engine.Engine, ledger *keyLedger, ids []string) {
	s.Helper()
	ledger = s.ledger(work)
	ledger.failing = "a1"
	eng = ledger.replicas(keyOrdered)
	ids = s.publishAll(eng, keyed("a1", "a2", "a3", "b1", "b2")...)
	s.wait(3 * time.Minute)
	s.want("handled while the key is held", ledger, "[b:[b1 b2]]")
	ledger.failing = ""
	return eng, ledger, ids
}

func TestAFailureHoldsOnlyItsKeyUntilAnOperatorActs(t *testing.T) {
	for action, want := range map[string]string{"retry": "[a:[a1 a2 a3] b:[b1 b2]]", "dismiss": "[a:[a2 a3] b:[b1 b2]]"} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			eng, ledger, ids := s.holdKey(time.Second)
			s.want("the keys in Health", s.wantStuck(eng, `holds ordering keys until their failed events are retried or dismissed, such as "a"`).HeldKeys, "[a]")
			s.want("the keys in status", s.statusOf("billing").HeldKeys, "[a]")
			act := s.operator().Retry
			if action == "dismiss" {
				act = s.operator().Dismiss
			}
			s.done(act(s.ctx, operate.Ref{EventID: ids[0]}, onCall))
			s.wait(time.Minute)
			s.want("handled after "+action, ledger, want)
			s.wantHealthy(eng, "after "+action)
			s.want("the keys afterwards", s.statusOf("billing").HeldKeys, "[]")
		})
	}
}

func TestADeliveryBehindItsKeysHeadCanBeSkipped(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		_, ledger, ids := s.holdKey(time.Second)
		s.done(s.operator().Skip(s.ctx, operate.Ref{EventID: ids[1]}, onCall))
		s.wait(time.Minute)
		s.want("handled while the head holds the key", ledger, "[b:[b1 b2]]")
		s.done(s.operator().Retry(s.ctx, operate.Ref{EventID: ids[0]}, onCall))
		s.wait(time.Minute)
		s.want("handled", ledger, "[a:[a1 a3] b:[b1 b2]]")
		s.want("skipped", s.statusOf("billing").Skipped, 1)
	})
}

func TestARetriedEventWaitsForTheEarlierOnesOfItsKey(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		_, ledger, ids := s.holdKey(time.Second)
		second := operate.Ref{EventID: ids[1]}
		for range 2 {
			s.done(s.operator().Skip(s.ctx, second, onCall))
			s.done(s.operator().Retry(s.ctx, second, onCall))
		}
		s.wait(time.Minute)
		s.want("handled while the head holds the key", ledger, "[b:[b1 b2]]")
		s.done(s.operator().Retry(s.ctx, operate.Ref{EventID: ids[0]}, onCall))
		s.wait(time.Minute)
		s.want("handled", ledger, "[a:[a1 a2 a3] b:[b1 b2]]")
	})
}

func TestExpireUnfinishedFreesNoKey(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, ledger := quietly("billing"), s.ledger(0)
		options.ExpireUnfinished, options.EventRetention, options.HistoryRetention = true, 10*time.Second, 10*time.Second
		ledger.failing = "a1"
		eng := s.engine(options)
		s.subscribe(eng, keyOrdered, ledger.handle)
		ids := s.publishAll(eng, keyed("a1", "a2")...)
		s.wait(8 * time.Minute)
		s.want("handled after the retention", ledger, "[]")
		ledger.failing = ""
		s.done(s.operator().Retry(s.ctx, operate.Ref{EventID: ids[0]}, onCall))
		s.wait(time.Minute)
		s.want("handled", ledger, "[a:[a1 a2]]")
	})
}

func TestATakeoverIsRefusedIfAHeadHasFailedAndItsWorkerDied(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		ledger := s.ledger(0)
		ledger.failing = "a1"
		eng := s.engine(s.failingAt("billing", protocol.DeliveryFail))
		s.subscribe(eng, keyOrdered, ledger.handle)
		s.publishAll(eng, keyed("a1", "a2")...)
		s.wait(10 * time.Second)
		options := engine.SubscribeOptions{OrderByKey: true, Replaces: "billing"}
		_, err := jobs.Subscribe(s.ctx, s.engine(quietly("next")), options, ledger.handle)
		s.wantText("Subscribe", err, "retry or dismiss")
		s.want("paused", s.statusOf("billing").Paused, false)
		s.wait(time.Minute)
		s.want("handled", ledger, "[]")
	})
}

func TestATakeoverIsRefusedIfADeliveryFailsJustBeforeTheCopy(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		ledger, old, next := s.ledger(3*time.Second), quietly("billing"), quietly("next")
		ledger.failing = "a1"
		ending := s.gate(&old, protocol.DeliveryFail)
		eng := s.engine(old)
		s.subscribe(eng, keyOrdered, ledger.handle)
		s.publishAll(eng, keyed("a1", "a2")...)
		s.wait(time.Second)
		next.Store = &slowStore{Store: s.store(), observe: func(c store.Command) {
			readsDeliveries := c.Point == protocol.SubscriptionHandover && strings.HasSuffix(c.Collection, "deliveries")
			if readsDeliveries && ending.reached {
				ending.opened = true
				s.wait(time.Second)
			}
		}}
		_, err := jobs.Subscribe(s.ctx, s.engine(next), engine.SubscribeOptions{OrderByKey: true, Replaces: "billing"}, ledger.handle)
		s.want("the delivery has ended during the takeover", ending.opened, true)
		s.wantText("Subscribe", err, "retry or dismiss")
		s.wait(time.Minute)
		s.want("handled", ledger, "[]")
	})
}

func TestARetriedOldEventWaitsForItsKeysRunningHandler(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		_, ledger, ids := s.holdKey(40 * time.Second)
		head := operate.Ref{EventID: ids[0]}
		s.done(s.operator().Dismiss(s.ctx, head, onCall))
		s.until("the next event runs", func() bool { return ledger.running["a"] })
		s.done(s.operator().Retry(s.ctx, head, onCall))
		s.wait(5 * time.Minute)
		s.want("handled", ledger, "[a:[a2 a1 a3] b:[b1 b2]]")
	})
}

func TestALateEventWaitsForItsKeysRunningHandler(t *testing.T) {
	late := faults.Fault{
		Kind: faults.VisibilityGap, Process: "test", Point: string(protocol.Publish), Position: faults.Before,
		Occurrence: 1, Span: 8 * time.Second,
	}
	runInVirtualTime(t, sim.Config{Plan: faults.Plan{Faults: []faults.Fault{late}}}, func(s *fixture) {
		ledger := s.ledger(time.Minute)
		eng := ledger.replicas(keyOrdered)
		publish := func(ctx context.Context, data string) {
			_, err := jobs.Publish(ctx, eng, data, engine.PublishOptions{OrderingKey: "a"})
			s.want("the error of Publish", err, nil)
		}
		s.background(func(ctx context.Context) { publish(ctx, "late") })
		s.wait(time.Second)
		publish(s.ctx, "prompt")
		s.wait(5 * time.Minute)
		s.want("handled", ledger, "[a:[prompt late]]")
	})
}

func TestAHeldKeyAffectsNoOtherGroup(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		_, inTopicOrder := s.join(quietly("audit"), unset)
		atOnce := s.calls()
		s.subscribe(s.engine(quietly("mail")), concurrent, atOnce.handler(10*time.Second))
		s.holdKey(time.Second)
		s.want("calls of an ordered group", inTopicOrder.list(), "a11 a21 a31 b11 b21")
		s.want("calls of an unordered group", atOnce.count(), 5)
		s.want("its handlers at once", atOnce.peak, 4)
	})
}

func TestAReplicaWithoutOrderByKeyIsRefused(t *testing.T) {
	for _, options := range []engine.SubscribeOptions{{}, {Unordered: true}, {Unordered: true, Version: 1}} {
		_, errs, _ := subscribeEach(t, keyOrdered, options)
		if errs[0] != nil || !errors.Is(errs[1], engine.ErrConfiguration) {
			t.Errorf("%+v: %v", options, errs)
		}
	}
}

func TestAnOrderedGroupMovesToKeysWithoutLossOrRepeat(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		ledger, former := s.ledger(10*time.Second), s.engine(quietly("former"))
		s.subscribe(former, unset, ledger.handle)
		s.publishAll(former, keyed("a1", "b1", "a2", "b2", "a3", "b3", "a4", "b4")...)
		s.wait(15 * time.Second)
		eng := ledger.replicas(engine.SubscribeOptions{OrderByKey: true, Replaces: "former"})
		s.publishAll(eng, keyed("a5", "b5")...)
		s.wait(3 * time.Minute)
		s.want("handled", ledger, "[a:[a1 a2 a3 a4 a5] b:[b1 b2 b3 b4 b5]]")
		s.want("handlers at once", ledger.peak, 2)
	})
}

func TestATakeoverFromAGroupWithAHeldKeyIsRefused(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		_, ledger, _ := s.holdKey(time.Second)
		options := engine.SubscribeOptions{OrderByKey: true, Replaces: "billing"}
		_, err := jobs.Subscribe(s.ctx, s.engine(quietly("next")), options, ledger.handle)
		s.want("a configuration error", errors.Is(err, engine.ErrConfiguration), true)
		s.wantText("Subscribe", err, "retry or dismiss")
		s.want("paused", s.statusOf("billing").Paused, false)
	})
}

// Both queues are longer than the page of a poll.
func TestTheQueueOfAHeldKeyAddsNoCommands(t *testing.T) {
	commands := func(queued int) (total int) {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			options, ledger := quietly("billing"), s.ledger(0)
			sent := s.tally(&options)
			ledger.failing = "a1"
			eng := s.engine(options)
			s.subscribe(eng, keyOrdered, ledger.handle)
			s.publishAll(eng, slices.Concat(keyed("a1"), slices.Repeat(keyed("a2"), queued))...)
			s.wait(11 * time.Minute) // discovery and its audit have passed them
			clear(sent)
			s.publishAll(eng, keyed("b1", "b2")...)
			s.wait(time.Minute)
			s.want("handled", ledger, "[b:[b1 b2]]")
			for _, n := range sent {
				total += n
			}
		})
		return total
	}
	if few, many := commands(60), commands(900); many > few {
		t.Errorf("%d commands beside a long queue, and %d beside a short one", many, few)
	}
}
