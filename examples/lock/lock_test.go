//go:build fencepost_integration

package lock

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func TestMain(m *testing.M) {
	simtest.Setup()
	goleak.VerifyTestMain(m)
}

type (
	lockFunc   func(ctx context.Context, locks *mongo.Collection, owner string) (bool, error)
	unlockFunc func(ctx context.Context, locks *mongo.Collection, owner string) error
)

// workers builds a world: three processes work under the lock.
func workers(lock lockFunc, unlock unlockFunc) func(w *simtest.World) {
	return func(w *simtest.World) {
		holders := w.AtMostOne("one process holds the lock")
		for _, name := range []string{"a", "b", "c"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				locks := simmongo.Database(p).Collection("locks")
				for {
					locked, err := lock(ctx, locks, name)
					if err != nil {
						return err
					}
					if locked {
						break
					}
					time.Sleep(time.Second)
				}
				holders.Enter(p)
				time.Sleep(10 * time.Second) // work
				holders.Leave(p)
				return unlock(ctx, locks, name)
			})
		}
	}
}

func TestLockInTimeIsExclusiveDespiteFaults(t *testing.T) {
	simtest.Check(t, simtest.Options{}, workers(LockInTime, UnlockOwn))
}

func TestLateReplyGivesLockTwoHolders(t *testing.T) {
	unlock := func(ctx context.Context, locks *mongo.Collection, _ string) error { return Unlock(ctx, locks) }
	// A skewed clock breaks this lock too.
	options := simtest.Options{Exclude: []simtest.Exclusion{{Kinds: []faults.Kind{faults.SetClock}}}}
	report, err := simtest.Explore(options, workers(Lock, unlock))
	if err != nil || len(report.Failures) == 0 {
		t.Fatalf("%+v, %v", report, err)
	}
	if shrunk := report.Failures[0].Shrink(); len(shrunk.Outcome.Plan.Faults) != 1 {
		t.Error(simtest.Describe(shrunk))
	}
}

func TestGuideQuotesLock(t *testing.T) {
	page, err := os.ReadFile("../../docs/guide/invariants.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("lock.go")
	if err != nil {
		t.Fatal(err)
	}
	from, to := strings.Index(string(source), "// Lock takes"), strings.Index(string(source), "// Unlock releases")
	if !strings.Contains(string(page), string(source[from:to])) {
		t.Error("Lock in the guide differs from lock.go")
	}
}
