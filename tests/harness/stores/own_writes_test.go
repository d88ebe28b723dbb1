//go:build fencepost_integration

package stores

import (
	"context"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// shopThatStoresIn has a handler that inserts and deletes a document under the event's ID.
func shopThatStoresIn(collection string) func(context.Context, *simtest.Process) error {
	return func(ctx context.Context, p *simtest.Process) error {
		eng := must(simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "shop"}))
		own := simmongo.Database(p).Collection(collection)
		orders := engine.NewTopic[int]("orders")
		must(orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, order engine.Event[int]) error {
			must(own.InsertOne(ctx, bson.M{"_id": order.ID}))
			must(own.DeleteOne(ctx, bson.M{"_id": order.ID}))
			return nil
		}))
		must(orders.PublishAll(ctx, eng, []engine.Message[int]{{}, {Delay: time.Minute}}))
		p.Wait(ctx)
		return nil
	}
}

func TestInvariantsIgnoreAProgramsOwnCollections(t *testing.T) {
	for _, name := range []string{"shop.events", "shop.subscriptions", "shop.deliveries", "orionjs.pulse.old.history"} {
		t.Run(name, func(t *testing.T) {
			simtest.Check(t, simtest.Options{Plan: "schedule seeded"}, func(w *simtest.World) {
				w.Go("shop", shopThatStoresIn(name))
			})
		})
	}
}

// adminThatEdits changes a pending delivery without package operate.
func adminThatEdits(inTransaction, alsoOperates bool) func(context.Context, *simtest.Process) error {
	return func(ctx context.Context, p *simtest.Process) error {
		time.Sleep(20 * time.Second)
		edit := func(ctx context.Context) (any, error) {
			if alsoOperates {
				client := must(operate.New(operate.Options{Store: simmongo.Store(p)}))
				waiting := operate.Scope{Group: "shop", Topic: "orders"}
				request := operate.Request{By: "admin", Reason: "an edit"}
				must(client.Pause(operate.OnCommit(ctx), waiting, request))
				must(client.Resume(operate.OnCommit(ctx), waiting, request))
			}
			deliveries := simmongo.Database(p).Collection("orionjs.pulse.deliveries")
			return deliveries.UpdateOne(ctx, bson.M{"status": "pending"}, bson.M{"$set": bson.M{"note": "seen"}})
		}
		if inTransaction {
			must(must(simmongo.Client(p).StartSession()).WithTransaction(ctx, edit))
		} else {
			must(edit(ctx))
		}
		return nil
	}
}

func TestAnOutsidersEditBreaksFencingInATransactionToo(t *testing.T) {
	for _, c := range []struct{ inTransaction, alsoOperates bool }{{false, false}, {true, false}, {true, true}} {
		report := must(simtest.Explore(simtest.Options{Plan: "schedule seeded"}, func(w *simtest.World) {
			w.Go("shop", shopThatStoresIn("parcels"))
			w.Go("admin", adminThatEdits(c.inTransaction, c.alsoOperates))
		}))
		var broken []string
		for _, failure := range report.Failures {
			broken = append(broken, failure.Violation.Property)
		}
		if !slices.Equal(broken, []string{"I3 fencing"}) {
			t.Errorf("%+v: got %q, want I3", c, broken)
		}
	}
}
