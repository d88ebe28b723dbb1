package mongostore_test

import (
	"context"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

// The model builds an index at once, so this needs a real server. The strict Stable API refuses to
// mark unfinished indexes in its list.
func TestMongoDBListsAUniqueIndexOnlyOnceItIsBuilt(t *testing.T) {
	uri, ctx := localmongo.URI(t), t.Context()
	database := testmongo.Database(t, uri)
	strict := connect(t, options.Client().ApplyURI(uri).SetServerAPIOptions(options.ServerAPI(options.ServerAPIVersion1).SetStrict(true)))
	expectListed := func(want int) {
		t.Helper()
		for name, client := range map[string]*mongo.Client{"default": database.Client(), "strict": strict} {
			listed, err := mongostore.New(client.Database(database.Name())).Run(ctx, store.Command{Kind: store.ListIndexes, Collection: "c"})
			if err != nil || len(listed.Documents) != want {
				t.Errorf("%s API: got %v, %v; want %d indexes", name, listed.Documents, err, want)
			}
		}
	}
	suspendBuilds := func(mode string) error {
		command := bson.D{{Key: "configureFailPoint", Value: "hangAfterStartingIndexBuild"}, {Key: "mode", Value: mode}}
		return database.Client().Database("admin").RunCommand(context.Background(), command).Err()
	}
	collection := database.Collection("c")
	if _, err := collection.InsertOne(ctx, bson.M{"x": 1}); err != nil { // an empty one needs no build
		t.Fatal(err)
	}
	if err := suspendBuilds("alwaysOn"); err != nil {
		t.Fatal(err)
	}
	defer suspendBuilds("off")
	built := make(chan error, 1)
	go func() {
		_, err := collection.Indexes().CreateOne(ctx, mongo.IndexModel{Keys: bson.M{"x": 1}, Options: options.Index().SetUnique(true)})
		built <- err
	}()
	for started := false; !started; time.Sleep(10 * time.Millisecond) {
		all, err := collection.Indexes().ListSpecifications(ctx)
		if err != nil {
			t.Fatal(err)
		}
		started = len(all) == 2
	}
	expectListed(1)
	if err := suspendBuilds("off"); err != nil {
		t.Fatal(err)
	}
	if err := <-built; err != nil {
		t.Fatal(err)
	}
	expectListed(2)
}
