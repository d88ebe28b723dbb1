//go:build fencepost_integration

package runtime

// Publicly reported bugs in change data capture, reimplemented from their descriptions.

import (
	"cmp"
	"context"
	"errors"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// replica is what a copier keeps across crashes.
type replica struct {
	copied     func(id string)
	checkpoint *bson.Timestamp
}

func (r *replica) snapshot(ctx context.Context, items *mongo.Collection) error {
	var ids []string
	result := items.Distinct(ctx, "_id", bson.M{})
	err := cmp.Or(result.Err(), result.Decode(&ids))
	for _, id := range ids {
		r.copied(id)
	}
	return err
}

func copyWorld(copier func(context.Context, *mongo.Collection, *replica) error) func(*simtest.World) {
	return func(w *simtest.World) {
		ids, seen, target := []string{"x", "y"}, map[string]bool{}, &replica{}
		copies := w.AtLeastOnce("each item is copied", ids...)
		w.Until(func() bool { return len(seen) == len(ids) })
		w.Go("copier", func(ctx context.Context, p *simtest.Process) error {
			target.copied = func(id string) { copies.Did(p, id); seen[id] = true }
			return copier(ctx, simmongo.Database(p).Collection("items"), target)
		})
		w.Go("app", func(ctx context.Context, p *simtest.Process) error {
			for _, id := range ids {
				time.Sleep(3 * time.Second)
				_, err := simmongo.Database(p).Collection("items").InsertOne(ctx, bson.M{"_id": id})
				if err != nil && !mongo.IsDuplicateKeyError(err) {
					return err
				}
			}
			return nil
		})
	}
}

// github.com/PeerDB-io/peerdb/pull/3068
func TestChangesDuringTheSnapshotAreLost(t *testing.T) {
	world := func(fixed bool) func(*simtest.World) {
		return copyWorld(func(ctx context.Context, items *mongo.Collection, r *replica) (err error) {
			var stream *mongo.ChangeStream
			watch := func() (err error) { stream, err = items.Watch(ctx, mongo.Pipeline{}); return err }
			if fixed {
				err = errors.Join(watch(), r.snapshot(ctx, items))
			} else {
				err = errors.Join(r.snapshot(ctx, items), watch())
			}
			if err != nil {
				return err
			}
			for stream.Next(ctx) {
				r.copied(stream.Current.Lookup("documentKey", "_id").StringValue())
			}
			return stream.Err()
		})
	}
	twins.Check(t, "each item is copied", world(false), world(true))
}

// github.com/percona/percona-clustersync-mongodb/pull/257
func TestAnIdleTickOvertakesPendingEvents(t *testing.T) {
	world := func(fixed bool) func(*simtest.World) {
		return copyWorld(func(ctx context.Context, items *mongo.Collection, r *replica) error {
			err := copyWithTicks(ctx, items, r, fixed)
			if lost, is := errors.AsType[mongo.ServerError](err); is && lost.HasErrorCode(286) {
				r.checkpoint = nil
			}
			return err
		})
	}
	twins.Check(t, "each item is copied", world(false), world(true))
}

// copyWithTicks moves the checkpoint to the server's time when the stream is idle. The fixed twin
// drains the stream once more before it trusts a tick.
func copyWithTicks(ctx context.Context, items *mongo.Collection, r *replica, fixed bool) error {
	stream, err := items.Watch(ctx, mongo.Pipeline{}, options.ChangeStream().SetStartAtOperationTime(r.checkpoint))
	if err == nil && r.checkpoint == nil {
		err = r.snapshot(ctx, items)
	}
	for previous := r.checkpoint; err == nil; time.Sleep(2 * time.Second) {
		for stream.TryNext(ctx) {
			r.copied(stream.Current.Lookup("documentKey", "_id").StringValue())
		}
		var tick struct {
			Time bson.Timestamp `bson:"operationTime"`
		}
		if err = cmp.Or(stream.Err(), items.Database().RunCommand(ctx, bson.M{"ping": 1}).Decode(&tick)); err != nil {
			break
		}
		if r.checkpoint = &tick.Time; fixed {
			r.checkpoint, previous = previous, &tick.Time
		}
	}
	return err
}
