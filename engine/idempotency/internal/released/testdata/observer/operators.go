package main

// What the application sees when an operator changes its database on purpose. None of this leaves
// work for a later run.

import (
	"context"
	"fmt"
	"log/slog"
	"os"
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
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

func openApart(s store.Store, prefix string) *engine.Engine {
	return must(engine.Open(ctx, engine.Options{
		Store: s, ConsumerGroup: "new", CollectionPrefix: prefix, Logger: slog.New(slog.DiscardHandler),
	}))
}

// staysHealthy probes for longer than any release relies on its last check of the indexes.
func staysHealthy(eng *engine.Engine) bool {
	healthy := true
	eventually(func() bool {
		probe, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		healthy = eng.Health(probe) == nil && healthy
		return false
	})
	return healthy
}

func hasIndex(collection, name string) bool {
	return slices.ContainsFunc(must(database.Collection(collection).Indexes().ListSpecifications(ctx)),
		func(index mongo.IndexSpecification) bool { return index.Name == name })
}

func tunedIndexes() {
	eng := openApart(mongostore.New(database), "tuned")
	must(0, database.Collection("tuned.events").Indexes().DropOne(ctx, "pulse_events_expires_at_ttl"))
	must(0, database.RunCommand(ctx, bson.D{
		{Key: "collMod", Value: "tuned.subscriptions"},
		{Key: "index", Value: bson.M{"name": "pulse_subscriptions_ordered_lease", "hidden": true}},
	}).Err())
	fmt.Println("healthy with tuned indexes:", staysHealthy(eng))
	fmt.Println("a dropped TTL index stays dropped:", !hasIndex("tuned.events", "pulse_events_expires_at_ttl"))
	must(0, eng.Close(ctx))
}

// stalledListing is a store that, once stall is closed, never lists indexes.
type stalledListing struct {
	store.Store
	stall chan struct{}
}

func (s stalledListing) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	select {
	case <-s.stall:
		if command.Kind == store.ListIndexes {
			<-ctx.Done()
		}
	default:
	}
	return s.Store.Run(ctx, command)
}

func slowProbes() {
	stall := make(chan struct{})
	eng := openApart(stalledListing{mongostore.New(database), stall}, "slow")
	close(stall)
	fmt.Println("healthy while indexes are listed:", staysHealthy(eng))
	must(0, eng.Close(ctx))
}

func duplicateBesideLostIndexes() {
	eng, history := openApart(mongostore.New(database), "duplicate"), database.Collection("duplicate.history")
	must(0, history.Drop(ctx))
	must(history.InsertMany(ctx, []bson.M{{"deliveryId": "d", "attempt": 1}, {"deliveryId": "d", "attempt": 1}}))
	healthy := staysHealthy(eng)
	fmt.Printf("beside a duplicate: healthy %v, others restored %v\n", healthy, hasIndex(history.Name(), "pulse_history_event"))
	must(0, eng.Close(ctx))
}

func droppedTTLOfClaims() {
	var reported atomic.Bool
	claims := must(mongoclaims.New(database, "billing", mongoclaims.Options{Collection: "kept_claims"}))
	guard := must(idempotency.Init(ctx, idempotency.Config{Store: claims, OnError: func(error) { reported.Store(true) }}))
	must(0, database.Collection("kept_claims").Indexes().DropAll(ctx))
	must(0, guard.Sweep(ctx))
	fmt.Printf("a guard's TTL index: stays dropped %v, reported %v\n", !hasIndex("kept_claims", "expiresAt_1"), reported.Load())
}

func guardsUnderCollations() {
	refused := func(name string, collation options.Collation) bool {
		must(0, database.CreateCollection(ctx, name, options.CreateCollection().SetCollation(&collation)))
		_, err := enginemongo.Init(ctx, database, enginemongo.Options{Collection: name})
		return err != nil
	}
	fmt.Println("a collation that keeps case is refused:",
		refused("case_level", options.Collation{Locale: "en", Strength: 1, CaseLevel: true}))
}

// guardsWithoutARight meets the refusal of Atlas's shared tiers. All observers set the same fail
// point, and it concerns only their clients of this name.
func guardsWithoutARight() {
	const appName = "observer without listIndexes"
	client := must(mongo.Connect(options.Client().ApplyURI(os.Args[1]).SetAppName(appName)))
	must(0, client.Database("admin").RunCommand(ctx, bson.D{
		{Key: "configureFailPoint", Value: "failCommand"}, {Key: "mode", Value: "alwaysOn"},
		{Key: "data", Value: bson.M{"failCommands": bson.A{"listIndexes"}, "appName": appName, "errorCode": 8000}},
	}).Err())
	limited := client.Database(database.Name())
	_, markersErr := enginemongo.Init(ctx, limited, enginemongo.Options{})
	_, claimsErr := mongoclaims.Init(ctx, limited, "limited", idempotency.Config{})
	fmt.Printf("without listIndexes: markers start %v, claims start %v\n", markersErr == nil, claimsErr == nil)
}
