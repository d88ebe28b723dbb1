//go:build fencepost_integration

package runtime

// A mirror is down for longer than the oplog window, and retries its stale resume token forever.
// The fixed twin discards the token and copies everything again.

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func oplogMirror(ctx context.Context, db *mongo.Database, apply func(string)) error {
	state, items, key := db.Collection("state"), db.Collection("items"), bson.M{"_id": "mirror"}
	var saved struct{ Token bson.Raw }
	if err := state.FindOne(ctx, key).Decode(&saved); err != nil && !errors.Is(err, mongo.ErrNoDocuments) {
		return err
	}
	opts := options.ChangeStream()
	if saved.Token != nil {
		opts.SetResumeAfter(saved.Token)
	}
	stream, err := items.Watch(ctx, mongo.Pipeline{}, opts)
	if err != nil {
		return err
	}
	defer stream.Close(context.Background())
	if saved.Token == nil {
		var ids []string
		res := items.Distinct(ctx, "_id", bson.M{})
		if err := res.Err(); err != nil {
			return err
		}
		if err := res.Decode(&ids); err != nil {
			return err
		}
		for _, id := range ids {
			apply(id)
		}
	}
	for stream.Next(ctx) {
		apply(stream.Current.Lookup("documentKey", "_id").StringValue())
		_, err := state.ReplaceOne(ctx, key, bson.M{"token": stream.ResumeToken()}, options.Replace().SetUpsert(true))
		if err != nil {
			return err
		}
	}
	return stream.Err()
}

func oplogWorld(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		ids := []string{"x", "y", "z"}
		mirrored, seen := w.AtLeastOnce("each item is mirrored", ids...), map[string]bool{}
		w.Until(func() bool { return len(seen) == len(ids) })
		w.Go("mirror", func(ctx context.Context, p *simtest.Process) error {
			err := oplogMirror(ctx, simmongo.Database(p), func(id string) { mirrored.Did(p, id); seen[id] = true })
			var server mongo.ServerError
			if fixed && errors.As(err, &server) &&
				(server.HasErrorCode(286) || server.HasErrorCode(280) || server.HasErrorCode(136)) {
				_, deleteErr := simmongo.Database(p).Collection("state").DeleteOne(ctx, bson.M{"_id": "mirror"})
				return errors.Join(err, deleteErr)
			}
			return err
		})
		w.Go("app", func(ctx context.Context, p *simtest.Process) error {
			for _, id := range ids {
				time.Sleep(time.Second)
				_, err := simmongo.Database(p).Collection("items").InsertOne(ctx, bson.M{"_id": id})
				if err != nil && !mongo.IsDuplicateKeyError(err) {
					return err
				}
			}
			return nil
		})
	}
}

func TestOplogLoss(t *testing.T) {
	t.Run("faulty", func(t *testing.T) {
		contains(t, twins.Fails(t, "each item is mirrored", oplogWorld(false)), `Kinds: []faults.Kind{"lose-history"}`)
	})
	t.Run("fixed", func(t *testing.T) {
		long.Only(t)
		twins.Passes(t, oplogWorld(true))
	})
}
