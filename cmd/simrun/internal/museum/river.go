package museum

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// A rescuer reads the jobs that have been running for too long, decides what to do with each, and
// updates them by ID. A job that completed in between is requeued. Fixed: the update rechecks that
// the job is still running, with the same start time.
var river = Exhibit{
	Name:    "river-1302",
	Source:  "https://github.com/riverqueue/river/issues/1302",
	Story:   "a rescuer with an old list puts a job back that was completed meanwhile",
	Promise: "a completed job stays completed",
	Strikes: "the rescuer's write hangs for 10 s",
	Faults: []faults.Fault{{
		Kind: faults.Stall, Process: "rescuer", Point: "driver.update", Position: faults.Before, Occurrence: 1,
		Span: 10 * time.Second,
	}},
	build: func(w *simtest.World, fixed bool) {
		staysDone(w, "a completed job stays completed")
		add(w, "available", "job-1", "job-2")
		w.Go("worker-1", riverWorker)
		w.Go("rescuer", func(ctx context.Context, p *simtest.Process) error {
			// The odd interval avoids the instant at which a job ends: that race needs no fault.
			return every(ctx, 5007*time.Millisecond, func() error {
				stuck, err := find(ctx, p, bson.D{elem("state", "running"), elem("since", before(15*time.Second))})
				for _, job := range stuck {
					filter := bson.D{elem("_id", job.ID)}
					if fixed {
						filter = append(filter, elem("state", "running"), elem("since", job.Since))
					}
					if _, err := set(ctx, p, filter, elem("state", "available")); err != nil {
						return err
					}
				}
				return err
			})
		})
	},
}

func riverWorker(ctx context.Context, p *simtest.Process) error {
	return every(ctx, time.Second, func() error {
		job, err := take(ctx, p, bson.D{elem("state", "available")}, to(elem("state", "running"), elem("since", time.Now())))
		if job == nil || err != nil {
			return err
		}
		time.Sleep(18 * time.Second) // work
		_, err = set(ctx, p, bson.D{elem("_id", job.ID), elem("state", "running")}, elem("state", completed))
		return err
	})
}
