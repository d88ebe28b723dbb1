package mongoclaims_test

import (
	"context"
	"errors"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/mongoclaims"
	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

// watched is a guard that sweeps only when it is told to.
type watched struct {
	guard   *idempotency.Guard
	reports []error
}

func watch(t *testing.T, database *mongo.Database) *watched {
	w := &watched{}
	config := idempotency.Config{DisableSweeper: true, OnError: func(err error) { w.reports = append(w.reports, err) }}
	guard, err := mongoclaims.Init(t.Context(), database, "billing", config)
	check(t, err)
	t.Cleanup(func() { check(t, guard.Shutdown(context.Background())) })
	w.guard = guard
	return w
}

// expectReports sweeps twice, and counts the reports since the guard's start.
func (w *watched) expectReports(t *testing.T, want int) {
	t.Helper()
	check(t, w.guard.Sweep(t.Context()))
	check(t, w.guard.Sweep(t.Context()))
	if len(w.reports) != want || (want > 0 && !errors.Is(w.reports[want-1], engine.ErrIndex)) {
		t.Errorf("got %q, want %d reports of the index", w.reports, want)
	}
}

func expectIndexes(t *testing.T, claims *mongo.Collection, want int) {
	t.Helper()
	indexes, err := claims.Indexes().ListSpecifications(t.Context())
	if err != nil || len(indexes) != want {
		t.Errorf("got %d indexes, %v; want %d", len(indexes), err, want)
	}
}

func TestARunningGuardReportsADroppedTTLIndexAndLeavesIt(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		database := testmongo.Database(t, uri)
		claims := database.Collection("idempotency_claims")
		w := watch(t, database)
		w.expectReports(t, 0)

		check(t, claims.Indexes().DropAll(t.Context()))
		w.expectReports(t, 1)
		expectIndexes(t, claims, 1)

		watch(t, database)
		expectIndexes(t, claims, 2)
		w.expectReports(t, 1)

		check(t, claims.Drop(t.Context()))
		w.expectReports(t, 2)
		expectIndexes(t, claims, 1)

		longer := mongo.IndexModel{Keys: bson.M{"expiresAt": 1}, Options: options.Index().SetExpireAfterSeconds(3600)}
		_, err := claims.Indexes().CreateOne(t.Context(), longer)
		check(t, err)
		w.expectReports(t, 3)
	})
}

func TestMongoDBShowsADroppedTTLIndexWithoutTheRightToListIt(t *testing.T) {
	uri := localmongo.URI(t)
	database := testmongo.Database(t, uri)
	failPoint := func(mode string) {
		check(t, database.Client().Database("admin").RunCommand(context.Background(), bson.D{
			{Key: "configureFailPoint", Value: "failCommand"}, {Key: "mode", Value: mode},
			{Key: "data", Value: bson.M{"failCommands": bson.A{"listIndexes"}, "appName": "limited", "errorCode": 13}},
		}).Err())
	}
	failPoint("alwaysOn")
	defer failPoint("off")
	client, err := mongo.Connect(options.Client().ApplyURI(uri).SetAppName("limited"))
	check(t, err)
	t.Cleanup(func() { check(t, client.Disconnect(context.Background())) })

	w := watch(t, client.Database(database.Name()))
	w.expectReports(t, 0)
	check(t, database.Collection("idempotency_claims").Indexes().DropAll(t.Context()))
	w.expectReports(t, 1)
}
