package engine_test

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable/pgconsumer"
	"github.com/fencepost-sim/fencepost/engine/idempotency/engineidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
	"github.com/fencepost-sim/fencepost/sim"
)

type guardFunc func(engine.Handler[string]) engine.Handler[string]

// simulatedGuards create each kind of guard in a simulated process.
var simulatedGuards = map[string]func(s *fixture, p *sim.Process) (guardFunc, error){
	"claims": func(s *fixture, p *sim.Process) (guardFunc, error) {
		claims, err := redisport.NewStore(p.Redis(), "billing")
		if err != nil {
			return nil, err
		}
		guard, err := idempotency.Init(s.ctx, idempotency.Config{Store: claims, Host: p.Host(), DisableSweeper: true})
		if err == nil {
			p.AtClose(guard.Shutdown)
		}
		return func(h engine.Handler[string]) engine.Handler[string] { return engineidem.Handler(guard, h) }, err
	},
	"postgres": func(s *fixture, p *sim.Process) (guardFunc, error) {
		consumer, err := pgconsumer.New(p.Postgres(), pgconsumer.Options{Host: p.Host(), OnError: func(error) {}})
		if err == nil {
			err = consumer.Migrate(s.ctx)
		}
		return func(h engine.Handler[string]) engine.Handler[string] {
			return pgconsumer.Handler(consumer, func(ctx context.Context, _ pgport.Tx, e engine.Event[string]) error { return h(ctx, e) })
		}, err
	},
}

func withEachSimulatedGuard(t *testing.T, test func(s *fixture, guard guardFunc)) {
	for name, newGuard := range simulatedGuards {
		t.Run(name, func(t *testing.T) {
			runInVirtualTime(t, sim.Config{}, func(s *fixture) {
				guard, err := newGuard(s, s.platform.(*virtualPlatform).process)
				if err != nil {
					s.Fatal(err)
				}
				test(s, guard)
			})
		})
	}
}

// Each group but the last snoozes after its guards have committed, which leaves what a crash does.
// The handler has two guards, told apart by an extension of the group's name.
func effectsHappenOnceAlongAChain(s *fixture, guard guardFunc) {
	first, second, replaces := s.calls(), s.calls(), ""
	for _, group := range []string{"a", "b", "c"} {
		eng, ran := s.engine(s.settings(group)), s.calls()
		s.subscribe(eng, engine.SubscribeOptions{Unordered: true, Replaces: replaces},
			ran.handlerThat(func(ctx context.Context, event engine.Event[string]) error {
				email := rebuilt(event)
				email.ConsumerGroup += "/email"
				err := errors.Join(guard(first.handler(0))(ctx, event), guard(second.handler(0))(ctx, email))
				if err != nil || group == "c" {
					return err
				}
				return engine.Snooze(50 * time.Millisecond)
			}))
		s.publish(eng, group)
		s.until("the group runs its event", func() bool { return strings.Contains(ran.list(), group) })
		replaces = group
	}
	s.until("all succeed", func() bool { return s.count("deliveries", succeededIn("c")) == 3 })
	if want := "a1 b1 c1"; first.list() != want || second.list() != want {
		s.Errorf("the effects are %q and %q, want %q", first.list(), second.list(), want)
	}
}

func TestGuardedEffectsHappenOnceAcrossGroups(t *testing.T) {
	withEachSimulatedGuard(t, effectsHappenOnceAlongAChain)
}

func TestConformanceOfMarkersAcrossGroups(t *testing.T) {
	t.Parallel()
	test := func(s *fixture) {
		guard, err := enginemongo.Init(s.ctx, s.platform.(*realPlatform).database, enginemongo.Options{})
		if err != nil {
			s.Fatal(err)
		}
		effectsHappenOnceAlongAChain(s, func(h engine.Handler[string]) engine.Handler[string] { return enginemongo.Handler(guard, h) })
	}
	t.Run("chain/goroutines", func(t *testing.T) { runOnGoroutines(t, test) })
	t.Run("chain/MongoDB", func(t *testing.T) { runOnMongoDB(t, test) })
}

func TestConformanceOfARemovedGroupsName(t *testing.T) {
	t.Parallel()
	conformSlow(t, "it is free for later events", func(s *fixture) {
		old, successor, groups := s.engine(s.settings("a")), s.engine(s.settings("b")), s.calls()
		s.subscribe(old, engine.SubscribeOptions{}, s.calls().handler(0))
		handler := func(ctx context.Context, event engine.Event[string]) error {
			event.Data += strings.Join(event.ConsumerGroups(), "+")
			return groups.handler(0)(ctx, event)
		}
		s.subscribe(successor, engine.SubscribeOptions{Replaces: "a"}, handler).Unsubscribe()
		if err := old.Close(s.ctx); err != nil {
			s.Fatal(err)
		}
		s.publish(successor, "before:")
		if _, err := s.operator().Remove(s.ctx, operate.Scope{Group: "a", Topic: jobs.Name()}, oncall); err != nil {
			s.Fatal(err)
		}
		s.publish(successor, "after:")
		s.subscribe(successor, engine.SubscribeOptions{}, handler)
		s.until("both run", func() bool { return groups.count() == 2 })
		if want := "before:b+a1 after:b1"; groups.list() != want {
			s.Errorf("got %q, want %q", groups.list(), want)
		}
	})
}

var oncall = operate.Request{By: "oncall", Reason: "test"}

func (s *fixture) operator() *operate.Client {
	options := operate.Options{Store: s.store()}
	if virtual, ok := s.platform.(*virtualPlatform); ok {
		options.Host = virtual.process.Host()
	}
	client, err := operate.New(options)
	if err != nil {
		s.Fatal(err)
	}
	return client
}

// rebuilt copies the fields that a router of an earlier release knows.
func rebuilt(e engine.Event[string]) engine.Event[string] {
	return engine.Event[string]{ID: e.ID, Topic: e.Topic, Data: e.Data, Attempt: e.Attempt, ConsumerGroup: e.ConsumerGroup}
}

// cmp.Equal panics on an unexported field.
func TestEventsHaveOnlyExportedFields(t *testing.T) {
	for _, event := range []reflect.Type{reflect.TypeFor[engine.Event[int]](), reflect.TypeFor[pgconsumer.Event]()} {
		for field := range event.Fields() {
			if !field.IsExported() {
				t.Errorf("%v has the unexported field %s", event, field.Name)
			}
		}
	}
}
