//go:build fencepost_integration

package runtime

// Programs that rely on what MongoDB usually does, but does not guarantee.

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

type item struct{ N int }

func withItems(main mainFunc) func(*simtest.World) {
	return func(w *simtest.World) {
		simmongo.Insert(w, "items", item{}, item{}, item{})
		oneProcess(main)(w)
	}
}

func TestTheSearchTriesShortBatches(t *testing.T) {
	world := withItems(func(ctx context.Context, p *simtest.Process, wrong *simtest.Wrong) error {
		cursor, err := simmongo.Database(p).Collection("items").Find(ctx, bson.M{})
		if err == nil && cursor.RemainingBatchLength() != 3 {
			wrong.Saw(p, "a first batch that is not everything")
		}
		return err
	})
	contains(t, twins.Fails(t, "something wrong", world), "fault short-batches")
}

func TestAWriteOfManyDocumentsIsNotAtomic(t *testing.T) {
	for fault, addCheck := range map[string]func(*simtest.World, string, func() error){
		"partial-write": (*simtest.World).Finally, "torn-write": (*simtest.World).Always,
	} {
		without := simtest.Options{}
		if fault == "torn-write" {
			without.Without = []faults.Kind{faults.PartialWrite}
		}
		report, err := simtest.Explore(without, func(w *simtest.World) {
			withItems(func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
				_, err := simmongo.Database(p).Collection("items").UpdateMany(ctx, bson.M{}, bson.M{"$inc": bson.M{"n": 1}})
				return err
			})(w)
			addCheck(w, "all are equal", func() error {
				if items := simmongo.Documents[item](w, "items"); items[0] != items[1] || items[1] != items[2] {
					return fmt.Errorf("%v", items)
				}
				return nil
			})
		})
		if err != nil || len(report.Failures) == 0 {
			t.Fatal(fault, report, err)
		}
		contains(t, report.Failures[0].Outcome.Plan.String(), fault)
	}
}

// A run that is not done is extended to three leases. One that only repeats a known panic is done.
func TestALoopOfAcceptedPanicsDoesNotExtendTheRun(t *testing.T) {
	var longest atomic.Int64
	_, err := simtest.Explore(simtest.Options{
		Plan: "crash process=a point=time.1s span=1s", Lease: 10 * time.Minute,
		Accept: []simtest.Finding{{Invariant: "no process panics", Message: "damaged", Reason: "known"}},
	}, func(w *simtest.World) {
		w.Finally("nothing", func() error { longest.Store(max(longest.Load(), int64(w.Now()))); return nil })
		w.Client("client", func(context.Context, *simtest.Process) error { time.Sleep(time.Minute); return nil })
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			if _ = write(ctx, p); p.Life() > 1 {
				panic("damaged")
			}
			<-ctx.Done()
			return nil
		})
	})
	if took := time.Duration(longest.Load()); err != nil || took < 2*time.Minute || took > 6*time.Minute {
		t.Errorf("the run took %v, %v", took, err)
	}
}

func TestACheckpointByClusterTimeLosesEvents(t *testing.T) {
	description := twins.Fails(t, "each event", func(w *simtest.World) {
		seen, next := w.AtLeastOnce("each event is seen", "x", "y"), &bson.Timestamp{T: 1}
		w.Until(func() bool { return w.Now() > 20*time.Second+w.LastFault() })
		w.Go("consumer", func(ctx context.Context, p *simtest.Process) error {
			from := options.ChangeStream().SetStartAtOperationTime(next)
			stream, err := simmongo.Database(p).Collection("items").Watch(ctx, mongo.Pipeline{}, from)
			for ; err == nil && stream.Next(ctx); err = write(ctx, p) {
				seen.Did(p, stream.Current.Lookup("documentKey", "_id").StringValue())
				seconds, increment := stream.Current.Lookup("clusterTime").Timestamp()
				next = &bson.Timestamp{T: seconds, I: increment + 1}
			}
			return fmt.Errorf("the stream ended: %v", err)
		})
		w.Go("app", func(ctx context.Context, p *simtest.Process) error {
			_, err := simmongo.Database(p).Collection("items").InsertMany(ctx, []bson.M{{"_id": "x"}, {"_id": "y"}})
			if mongo.IsDuplicateKeyError(err) {
				return nil
			}
			return err
		})
	}, faults.LoseHistory, faults.Latency) // under latency, LastFault in Until follows the polls
	contains(t, description, "y: 0 times", "consumer    restarts")
}
