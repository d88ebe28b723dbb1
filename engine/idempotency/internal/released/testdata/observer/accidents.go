package main

// What the application sees when it is used awkwardly, or its database is tampered with. None of
// this leaves work for a later run.

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/idempotency/mongoclaims"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

// eventually bounds the wait for what some releases never do.
func eventually(condition func() bool) bool {
	for deadline := time.Now().Add(15 * time.Second); !condition(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// guardInTransaction sends a mail under a claim guard, inside the transaction of a replacing group.
func guardInTransaction(guard *idempotency.Guard, markers *enginemongo.Guard) {
	topic, invoices := engine.NewTopic[int]("transaction"), database.Collection("invoices")
	must(0, database.CreateCollection(ctx, invoices.Name()))
	var mails atomic.Int32
	mail := idempotency.Handler(guard, func(context.Context, engine.Event[int]) error { mails.Add(1); return nil })
	bill := enginemongo.Handler(markers, func(ctx context.Context, e engine.Event[int]) error {
		if _, err := invoices.InsertOne(ctx, bson.M{"event": e.ID}); err != nil {
			return err
		}
		return mail(ctx, e)
	})
	old, eng := open(database, "invoices"), open(database, "invoices-2") // never closed: its handler may hang
	must(topic.Subscribe(ctx, old, engine.SubscribeOptions{}, bill))
	must(0, old.Close(ctx))
	must(topic.Subscribe(ctx, eng, engine.SubscribeOptions{Replaces: "invoices"}, bill))
	must(topic.Publish(ctx, eng, 1))
	committed := eventually(func() bool { return must(invoices.CountDocuments(ctx, bson.M{})) == 1 })
	fmt.Printf("guard in a transaction: committed %v, mails %d\n", committed, mails.Load())
}

// rerun takes a discount off its event in place, and meets a write conflict in its first run.
func rerun(eng *engine.Engine, markers *enginemongo.Guard) {
	accounts, runs := database.Collection("accounts"), 0
	must(accounts.InsertOne(ctx, bson.M{"_id": 1}))
	topic := engine.NewTopic[[]int]("rerun")
	must(topic.Subscribe(ctx, eng, engine.SubscribeOptions{}, enginemongo.Handler(markers, func(inside context.Context, e engine.Event[[]int]) error {
		e.Data[0] -= 100
		if runs++; runs == 1 {
			must(accounts.UpdateByID(ctx, 1, bson.M{"$set": bson.M{"seen": true}}))
		}
		_, err := accounts.UpdateByID(inside, 1, bson.M{"$set": bson.M{"due": e.Data[0]}})
		return err
	})))
	must(topic.Publish(ctx, eng, []int{1000}))
	await("deliveries", bson.M{"topic": "rerun", "status": "success"}, 1)
	var account struct{ Due int }
	must(0, accounts.FindOne(ctx, bson.M{}).Decode(&account))
	fmt.Println("due after a rerun:", account.Due)
}

func secondGuard(eng *engine.Engine) {
	var reported atomic.Bool
	guard := must(mongoclaims.Init(ctx, database, "steps", idempotency.Config{OnError: func(error) { reported.Store(true) }}))
	step := func(context.Context, engine.Event[int]) error { return nil }
	charge, mail, topic := idempotency.Handler(guard, step), idempotency.Handler(guard, step), engine.NewTopic[int]("steps")
	must(topic.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, e engine.Event[int]) error {
		must(0, charge(ctx, e))
		return mail(ctx, e)
	}))
	must(topic.Publish(ctx, eng, 1))
	await("deliveries", bson.M{"topic": "steps", "status": "success"}, 1)
	fmt.Println("a second guard is reported:", reported.Load())
}

func collation() {
	caseless := options.CreateCollection().SetCollation(&options.Collation{Locale: "en", Strength: 2})
	must(0, database.CreateCollection(ctx, "caseless_claims", caseless))
	must(0, database.CreateCollection(ctx, "caseless_markers", caseless))
	store := must(mongoclaims.New(database, "billing", mongoclaims.Options{Collection: "caseless_claims"}))
	guard := must(idempotency.Init(ctx, idempotency.Config{Store: store}))
	var results []string
	for _, key := range []string{"abc", "ABC"} {
		result, _, err := idempotency.Do(ctx, guard, idempotency.Op{Key: idempotency.Key(key)}, idempotency.JSON[string](),
			func(context.Context) (string, error) { return key, nil })
		results = append(results, must(result, err))
	}
	_, err := enginemongo.Init(ctx, database, enginemongo.Options{Collection: "caseless_markers"})
	fmt.Printf("without case: claims %v, markers refused %v\n", results, err != nil)
}

func droppedCollection() {
	eng := must(engine.Open(ctx, engine.Options{
		Store: mongostore.New(database), ConsumerGroup: "new", CollectionPrefix: "dropped",
		PollInterval: 500 * time.Millisecond, Logger: slog.New(slog.DiscardHandler),
	}))
	topic, deliveries := engine.NewTopic[int]("orders"), database.Collection("dropped.deliveries")
	must(topic.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[int]) error { return nil }))
	must(0, deliveries.Drop(ctx))
	must(topic.Publish(ctx, eng, 1))
	fmt.Println("a dropped index is restored:", eventually(func() bool {
		return slices.ContainsFunc(must(deliveries.Indexes().ListSpecifications(ctx)),
			func(index mongo.IndexSpecification) bool { return index.Unique != nil && *index.Unique })
	}))
	must(0, eng.Close(ctx))
}
