package outbox

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type placeFunc func(context.Context, *mongo.Database, *engine.Engine, Order) error

// publishedAfterwards is the faulty twin: a crash between its two writes leaves an order without an
// event.
func publishedAfterwards(ctx context.Context, database *mongo.Database, eng *engine.Engine, order Order) error {
	if _, err := database.Collection("orders").InsertOne(ctx, order); mongo.IsDuplicateKeyError(err) {
		return nil // already placed
	} else if err != nil {
		return err
	}
	_, err := Placed.Publish(ctx, eng, order)
	return err
}

// shop builds a world: one process places two orders, another ships them.
func shop(place placeFunc) func(w *simtest.World) {
	return func(w *simtest.World) {
		shipped := map[string]bool{}
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			eng, err := simmongo.Engine(ctx, p, engine.Options{Store: simmongo.Store(p), ConsumerGroup: "shop"})
			if err != nil {
				return err
			}
			return errors.Join(place(ctx, simmongo.Database(p), eng, Order{"a", 100}), place(ctx, simmongo.Database(p), eng, Order{"b", 200}))
		})
		w.Go("warehouse", func(ctx context.Context, p *simtest.Process) error {
			eng, err := simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "shipping"})
			if err != nil {
				return err
			}
			_, err = Placed.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest},
				func(_ context.Context, order engine.Event[Order]) error {
					shipped[order.Data.ID] = true
					return nil
				})
			if err == nil {
				p.Wait(ctx)
			}
			return err
		})
		w.Finally("every order is shipped", func() error {
			if orders := len(simmongo.Documents[bson.D](w, "orders")); orders != 2 || len(shipped) != 2 {
				return fmt.Errorf("of 2 orders, %d are stored and %d shipped", orders, len(shipped))
			}
			return nil
		})
	}
}

func TestEveryOrderIsShippedDespiteCrashes(t *testing.T) {
	simtest.Check(t, simtest.Options{Runs: simtest.NoRuns}, shop(Place))
}

func TestPublishingAfterCommitLosesEvents(t *testing.T) {
	report, err := simtest.Explore(simtest.Options{Runs: simtest.NoRuns}, shop(publishedAfterwards))
	if err != nil {
		t.Fatal(err)
	}
	if len(report.Failures) == 0 || report.Failures[0].Violation.Property != "every order is shipped" {
		t.Errorf("got %v", report.Failures)
	}
}

func TestAbortedTransactionPublishesNothing(t *testing.T) {
	declined := errors.New("declined")
	simtest.Check(t, simtest.Options{Plan: "schedule listed"}, func(w *simtest.World) {
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			eng, err := simmongo.Engine(ctx, p, engine.Options{Store: simmongo.Store(p), ConsumerGroup: "shop"})
			if err != nil {
				return err
			}
			err = simmongo.Client(p).UseSession(ctx, func(ctx context.Context) error {
				_, err := mongo.SessionFromContext(ctx).WithTransaction(ctx, func(ctx context.Context) (any, error) {
					_, err := Placed.Publish(ctx, eng, Order{"a", 100})
					return nil, errors.Join(err, declined)
				})
				return err
			})
			if !errors.Is(err, declined) {
				t.Errorf("got %v", err)
			}
			return nil
		})
		w.Finally("nothing is stored", func() error {
			if stored := simmongo.Documents[bson.D](w, "orionjs.pulse.events"); len(stored) > 0 {
				return fmt.Errorf("%v", stored)
			}
			return nil
		})
	})
}
