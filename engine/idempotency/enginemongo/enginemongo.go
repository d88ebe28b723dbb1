// Package enginemongo makes a handler's MongoDB writes happen exactly once per event. It commits a
// marker with the event's ID in the same transaction, and skips events that have one.
//
//	guard, err := enginemongo.Init(ctx, database, enginemongo.Options{})
//	_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, enginemongo.Handler(guard,
//		func(ctx context.Context, order engine.Event[Order]) error {
//			_, err := database.Collection("invoices").InsertOne(ctx, order.Data)
//			return err
//		}))
//
// Only writes that use the handler's context and the guard's client are in the transaction.
// Anything else that the handler does can happen again. The handler must finish within the server's
// transactionLifetimeLimitSeconds (60 by default), and must not use its context concurrently.
package enginemongo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/majority"
	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/internal/handlertime"
	"github.com/fencepost-sim/fencepost/engine/internal/lineage"
	"github.com/fencepost-sim/fencepost/internal/calltimeout"
)

// Options configures a Guard. Every field has a default.
type Options struct {
	// Collection holds the markers. Default "consumed_events".
	Collection string
	// Retention is how long a marker is kept. An event that comes again later fails with
	// idempotency.ErrTooOld. Default 30 days, at least 1 hour.
	Retention time.Duration
	// OnError receives the errors that make an attempt wait. It must not block. Default: log them
	// to slog.Default.
	OnError func(error)
	// Host provides timers. Default host.New.
	Host host.Host
}

// Guard runs handlers in transactions. It is safe for concurrent use and needs no shutdown.
type Guard struct {
	markers      *mongo.Collection
	options      Options
	transactions *attempt.Transactions
	callLimit    time.Duration // tests in real time shorten it
}

// Init creates the marker collection and its TTL index, unless they exist. Transactions need a
// replica set or a sharded cluster. Init refuses a collection whose collation would merge the
// markers of different events, such as one that ignores case. It asks the server whether keys of
// visible ASCII stay different, and needs no further right for that.
//
// A collation that passes can still merge other keys, such as composed and decomposed accents. With
// any collation, keep names and event IDs to visible ASCII.
func Init(ctx context.Context, database *mongo.Database, o Options) (*Guard, error) {
	o.Retention = cmp.Or(o.Retention, 30*24*time.Hour)
	if o.Retention < time.Hour {
		return nil, &idempotency.ConfigurationError{
			Field: "Options.Retention", Value: o.Retention, Allowed: "at least 1h, or 0 for 30 days",
		}
	}
	if o.OnError == nil {
		o.OnError = func(err error) { slog.Error("fencepost: enginemongo", slog.Any("error", err)) }
	}
	if o.Host == nil {
		o.Host = host.New(host.Options{})
	}
	markers, err := majority.Collection(database, cmp.Or(o.Collection, "consumed_events"))
	if err != nil {
		return nil, err
	}
	if err := majority.EnsureTTL(ctx, markers); err != nil {
		return nil, err
	}
	switch merges, err := majority.MergesKeys(ctx, markers); {
	case err != nil:
		return nil, err
	case merges:
		return nil, &idempotency.ConfigurationError{
			Field: "Options.Collection", Value: markers.Name() + ", whose collation takes different keys for equal",
			Allowed: "a collection without a collation; copy the markers into one, and rename it or name it here",
		}
	}
	return &Guard{markers, o, &attempt.Transactions{}, calltimeout.Default}, nil
}

// retryDelay is the wait before a blocked attempt tries again.
const retryDelay = time.Second

// Handler runs the handler in a transaction, unless its consumer group, or one that it has
// replaced, has committed the event before. An error or a panic aborts the transaction. After a
// transient error, such as a write conflict, the handler runs again: return database errors, or
// wrap them with %w.
//
// Before a rerun, the event that the engine delivered is restored, in place, to what it was before
// the first run, so no other goroutine may change it meanwhile. These are not restored, and a
// handler must copy them before it changes them:
//
//   - your own objects that a router has put into the event, and an event that it has converted to
//     another type;
//   - what a codec or an UnmarshalBSON method has decoded, except a *big.Int;
//   - Data that holds a lock, and an event whose guards run concurrently.
//
// While another transaction holds the event, or MongoDB is unreachable or sheds load, the attempt
// waits and uses up no retry. It reruns after write conflicts for five minutes, which outlasts the
// transaction of a dead worker, and after other transient errors for one minute.
// SubscribeOptions.Timeout bounds each run of the handler, and not these waits.
//
// The guard gives up a command of its own after two minutes. The attempt then waits as above, and
// the marker tells whether the commit was applied. Each such try doubles the limit, so a slow
// commit gets through. The context ends neither a commit nor an abort earlier. The client's timeout
// does in newer drivers, such as 2.10, so keep it above the time of a commit.
//
// An event has one marker. A second handler on the same collection therefore returns an error;
// see [engine.Event.ConsumerGroups] for a marker of its own.
//
// Handler panics with a *idempotency.ConfigurationError if an argument is nil.
func Handler[T any](g *Guard, handler engine.Handler[T]) engine.Handler[T] {
	switch {
	case g == nil:
		panic(&idempotency.ConfigurationError{Field: "guard", Allowed: "a guard from Init"})
	case handler == nil:
		panic(&idempotency.ConfigurationError{Field: "handler", Allowed: "a handler"})
	}
	records := namespace{g.markers.Database().Client(), g.markers.Database().Name(), g.markers.Name()}
	step := &attempt.Step{Address: records.database + "." + records.collection}
	return func(ctx context.Context, event engine.Event[T]) error {
		if event.ID == "" {
			return &idempotency.ConfigurationError{Field: "Event.ID", Value: "", Allowed: "a non-empty string"}
		}
		var markers []bson.D
		for _, group := range lineage.Names(event.ConsumerGroup, lineage.Groups(ctx, event.Lineage)) {
			markers = append(markers, bson.D{
				{Key: "group", Value: group}, {Key: "topic", Value: event.Topic}, {Key: "event", Value: event.ID},
			})
		}
		key := attempt.Key{Records: records, Group: event.ConsumerGroup, Topic: event.Topic, Event: event.ID}
		return step.Run(ctx, key, event.Data, func(ctx context.Context) (skipped bool, err error) {
			resetEvent := attempt.Reruns[T](ctx)
			skipped = true
			err = g.consumeWaiting(ctx, key, markers, func(ctx context.Context) error {
				skipped = false
				if err := attempt.CheckRetention(ctx, g.options.Retention); err != nil {
					return err
				}
				resetEvent()
				return handler(ctx, event)
			})
			return skipped, err
		})
	}
}

// namespace identifies a collection of markers, which several guards may share.
type namespace struct {
	client               *mongo.Client
	database, collection string
}

// consumeWaiting repeats consume while it is blocked.
func (g *Guard) consumeWaiting(ctx context.Context, key attempt.Key, markers []bson.D, handle func(context.Context) error) error {
	waiting := handlertime.Begin(ctx)
	defer waiting.End()
	limit := g.callLimit
	for try := 1; ; try++ {
		err := g.consume(ctx, key, markers, limit, func(ctx context.Context) error {
			return waiting.Run(func() error { return handle(ctx) })
		})
		if !errors.Is(err, errBlocked) {
			return err
		}
		if errors.Is(err, errGivenUp) {
			limit *= 2
		}
		if err := g.sleep(ctx, retryDelay); err != nil {
			return err
		}
		if try&(try-1) == 0 { // powers of two keep a long outage out of the log
			g.options.OnError(fmt.Errorf("enginemongo: event %s is waiting: %w", key.Event, err))
		}
	}
}
