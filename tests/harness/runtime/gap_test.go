//go:build fencepost_integration

package runtime

// Writers allocate a position and then store their event. A projection that has advanced to a
// higher position never sees a lower one that is stored later. The fixed twin does both in a
// transaction.

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

type gapEvent struct {
	ID  string `bson:"_id"`
	Pos int
}

func gapAppend(ctx context.Context, db *mongo.Database, id string) (any, error) {
	var head gapEvent
	err := db.Collection("head").FindOneAndUpdate(ctx, bson.M{"_id": "all"}, bson.M{"$inc": bson.M{"pos": 1}}).Decode(&head)
	if err != nil {
		return nil, err
	}
	return db.Collection("events").InsertOne(ctx, gapEvent{id, head.Pos})
}

func gapWorld(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		projected, seen := w.AtLeastOnce("each event is projected", "a", "b"), map[string]bool{}
		simmongo.Insert(w, "head", gapEvent{"all", 1})
		w.Until(func() bool { return len(seen) == 2 })
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				time.Sleep(rand.N(500 * time.Millisecond))
				session, err := simmongo.Client(p).StartSession()
				if err != nil {
					return err
				}
				defer session.EndSession(ctx)
				add := func(ctx context.Context) (any, error) { return gapAppend(ctx, simmongo.Database(p), name) }
				if fixed {
					_, err = session.WithTransaction(ctx, add)
				} else {
					_, err = add(ctx)
				}
				if mongo.IsDuplicateKeyError(err) && fixed { // a failover may still roll that event back
					events := simmongo.Database(p).Collection("events", options.Collection().SetReadConcern(readconcern.Majority()))
					return events.FindOne(ctx, bson.M{"_id": name}).Err()
				} else if mongo.IsDuplicateKeyError(err) {
					return nil
				}
				return err
			})
		}
		w.Go("projection", func(ctx context.Context, p *simtest.Process) error {
			events := simmongo.Database(p).Collection("events", options.Collection().SetReadConcern(readconcern.Majority()))
			for at := 0; ctx.Err() == nil; {
				var event gapEvent
				byPosition := options.FindOne().SetSort(bson.M{"pos": 1})
				if events.FindOne(ctx, bson.M{"pos": bson.M{"$gt": at}}, byPosition).Decode(&event) != nil {
					time.Sleep(time.Second + rand.N(time.Second))
					continue
				}
				projected.Did(p, event.ID)
				seen[event.ID], at = true, event.Pos
			}
			return nil
		})
	}
}

func TestPositionGap(t *testing.T) {
	t.Run("faulty", func(t *testing.T) { twins.Fails(t, "each event is projected", gapWorld(false)) })
	t.Run("fixed", func(t *testing.T) {
		long.Only(t)
		twins.Passes(t, gapWorld(true))
	})
}
