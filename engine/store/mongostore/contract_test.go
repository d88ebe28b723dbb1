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
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/enginetest/storetest"
	"github.com/fencepost-sim/fencepost/internal/testutil/realmongo"
)

func TestMain(m *testing.M) { realmongo.TestMain(m) }

func TestDriverOverTheModelKeepsTheContract(t *testing.T) {
	storetest.Run(t, func(t *testing.T) store.Store {
		server := newServer(t)
		return mongostore.New(connect(t, options.Client().SetDialer(server.Dialer())).Database("contract"))
	})
}

func TestMongoDBKeepsTheContract(t *testing.T) {
	uri, name := realmongo.URI(t), "fencepost_contract_"+bson.NewObjectID().Hex()
	client := connect(t, options.Client().ApplyURI(uri))
	t.Cleanup(func() {
		if err := client.Database(name).Drop(context.WithoutCancel(t.Context())); err != nil {
			t.Errorf("drop the test's database: %v", err)
		}
	})
	storetest.Run(t, func(*testing.T) store.Store { return mongostore.New(client.Database(name)) })
}

// newServer serves the model over the wire protocol. A protocol error fails the test.
func newServer(t testing.TB) *wire.Server { return serverWith(t, mongosim.Options{Seed: 1}) }

func serverWith(t testing.TB, model mongosim.Options) *wire.Server {
	server := wire.NewServer(wire.Options{
		Model:  mongosim.New(model),
		Report: func(err error) { t.Error(err) },
	})
	t.Cleanup(server.Close)
	return server
}

// connect makes a client that is disconnected before the server closes.
func connect(t testing.TB, opts *options.ClientOptions) *mongo.Client {
	t.Helper()
	if opts.GetURI() == "" {
		opts.SetHosts([]string{"model.test:27017"})
	}
	client, err := mongo.Connect(opts.SetServerSelectionTimeout(5 * time.Second))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := client.Disconnect(context.WithoutCancel(t.Context())); err != nil {
			t.Errorf("disconnect: %v", err)
		}
	})
	return client
}
