//go:build fencepost_integration

package runtime

import (
	"context"
	"flag"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// offsetWorld has a consumer that makes many calls before its first record, as the client of a
// broker does. The faulty twin commits its offset before it handles the record. It ignores errors
// of the commit, so only the end of its process loses the record.
func offsetWorld(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		handled := w.AtLeastOnce("every record is handled", "record")
		w.Go("consumer", func(ctx context.Context, p *simtest.Process) error {
			offsets := simmongo.Database(p).Collection("offsets")
			for range 8 { // heartbeats
				if _, err := offsets.EstimatedDocumentCount(ctx); err != nil {
					return err
				}
			}
			if committed, err := offsets.CountDocuments(ctx, bson.M{}); err != nil || committed > 0 {
				return err
			}
			if fixed {
				handled.Did(p, "record")
			}
			_, _ = offsets.InsertOne(ctx, bson.M{"_id": 1}) // the record is only handled again
			handled.Did(p, "record")
			return nil
		})
	}
}

func TestAnOffsetIsCommittedBeforeTheWork(t *testing.T) {
	twins.Check(t, "every record", offsetWorld(false), offsetWorld(true))
}

func TestACrashIsTriedAtEveryCallFirst(t *testing.T) {
	twins.NeedRuntime(t)
	const faultFreeRuns = 3
	report, err := simtest.Explore(simtest.Options{Budget: time.Hour}, offsetWorld(false))
	if err != nil || report.FirstFailure == 0 || report.FirstFailure > faultFreeRuns+report.Windows {
		t.Errorf("%v, %+v", err, report)
	}
}

var seeds = flag.Uint64("seeds", 1, "search the twins that need bad timing with so many seeds")

func TestBadTimingIsFoundAtEverySeed(t *testing.T) {
	twins.NeedRuntime(t)
	for name, build := range map[string]func(bool) func(*simtest.World){
		"worker": lazyWorkerWorld, "import": importWorld, "drain": drainWorld, "session": sessionWorld, "offset": offsetWorld,
	} {
		for seed := uint64(2); seed < 2+*seeds; seed++ { // the twins have seed 1
			if report, err := simtest.Explore(simtest.Options{Seed: seed, Budget: time.Hour}, build(false)); err != nil {
				t.Error(err)
			} else if len(report.Failures) == 0 {
				t.Errorf("%s, seed %d: not found in %d runs", name, seed, report.Runs)
			}
		}
	}
}
