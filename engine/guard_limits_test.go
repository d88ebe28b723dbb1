package engine_test

// A guard's limits follow its event.

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable/pgconsumer"
	"github.com/fencepost-sim/fencepost/engine/idempotency/engineidem"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
	"github.com/fencepost-sim/fencepost/sim"
)

// guardedGroup is a replica whose guard keeps its records for an hour.
type guardedGroup struct {
	*testing.T
	ctx      context.Context
	host     host.Host
	engine   *engine.Engine
	operator *operate.Client
	guard    func(engine.Handler[int]) engine.Handler[int]
	forget   func() // lets the records expire
	claims   *idempotency.Guard
	results  []error // of the attempts
	effects  int
}

var guardedOrders = engine.NewTopic[int]("orders")

func (g *guardedGroup) check(_ any, err error) {
	if err != nil {
		g.Error(err)
	}
}

func (g *guardedGroup) sleep(duration time.Duration) {
	g.host.Enter(func() { g.check(nil, g.host.Sleep(g.ctx, duration)) })
}

func (g *guardedGroup) open(p *sim.Process, inPostgres bool) (err error) {
	g.engine, err = p.Open(g.ctx, engine.Options{ConsumerGroup: "billing", PollInterval: time.Minute})
	g.check(nil, err)
	g.operator, err = operate.New(operate.Options{Store: p.Store(), Host: p.Host()})
	g.check(nil, err)
	g.forget = func() { g.sleep(70 * time.Minute) }
	if inPostgres {
		consumer, err := pgconsumer.New(p.Postgres(), pgconsumer.Options{Host: p.Host(), Retention: time.Hour})
		g.guard = func(h engine.Handler[int]) engine.Handler[int] {
			return pgconsumer.Handler(consumer, func(ctx context.Context, _ pgport.Tx, e engine.Event[int]) error { return h(ctx, e) })
		}
		g.forget = func() {
			g.sleep(70 * time.Minute)
			g.check(consumer.Sweep(g.ctx, time.Hour, 10))
		}
		return errors.Join(err, consumer.Migrate(g.ctx))
	}
	store, err := redisport.NewStore(p.Redis(), "billing")
	g.check(nil, err)
	g.claims, err = idempotency.Init(g.ctx, idempotency.Config{Store: store, Host: p.Host(), Retention: time.Hour, OnError: func(error) {}})
	p.AtClose(g.claims.Shutdown)
	g.guard = func(h engine.Handler[int]) engine.Handler[int] { return engineidem.Handler(g.claims, h) }
	return err
}

// subscribe runs a guarded step, and returns what after makes of its result.
func (g *guardedGroup) subscribe(options engine.SubscribeOptions, work time.Duration, after func(error) error) {
	step := g.guard(func(ctx context.Context, _ engine.Event[int]) error {
		g.effects++
		return sim.Sleep(ctx, work)
	})
	g.check(guardedOrders.Subscribe(g.ctx, g.engine, options, func(ctx context.Context, event engine.Event[int]) error {
		err := step(ctx, event)
		g.results = append(g.results, err)
		return after(err)
	}))
}

// failFirst makes the first attempt end with err, after its step has succeeded.
func (g *guardedGroup) failFirst(err error) func(error) error {
	return func(result error) error {
		if len(g.results) == 1 {
			return err
		}
		return result
	}
}

func (g *guardedGroup) retry() {
	g.check(g.operator.RetryAll(g.ctx, operate.Filter{}, operate.Request{By: "oncall", Reason: "checked"}))
	g.sleep(5 * time.Minute)
}

func (g *guardedGroup) expect(effects, attempts int, last error) {
	g.Helper()
	if g.effects != effects || len(g.results) != attempts || !errors.Is(g.results[attempts-1], last) {
		g.Errorf("%d effects and the results %v; want %d, and %d that end with %v", g.effects, g.results, effects, attempts, last)
	}
}

func inGuardedGroup(t *testing.T, inPostgres bool, test func(*guardedGroup)) {
	done := false
	w, err := sim.New(sim.Config{Limit: 6 * time.Hour, Done: func(*sim.World) bool { return done }})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("billing", func(ctx context.Context, p *sim.Process) error {
		g := &guardedGroup{T: t, ctx: ctx, host: p.Host()}
		g.check(nil, g.open(p, inPostgres))
		test(g)
		done = true
		return nil
	})
	if w.Run(); !done {
		t.Error("the test has not ended")
	}
}

func TestAGuardRefusesAnEventThatItMayHaveForgottenUntilAnOperatorInsists(t *testing.T) {
	for _, inPostgres := range []bool{false, true} {
		inGuardedGroup(t, inPostgres, func(g *guardedGroup) {
			g.subscribe(engine.SubscribeOptions{}, time.Second, g.failFirst(engine.Permanent(errors.New("no mail"))))
			g.check(guardedOrders.Publish(g.ctx, g.engine, 1))
			g.forget()
			g.retry()
			g.expect(1, 2, idempotency.ErrTooOld)
			g.retry()
			g.expect(2, 3, nil)
		})
	}
}

func TestAGuardRefusesAnEventThatWasSnoozedBeyondItsRetentionAfterItsEffect(t *testing.T) {
	for _, inPostgres := range []bool{false, true} {
		inGuardedGroup(t, inPostgres, func(g *guardedGroup) {
			g.subscribe(engine.SubscribeOptions{}, time.Second, g.failFirst(engine.Snooze(75*time.Minute)))
			g.check(guardedOrders.Publish(g.ctx, g.engine, 1))
			g.forget()
			g.sleep(10 * time.Minute)
			g.expect(1, 2, idempotency.ErrTooOld)
		})
	}
}

func TestAGuardRunsAHandlerThatHasOnlySnoozed(t *testing.T) {
	for _, inPostgres := range []bool{false, true} {
		inGuardedGroup(t, inPostgres, func(g *guardedGroup) {
			calls := 0
			step := g.guard(func(context.Context, engine.Event[int]) error {
				calls++
				if calls == 1 {
					return engine.Snooze(65 * time.Minute)
				}
				g.effects++
				return nil
			})
			g.check(guardedOrders.Subscribe(g.ctx, g.engine, engine.SubscribeOptions{}, step))
			g.check(guardedOrders.Publish(g.ctx, g.engine, 1))
			g.forget()
			if calls != 2 || g.effects != 1 {
				g.Errorf("%d calls and %d effects, want 2 and 1", calls, g.effects)
			}
		})
	}
}

func TestAGuardCountsFromTheFirstRecordAndNotFromTheFirstSnooze(t *testing.T) {
	inGuardedGroup(t, false, func(g *guardedGroup) {
		step := g.guard(func(context.Context, engine.Event[int]) error {
			g.effects++
			return nil
		})
		calls := 0
		handler := func(ctx context.Context, event engine.Event[int]) error {
			calls++
			if calls == 1 {
				return engine.Snooze(62 * time.Minute)
			}
			if calls == 3 {
				event.ConsumerGroup += "/email"
			}
			err := step(ctx, event)
			g.results = append(g.results, err)
			if calls == 2 {
				return engine.Snooze(time.Minute)
			}
			return err
		}
		g.check(guardedOrders.Subscribe(g.ctx, g.engine, engine.SubscribeOptions{}, handler))
		g.check(guardedOrders.Publish(g.ctx, g.engine, 1))
		g.forget()
		g.expect(2, 2, nil)
	})
}

func TestAGuardHandlesAnEventThatHasOnlyWaited(t *testing.T) {
	inGuardedGroup(t, false, func(g *guardedGroup) {
		step := g.guard(func(_ context.Context, event engine.Event[int]) error {
			g.effects++
			if event.Attempt == 1 {
				return errors.New("try again")
			}
			return nil
		})
		g.check(guardedOrders.Subscribe(g.ctx, g.engine, engine.SubscribeOptions{}, step))
		g.check(guardedOrders.Publish(g.ctx, g.engine, 1, engine.PublishOptions{Delay: 65 * time.Minute}))
		g.forget()
		if g.effects != 2 {
			g.Errorf("the handler has run %d times, want 2", g.effects)
		}
	})
}

func TestAClaimIsHeldAsLongAsItsAttemptLives(t *testing.T) {
	inGuardedGroup(t, false, func(g *guardedGroup) {
		g.subscribe(engine.SubscribeOptions{Timeout: time.Hour}, 20*time.Minute, g.failFirst(nil))
		g.check(guardedOrders.Publish(g.ctx, g.engine, 1))
		g.sleep(25 * time.Minute)
		g.expect(1, 1, nil)
	})
}

func TestAGuardThatIsShutDownSpendsNoRetry(t *testing.T) {
	inGuardedGroup(t, false, func(g *guardedGroup) {
		g.subscribe(engine.SubscribeOptions{MaxRetries: engine.NoRetries}, time.Second, func(err error) error { return err })
		g.check(nil, g.claims.Shutdown(g.ctx))
		g.check(guardedOrders.Publish(g.ctx, g.engine, 1))
		g.sleep(3 * time.Minute)
		page, err := g.engine.History(g.ctx, engine.HistoryQuery{})
		if err != nil || len(page.Attempts) != 1 || page.Attempts[0].Status != engine.AttemptPending {
			g.Errorf("the history is %+v, %v", page, err)
		}
		g.expect(0, max(2, len(g.results)), idempotency.ErrClosed)
	})
}
