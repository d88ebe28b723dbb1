package sim_test

import (
	"context"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/sim"
)

// digestAfterCrash crashes a worker after an optional write and a sleep, and returns the digest
// that EndIf reports.
func digestAfterCrash(t *testing.T, wait time.Duration, memory uint64, writes bool) (future uint64) {
	t.Helper()
	crash := faults.Fault{
		Kind: faults.Crash, Process: "worker", Point: "startup.hello", Position: faults.Before, Occurrence: 1,
		Span: time.Minute,
	}
	world, err := sim.New(sim.Config{Seed: 1, Plan: faults.Plan{Faults: []faults.Fault{crash}}, Limit: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	world.Outlives(func() uint64 { return memory })
	world.Add("worker", func(ctx context.Context, p *sim.Process) error {
		if writes {
			insert := store.Command{Kind: store.Insert, Collection: "notes", Documents: []bson.D{{{Key: "_id", Value: 1}}}}
			if _, err := p.Store().Run(ctx, insert); err != nil {
				return err
			}
		}
		if err := p.Sleep(ctx, wait); err != nil {
			return err
		}
		_, err := p.Open(ctx, engine.Options{ConsumerGroup: "g"})
		return err
	})
	world.EndIf(func(sum uint64) bool { future = sum; return true })
	if world.Run(); !world.EndedEarly() {
		t.Fatal("the run went on to its end")
	}
	return future
}

func TestStateDigestCoversDatabaseClockAndExternalState(t *testing.T) {
	one := digestAfterCrash(t, time.Second, 1, false)
	if again := digestAfterCrash(t, time.Second, 1, false); again != one {
		t.Errorf("the same run has another digest: %x, %x", one, again)
	}
	for name, other := range map[string]uint64{
		"the clock":               digestAfterCrash(t, 2*time.Second, 1, false),
		"what outlives the crash": digestAfterCrash(t, time.Second, 2, false),
		"the database":            digestAfterCrash(t, time.Second, 1, true),
	} {
		if other == one {
			t.Errorf("the digest does not depend on %s", name)
		}
	}
}
