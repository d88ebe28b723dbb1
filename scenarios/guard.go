package scenarios

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable/pgconsumer"
	"github.com/fencepost-sim/fencepost/engine/idempotency/engineidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/internal/enginetest/pgsim"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
	"github.com/fencepost-sim/fencepost/sim"
)

// Guard selects the idempotency guard that keeps a redelivered event from repeating its side
// effect.
type Guard string

// The guards. The zero value is Unguarded.
const (
	Unguarded Guard = "none"
	// Redis guards the handler with a claim in Redis; the effect is external.
	Redis Guard = "redis"
	// Postgres makes the effect a row in the transaction that claims the event.
	Postgres Guard = "postgres"
	// PostgresClaimAlone commits the claim before the effect, which is external.
	PostgresClaimAlone Guard = "postgres-claim-alone"
	// MongoDB makes the effect a document in the transaction that marks the event.
	MongoDB Guard = "mongodb"
)

// Guards are those that a random workload chooses from. MongoDB is not among them.
var Guards = []Guard{Unguarded, Redis, Postgres, PostgresClaimAlone}

// ParseGuard parses a guard's name.
func ParseGuard(text string) (Guard, error) {
	all := append(slices.Clone(Guards), MongoDB)
	if slices.Contains(all, Guard(text)) {
		return Guard(text), nil
	}
	names := make([]string, len(all))
	for i, guard := range all {
		names[i] = string(guard)
	}
	return "", fmt.Errorf("%w guard %q; must be one of: %s", ErrUnknown, text, strings.Join(names, ", "))
}

// effect performs a side effect under an idempotency key.
type effect func(ctx context.Context, key string) error

// externalEffect is an effect that no transaction can roll back, like a payment or an email.
func externalEffect(ctx context.Context, key string) error { return sim.Effect(ctx, "charge", key) }

// fencedEffect is an external effect whose receiver checks the claim's fencing token.
func fencedEffect(ctx context.Context, key string) error { return sim.FencedEffect(ctx, "charge", key) }

// task is a handler that takes its effect as a parameter.
type task func(ctx context.Context, event engine.Event[Order], perform effect) error

// with binds the effect.
func (t task) with(perform effect) engine.Handler[Order] {
	return func(ctx context.Context, event engine.Event[Order]) error { return t(ctx, event, perform) }
}

// guardFunc turns a task into a guarded handler.
type guardFunc func(task) engine.Handler[Order]

// guard creates a process's guard, which is closed after its engines.
func (r replica) guard(ctx context.Context, p *sim.Process) (guardFunc, error) {
	switch r.Guard {
	case Redis:
		return r.redisGuard(ctx, p)
	case Postgres, PostgresClaimAlone:
		return r.postgresGuard(ctx, p)
	case MongoDB:
		return r.mongoGuard(ctx, p)
	}
	return unguarded, nil
}

func unguarded(t task) engine.Handler[Order] { return t.with(externalEffect) }

func (r replica) redisGuard(ctx context.Context, p *sim.Process) (guardFunc, error) {
	store, err := redisport.NewStore(p.Redis(), groupNames[r.group])
	if err != nil {
		return nil, err
	}
	guard, err := idempotency.Init(ctx, idempotency.Config{
		Store: store, Host: p.Host(), Lease: r.GuardLease, OnError: p.Report,
		DisableSweeper: r.SweepEvery == 0,
		Sweeper:        idempotency.SweeperConfig{Interval: r.SweepEvery, IntervalJitterRatio: idempotency.NoJitter},
	})
	if err != nil {
		return nil, err
	}
	p.AtClose(guard.Shutdown)
	p.GuardOpened(string(r.Guard), guard.Config().Lease)
	guarded := r.bug.Handler
	if guarded == nil {
		guarded = engineidem.Handler[Order]
	}
	return func(t task) engine.Handler[Order] { return guarded(guard, sim.Guarded(t.with(externalEffect))) }, nil
}

func (r replica) postgresGuard(ctx context.Context, p *sim.Process) (guardFunc, error) {
	consumer, err := pgconsumer.New(p.Postgres(), pgconsumer.Options{Host: p.Host(), OnError: p.Report})
	if err != nil {
		return nil, err
	}
	if err := consumer.Migrate(ctx); err != nil {
		return nil, err
	}
	p.GuardOpened(string(r.Guard), time.Duration(0))
	if r.Guard == PostgresClaimAlone {
		return func(t task) engine.Handler[Order] {
			return func(ctx context.Context, event engine.Event[Order]) error {
				_, err := consumer.ConsumeAtMostOnce(ctx, pgconsumer.EventOf(event), func(ctx context.Context) error {
					return sim.Guarded(t.with(externalEffect))(ctx, event)
				})
				return err
			}
		}, nil
	}
	return func(t task) engine.Handler[Order] {
		return pgconsumer.Handler(consumer, func(ctx context.Context, tx pgport.Tx, event engine.Event[Order]) error {
			return sim.Guarded(t.with(func(ctx context.Context, key string) error {
				_, err := tx.Exec(ctx, pgsim.Effect, key)
				return err
			}))(ctx, event)
		})
	}, nil
}

func (r replica) mongoGuard(ctx context.Context, p *sim.Process) (guardFunc, error) {
	client, err := mongodriver.In(p.World()).Connect(p)
	if err != nil {
		return nil, err
	}
	database := client.Database(sim.Database)
	guard, err := enginemongo.Init(ctx, database, enginemongo.Options{Host: p.Host(), OnError: p.Report})
	if err != nil {
		return nil, err
	}
	p.GuardOpened(string(r.Guard), 0)
	effects := database.Collection(sim.EffectCollection)
	return func(t task) engine.Handler[Order] {
		return func(ctx context.Context, event engine.Event[Order]) error {
			return enginemongo.Handler(guard, func(transaction context.Context, event engine.Event[Order]) error {
				// Only the effect joins the transaction: the engine has another client.
				return sim.Guarded(t.with(func(ctx context.Context, key string) error {
					return sim.DocumentEffect(ctx, key, func(effect bson.D) error {
						_, err := effects.InsertOne(transaction, effect)
						return err
					})
				}))(ctx, event)
			})(ctx, event)
		}
	}, nil
}
