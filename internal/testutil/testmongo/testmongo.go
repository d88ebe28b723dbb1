// Package testmongo runs a test on the MongoDB model and on a real server.
package testmongo

import (
	"context"
	"crypto/rand"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/mongotest"
)

// Both runs the test twice. "real" is skipped unless the environment asks for a server.
func Both(t *testing.T, test func(t *testing.T, uri string)) {
	t.Run("model", func(t *testing.T) { test(t, mongotest.Start(t)) })
	t.Run("real", func(t *testing.T) { test(t, localmongo.URI(t)) })
}

// Database returns an empty database, which is dropped when the test ends. Its client has a
// timeout, as the engine's README recommends, and one that a slow disk does not reach.
func Database(t *testing.T, uri string) *mongo.Database {
	t.Helper()
	client, err := mongo.Connect(options.Client().SetTimeout(time.Minute).ApplyURI(uri))
	if err != nil {
		t.Fatal(err)
	}
	database := client.Database("test_" + rand.Text())
	t.Cleanup(func() {
		_ = database.Drop(context.Background())
		_ = client.Disconnect(context.Background())
	})
	return database
}
