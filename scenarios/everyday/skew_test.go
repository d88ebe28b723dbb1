package everyday

// A leader writes the end of its lease by its own clock, and rivals judge it by theirs. A rival
// whose clock is ahead takes a healthy lease. The fixed twin lets the server's clock decide.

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
)

const skewLease = 20 * time.Second

type skewCampaign func(context.Context, *mongo.Collection, string) (*mongo.UpdateResult, error)

func skewByOwnClock(ctx context.Context, leases *mongo.Collection, me string) (*mongo.UpdateResult, error) {
	now := time.Now()
	return leases.UpdateOne(ctx, bson.M{"_id": "leader", "until": bson.M{"$lt": now}},
		bson.M{"$set": bson.M{"owner": me, "until": now.Add(skewLease)}})
}

func skewByServerClock(ctx context.Context, leases *mongo.Collection, me string) (*mongo.UpdateResult, error) {
	return leases.UpdateOne(ctx, bson.M{"_id": "leader", "$expr": bson.M{"$lt": bson.A{"$until", "$$NOW"}}},
		bson.A{bson.M{"$set": bson.M{"owner": me, "until": bson.M{"$add": bson.A{"$$NOW", skewLease.Milliseconds()}}}}})
}

func skewWorld(campaign skewCampaign) func(*simtest.World) {
	return func(w *simtest.World) {
		leaders := w.AtMostOne("one node leads")
		w.Insert("leases", bson.M{"_id": "leader", "until": time.Unix(0, 0)})
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				for ctx.Err() == nil {
					asked := time.Now()
					res, err := campaign(ctx, p.Database().Collection("leases"), fmt.Sprint(name, p.Life()))
					if err != nil {
						return err
					}
					if left := skewLease - 2*time.Second - time.Since(asked); res.MatchedCount == 1 && left > 0 {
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
