package museum

import (
	"context"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// Two attempts of one job run at once, since the first was presumed dead. The second is the last
// one allowed; it fails, and the job is discarded. Then the first fails, sees from its own number
// that attempts remain, and makes the job available again. Fixed: an attempt updates the job only
// if it is still the current one.
var obanReopened = Exhibit{
	Name:    "oban-532",
	Source:  "https://github.com/oban-bg/oban/issues/532",
	Story:   "an attempt that ends late opens a job again that a later attempt has closed",
	Promise: "a terminal state is final",
	Strikes: "a worker freezes for a minute before it writes how its attempt ended",
	Faults: []faults.Fault{{
		Kind: faults.Freeze, Process: faults.AnyProcess, Point: "driver.update", Position: faults.Before, Occurrence: 1,
		Span: time.Minute,
	}},
	build: func(w *simtest.World, fixed bool) {
		staysDone(w, "a terminal state is final")
		add(w, "available", "job-1")
		for _, name := range []string{"worker-1", "worker-2"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error { return obanWorker(ctx, p, fixed, 2) })
		}
		w.Go("lifeline", func(ctx context.Context, p *simtest.Process) error { return lifeline(ctx, p, true, 2) })
	},
}

// A job that kills its node never records an outcome, and the rescuer ignores the attempt limit, so
// the job kills one node after another. Fixed: the rescuer discards a job that has no attempts
// left.
var obanPoison = Exhibit{
	Name:    "oban-137",
	Source:  "https://github.com/oban-bg/oban/issues/137",
	Story:   "a job that kills its worker is tried again beyond its limit",
	Promise: "a job starts at most three times",
	Strikes: "the worker dies in the last attempt that the job has",
	Faults: []faults.Fault{{
		Kind: faults.Crash, Process: "worker-1", Point: "driver.findAndModify", Position: faults.After, Occurrence: 3,
		Span: 5 * time.Second,
	}},
	build: func(w *simtest.World, fixed bool) {
		w.Always("a job starts at most three times", func() error {
			for _, job := range simmongo.Documents[job](w, "jobs") {
				if job.Attempt > 3 {
					return fmt.Errorf("%s is started %d times", job.ID, job.Attempt)
				}
			}
			return nil
		})
		add(w, "available", "job-1")
		w.Go("worker-1", func(ctx context.Context, p *simtest.Process) error { return obanWorker(ctx, p, true, 3) })
		w.Go("lifeline", func(ctx context.Context, p *simtest.Process) error { return lifeline(ctx, p, fixed, 3) })
	},
}

func obanWorker(ctx context.Context, p *simtest.Process, fixed bool, limit int) error {
	return every(ctx, time.Second, func() error {
		begin := append(to(elem("state", "executing"), elem("since", time.Now())), elem("$inc", bson.D{elem("attempt", 1)}))
		job, err := take(ctx, p, bson.D{elem("state", "available")}, begin)
		if job == nil || err != nil {
			return err
		}
		time.Sleep(5 * time.Second) // work, which fails each time
		filter := bson.D{elem("_id", job.ID)}
		if fixed {
			filter = append(filter, elem("state", "executing"), elem("attempt", job.Attempt))
		}
		_, err = set(ctx, p, filter, elem("state", afterFailure(job.Attempt, limit)))
		return err
	})
}

func afterFailure(attempt, limit int) string {
	if attempt >= limit {
		return discarded
	}
	return "available"
}

// lifeline rescues jobs that have been running for too long.
func lifeline(ctx context.Context, p *simtest.Process, enforceLimit bool, limit int) error {
	return every(ctx, 10*time.Second, func() error {
		lost := bson.D{elem("state", "executing"), elem("since", before(20*time.Second))}
		found, err := find(ctx, p, lost)
		for _, job := range found {
			outcome := "available"
			if enforceLimit {
				outcome = afterFailure(job.Attempt, limit)
			}
			if _, err := set(ctx, p, append(bson.D{elem("_id", job.ID), elem("attempt", job.Attempt)}, lost...),
				elem("state", outcome)); err != nil {
				return err
			}
		}
		return err
	})
}
