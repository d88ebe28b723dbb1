//go:build fencepost_integration

package runtime

// On shutdown a worker finishes its job, but deletes it with the context that has just been
// cancelled, so each deployment repeats a job. The fixed twin deletes with a detached context. The
// tests with "Signal" take the context from signal.NotifyContext, as a main function does.

import (
	"context"
	"errors"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func shutdownWorld(fixed, signals bool) func(*simtest.World) {
	return func(w *simtest.World) {
		done := w.AtLeastOnce("each job is done", "j1", "j2")
		dropped := w.Never("stopping in order leaves a finished job in the queue")
		simmongo.Insert(w, "jobs", bson.M{"_id": "j1", "due": time.Unix(0, 0)}, bson.M{"_id": "j2", "due": time.Unix(0, 0)})
		w.Until(func() bool { return len(simmongo.Documents[bson.M](w, "jobs")) == 0 })
		w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
			if signals {
				var stop context.CancelFunc
				ctx, stop = signal.NotifyContext(context.Background(), syscall.SIGTERM)
				defer stop()
			}
			jobs, tick := simmongo.Database(p).Collection("jobs"), time.NewTicker(time.Second)
			defer tick.Stop()
			for {
				select {
				case <-ctx.Done():
					return nil
				case <-tick.C:
				}
				var job struct {
					ID string `bson:"_id"`
				}
				if jobs.FindOneAndUpdate(ctx, bson.M{"due": bson.M{"$lt": time.Now()}},
					bson.M{"$set": bson.M{"due": time.Now().Add(30 * time.Second)}}).Decode(&job) != nil {
					continue
				}
				time.Sleep(3 * time.Second)
				done.Did(p, job.ID)
				if err := shutdownFinish(ctx, jobs, job.ID, fixed); errors.Is(err, context.Canceled) {
					dropped.Saw(p, job.ID)
				}
			}
		})
	}
}

func shutdownFinish(ctx context.Context, jobs *mongo.Collection, id string, fixed bool) error {
	if fixed {
		ctx = context.WithoutCancel(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := jobs.DeleteOne(ctx, bson.M{"_id": id})
	return err
}

func TestShutdown(t *testing.T) {
	twins.Check(t, "stopping in order", shutdownWorld(false, false), shutdownWorld(true, false))
}

func TestShutdownBySignal(t *testing.T) {
	twins.Check(t, "stopping in order", shutdownWorld(false, true), shutdownWorld(true, true))
}
