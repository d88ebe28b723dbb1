// Package mongov1 gives simulated processes a client of version 1 of the MongoDB driver, which many
// libraries still use. It is a separate package so that simtest does not depend on that driver.
//
//	w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
//		return yours.Work(ctx, mongov1.Connect(p).Database("shop"))
//	})
package mongov1

import (
	"context"

	"go.mongodb.org/mongo-driver/mongo"
	"go.mongodb.org/mongo-driver/mongo/options"
	"go.mongodb.org/mongo-driver/x/mongo/driver/topology"

	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// Clients that the code under test creates itself also dial the simulated world; see simtest.Main.
func init() { topology.DefaultDialer = mongodriver.Dialer{Next: topology.DefaultDialer} }

// Connect returns a new client for the process. It panics if the options are invalid.
func Connect(p *simtest.Process, opts ...*options.ClientOptions) *mongo.Client {
	own := options.Client().ApplyURI(simmongo.URI(p)).SetDialer(simmongo.Dialer())
	client, err := mongo.Connect(context.Background(), append(opts, own)...)
	if err != nil {
		panic(err)
	}
	return client
}
