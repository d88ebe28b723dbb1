package museum

import (
	"context"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// A worker whose heartbeats are late is pruned and its claimed job is failed, just as the worker
// finishes it. Neither checks that the claim still exists. Fixed: the side that removes the claim
// decides the outcome. (In the original, each side is a transaction on several tables; here it is
// one write.)
var solidQueue = Exhibit{
	Name:    "solid-queue-589",
	Source:  "https://github.com/rails/solid_queue/issues/589",
	Story:   "a job is finished by its worker and failed by whoever prunes the worker",
	Promise: "a job is finished or failed, and not both",
	Strikes: "a worker freezes for 40 s before it writes that its job is finished",
	// The first update is a heartbeat.
	Faults: []faults.Fault{{
		Kind: faults.Freeze, Process: "worker-1", Point: "driver.update", Position: faults.Before, Occurrence: 2,
		Span: 40 * time.Second,
	}},
	build: func(w *simtest.World, fixed bool) {
		w.Always("a job is finished or failed, and not both", func() error {
			for _, job := range simmongo.Documents[struct {
				ID       string `bson:"_id"`
				Finished bool
				Failure  string
			}](w, "jobs") {
				if job.Finished && job.Failure != "" {
					return fmt.Errorf("%s is finished, and failed with %q", job.ID, job.Failure)
				}
			}
			return nil
		})
		everyJobEnds(w, "every job ends")
		add(w, "ready", "job-1", "job-2")
		w.Go("worker-1", func(ctx context.Context, p *simtest.Process) error { return solidWorker(ctx, p, fixed) })
		w.Go("supervisor", func(ctx context.Context, p *simtest.Process) error {
			return every(ctx, 5*time.Second, func() error { return prune(ctx, p) })
		})
	},
}

func solidWorker(ctx context.Context, p *simtest.Process, fixed bool) error {
	if err := heartbeat(ctx, p); err != nil {
		return err
	}
	var tasks errgroup.Group
	tasks.Go(func() error {
		return every(ctx, 5*time.Second, func() error { return heartbeat(ctx, p) })
	})
	tasks.Go(func() error {
		return every(ctx, time.Second, func() error {
			job, err := take(ctx, p, bson.D{elem("state", "ready")}, to(elem("state", "claimed"), elem("owner", p.Name())))
			if job == nil || err != nil {
				return err
			}
			time.Sleep(3 * time.Second) // work
			filter := bson.D{elem("_id", job.ID)}
			if fixed {
				filter = append(filter, elem("state", "claimed"), elem("owner", p.Name()))
			}
			_, err = set(ctx, p, filter, elem("state", completed), elem("finished", true))
			return err
		})
	})
	return tasks.Wait()
}

// prune fails the jobs of dead peers.
func prune(ctx context.Context, p *simtest.Process) error {
	dead, err := deadPeers(ctx, p)
	for _, peer := range dead {
		if err := setAll(ctx, p, bson.D{elem("state", "claimed"), elem("owner", peer)}, elem("state", failed),
			elem("failure", "process pruned")); err != nil {
			return err
		}
	}
	return err
}
