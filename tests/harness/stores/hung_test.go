//go:build fencepost_integration

package stores

// Each call that a guard or the engine makes to its store hangs in turn, and arrives after an hour.
// No client has a timeout, and only the contexts of a start and of Publish have a deadline.

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/idempotency/lease"
	"github.com/fencepost-sim/fencepost/engine/idempotency/mongoclaims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisstore"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

var errDeclined = errors.New("declined")

// patientCaller notes the longest call of an application.
type patientCaller struct{ longest time.Duration }

// repeat makes a call until it returns nil or errDeclined.
func (c *patientCaller) repeat(call func() error) {
	for {
		began := time.Now()
		err := call()
		c.longest = max(c.longest, time.Since(began))
		if err == nil || errors.Is(err, errDeclined) {
			return
		}
		time.Sleep(5 * time.Minute)
	}
}

func (c *patientCaller) repeatWithDeadline(ctx context.Context, call func(context.Context) error) {
	c.repeat(func() error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		return call(ctx)
	})
}

// deliver lets a guarded function fail, panic and succeed, and then delivers a duplicate.
func (c *patientCaller) deliver(guarded func(end func() error) error) {
	succeed := func() error { return nil }
	for _, end := range []func() error{func() error { return errDeclined }, func() error { panic(errDeclined) }, succeed, succeed} {
		c.repeat(func() error {
			defer func() {
				if value := recover(); value != nil && value != errDeclined {
					panic(value)
				}
			}()
			return guarded(end)
		})
	}
}

type patientApp func(context.Context, *simtest.Process, *patientCaller)

// runPatiently requires that the application ends, and that none of its calls exceeds the limit.
func runPatiently(t *testing.T, plan string, limit time.Duration, build func(*simtest.World) patientApp) *simtest.Journal {
	t.Helper()
	report := must(simtest.Explore(simtest.Options{Plan: plan, Limit: 3 * time.Hour}, func(w *simtest.World) {
		app := build(w)
		var caller patientCaller
		ended := false
		w.Go("app", func(ctx context.Context, p *simtest.Process) error {
			app(ctx, p, &caller)
			ended = true
			return nil
		})
		w.Until(func() bool { return ended })
		w.Finally("each call returns in time", func() error {
			if !ended || caller.longest > limit {
				return fmt.Errorf("ended: %v; the longest call took %v", ended, caller.longest)
			}
			return nil
		})
	}))
	if len(report.Failures) > 0 {
		t.Errorf("%s: %v", plan, report.Failures[0].Violation)
	}
	if len(report.NotTriggered) > 0 {
		t.Errorf("%s was not triggered", plan)
	}
	return report.Journal
}

func hangEachCall(t *testing.T, build func(*simtest.World) patientApp) {
	const limit = 5 * time.Minute
	visits := map[string]int{}
	for _, event := range runPatiently(t, "schedule listed", limit, build).Events {
		if event.Kind != journal.Issued {
			continue
		}
		point := event.Data.(*journal.Command).Point
		visits[point]++
		plan := fmt.Sprintf("schedule listed\nfault stall process=app point=%s occurrence=%d span=1h", point, visits[point])
		runPatiently(t, plan, limit, build)
	}
	t.Log(visits)
	if len(visits) == 0 {
		t.Error("the application has made no call")
	}
}

func wantOneEffect(w *simtest.World, count func() int) {
	w.Finally("the effect happens once", func() error {
		if n := count(); n != 1 {
			return fmt.Errorf("%d effects", n)
		}
		return nil
	})
}

func enginemongoApp(w *simtest.World) patientApp {
	wantOneEffect(w, func() int { return len(simmongo.Documents[bson.D](w, "invoices")) })
	return func(ctx context.Context, p *simtest.Process, caller *patientCaller) {
		var guard *enginemongo.Guard
		caller.repeatWithDeadline(ctx, func(ctx context.Context) (err error) {
			guard, err = enginemongo.Init(ctx, simmongo.Database(p), enginemongo.Options{OnError: func(error) {}})
			return err
		})
		caller.deliver(func(end func() error) error {
			return enginemongo.Handler(guard, func(ctx context.Context, _ engine.Event[int]) error {
				ctx, cancel := context.WithTimeout(ctx, time.Second) // this call is the user's
				defer cancel()
				if _, err := simmongo.Database(p).Collection("invoices").InsertOne(ctx, bson.M{}); err != nil {
					return err
				}
				return end()
			})(ctx, engine.Event[int]{ID: "1"})
		})
	}
}

func durableApp(t *testing.T, schema string) func(*simtest.World) patientApp {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table invoices (id text);" + schema})
	return func(w *simtest.World) patientApp {
		db := server.In(w)
		wantOneEffect(w, func() int { return len(simpostgres.Values[string](db, "select id from invoices")) })
		return func(ctx context.Context, _ *simtest.Process, caller *patientCaller) {
			executor := must(durable.NewPgxExecutor(must(pgxpool.New(ctx, db.URL())), durable.Options{}))
			caller.repeatWithDeadline(ctx, executor.Migrate)
			caller.deliver(func(end func() error) error {
				_, err := executor.Consume(ctx, durable.Event{ID: "1", Topic: "orders"}, func(ctx context.Context, tx pgx.Tx) error {
					ctx, cancel := context.WithTimeout(ctx, time.Second) // this call is the user's
					defer cancel()
					if _, err := tx.Exec(ctx, "insert into invoices values ('1')"); err != nil {
						return err
					}
					return end()
				})
				return err
			})
			caller.repeat(func() error {
				_, err := executor.Sweep(ctx, 24*time.Hour, 10)
				return err
			})
		}
	}
}

func claimGuardApp(w *simtest.World, open guardOpener) patientApp {
	effects := 0
	wantOneEffect(w, func() int { return effects })
	return func(ctx context.Context, p *simtest.Process, caller *patientCaller) {
		var guard *idempotency.Guard
		caller.repeat(func() (err error) {
			guard, err = open(ctx, p, idempotency.Config{Logger: silent})
			return err
		})
		caller.deliver(func(end func() error) error {
			_, _, err := once.Do(ctx, guard, idempotency.Op{Key: "1"}, once.JSON[int](), func(context.Context) (int, error) {
				if err := end(); err != nil {
					return 0, err
				}
				time.Sleep(20 * time.Second) // the claim is renewed
				effects++
				return effects, nil
			})
			return err
		})
		caller.repeat(func() error { return guard.Sweep(ctx) })
		caller.repeat(func() error { return guard.Shutdown(ctx) })
	}
}

func redisWithoutTimeout(addr string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: true, ReadTimeout: -1})
}

func leaseApp(w *simtest.World) patientApp {
	addr := simredis.New(w, simredis.Options{}).Addr()
	return func(ctx context.Context, _ *simtest.Process, caller *patientCaller) {
		nightly := must(lease.New(redisWithoutTimeout(addr), "nightly", lease.Options{TTL: 30 * time.Second, OnError: func(error) {}}))
		caller.deliver(func(end func() error) error {
			return nightly.Do(ctx, func(context.Context, uint64) error {
				time.Sleep(20 * time.Second) // the lease is renewed
				return end()
			})
		})
	}
}

func engineApp(w *simtest.World) patientApp {
	succeeded := func() (n int) {
		for _, delivery := range simmongo.Documents[struct{ Status string }](w, "orionjs.pulse.deliveries") {
			if delivery.Status == "success" {
				n++
			}
		}
		return n
	}
	return func(ctx context.Context, p *simtest.Process, caller *patientCaller) {
		var eng *engine.Engine
		orders := engine.NewTopic[int]("orders")
		caller.repeatWithDeadline(ctx, func(ctx context.Context) (err error) {
			eng, err = simmongo.Engine(ctx, p, engine.Options{Store: simmongo.Store(p), ConsumerGroup: "billing", Workers: 1, Logger: silent})
			return err
		})
		caller.repeat(func() error {
			_, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[int]) error {
				return nil
			})
			return err
		})
		for i, key := range []string{"first", "second"} {
			caller.repeatWithDeadline(ctx, func(ctx context.Context) error {
				_, err := orders.Publish(ctx, eng, 1, engine.PublishOptions{Key: key})
				return err
			})
			caller.repeat(func() error {
				for succeeded() <= i {
					time.Sleep(100 * time.Millisecond)
				}
				return nil
			})
		}
		caller.repeat(func() error { return eng.Close(ctx) })
	}
}

func TestNoCallToAStoreHangsItsCaller(t *testing.T) {
	long.Only(t)
	twins.NeedRuntime(t)
	twins.SilenceRedis()
	t.Run("engine", func(t *testing.T) { hangEachCall(t, engineApp) })
	t.Run("enginemongo", func(t *testing.T) { hangEachCall(t, enginemongoApp) })
	t.Run("durable", func(t *testing.T) { hangEachCall(t, durableApp(t, "")) })
	t.Run("lease", func(t *testing.T) { hangEachCall(t, leaseApp) })
	t.Run("mongoclaims", func(t *testing.T) {
		hangEachCall(t, func(w *simtest.World) patientApp {
			return claimGuardApp(w, func(ctx context.Context, p *simtest.Process, config idempotency.Config) (*idempotency.Guard, error) {
				return mongoclaims.Init(ctx, simmongo.Database(p), "billing", config)
			})
		})
	})
	t.Run("redisstore", func(t *testing.T) {
		hangEachCall(t, func(w *simtest.World) patientApp {
			addr := simredis.New(w, simredis.Options{}).Addr()
			return claimGuardApp(w, func(ctx context.Context, _ *simtest.Process, config idempotency.Config) (*idempotency.Guard, error) {
				return redisstore.Init(ctx, redisWithoutTimeout(addr), "billing", config)
			})
		})
	})
}

func TestDurableWaitsForACommitThatTheServerWorksOn(t *testing.T) {
	const slowCommit = `
		create function audit() returns trigger language plpgsql as 'begin perform pg_sleep(600); return null; end';
		create constraint trigger audit after insert on invoices initially deferred for each row execute function audit()`
	runPatiently(t, "schedule listed", 11*time.Minute, durableApp(t, slowCommit))
}

func TestDurableWaitsForABusyPool(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	runPatiently(t, "schedule listed", 0, func(w *simtest.World) patientApp {
		url := server.In(w).URL()
		var err error
		w.Finally("the first call succeeds", func() error { return err })
		return func(ctx context.Context, _ *simtest.Process, _ *patientCaller) {
			config := must(pgxpool.ParseConfig(url))
			config.MaxConns = 1
			pool := must(pgxpool.NewWithConfig(ctx, config))
			time.AfterFunc(9*time.Minute, must(pool.Acquire(ctx)).Release)
			err = durable.Migrate(ctx, pool)
		}
	})
}
