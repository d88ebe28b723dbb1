//go:build fencepost_integration

package runtime

// A leader computes its lease's expiry from its own clock, and other candidates compare it with
// theirs. One whose clock is ahead takes over a valid lease. The fixed twin uses the server's
// clock.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

const skewLease = 20 * time.Second

type skewCampaign func(context.Context, *mongo.Collection, string) (*mongo.UpdateResult, error)

func skewByOwnClock(ctx context.Context, leases *mongo.Collection, owner string) (*mongo.UpdateResult, error) {
	now := time.Now()
	return leases.UpdateOne(ctx, bson.M{"_id": "leader", "until": bson.M{"$lt": now}},
		bson.M{"$set": bson.M{"owner": owner, "until": now.Add(skewLease)}})
}

func skewByServerClock(ctx context.Context, leases *mongo.Collection, owner string) (*mongo.UpdateResult, error) {
	return leases.UpdateOne(ctx, bson.M{"_id": "leader", "$expr": bson.M{"$lt": bson.A{"$until", "$$NOW"}}},
		bson.A{bson.M{"$set": bson.M{"owner": owner, "until": bson.M{"$add": bson.A{"$$NOW", skewLease.Milliseconds()}}}}})
}

func skewWorld(campaign skewCampaign) func(*simtest.World) {
	return func(w *simtest.World) {
		leaders := w.AtMostOne("one node leads")
		simmongo.Insert(w, "leases", bson.M{"_id": "leader", "until": time.Unix(0, 0)})
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				for ctx.Err() == nil {
					start := time.Now()
					res, err := campaign(ctx, simmongo.Database(p).Collection("leases"), fmt.Sprint(name, p.Life()))
					if err != nil {
						return err
					}
					if left := skewLease - 2*time.Second - time.Since(start); res.MatchedCount == 1 && left > 0 {
						leaders.Enter(p)
						time.Sleep(left)
						leaders.Leave(p)
						return nil
					}
					time.Sleep(2*time.Second + rand.N(time.Second))
				}
				return nil
			})
		}
	}
}

func TestClockSkew(t *testing.T) {
	twins.Check(t, "one node leads", skewWorld(skewByOwnClock), skewWorld(skewByServerClock))
}
