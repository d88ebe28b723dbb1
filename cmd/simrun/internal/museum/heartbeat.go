package museum

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// Helpers for twins whose processes write heartbeats to the collection "peers".

// deadAfter is how old the last heartbeat of a process may be.
const deadAfter = 20 * time.Second

// heartbeat records that the process is alive.
func heartbeat(ctx context.Context, p *simtest.Process) error {
	_, err := simmongo.Database(p).Collection("peers").UpdateOne(ctx, bson.D{elem("_id", p.Name())}, to(elem("seen", time.Now())),
		options.UpdateOne().SetUpsert(true))
	return err
}

// deadPeers returns the processes whose last heartbeat is older than deadAfter.
func deadPeers(ctx context.Context, p *simtest.Process) (names []string, err error) {
	found := simmongo.Database(p).Collection("peers").Distinct(ctx, "_id", bson.D{elem("seen", before(deadAfter))})
	return names, found.Decode(&names)
}
