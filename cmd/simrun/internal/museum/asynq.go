package museum

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Recovery finds tasks by their lease. An active task without one, because the worker died between
// the two writes or the lease was lost, is never found. Fixed: an active task without a lease
// counts as expired. (The report does not establish how leases got lost; a crash between two writes
// is our stand-in.)
var asynq = Exhibit{
	Name:    "asynq-1144",
	Source:  "https://github.com/hibiken/asynq/issues/1144",
	Story:   "a task that is active and has no lease is never recovered",
	Promise: "every task ends",
	Strikes: "the worker dies between making a task active and writing its lease",
	Faults: []faults.Fault{{
		Kind: faults.Crash, Process: "worker-1", Point: "driver.update", Position: faults.Before, Occurrence: 1,
		Span: 5 * time.Second,
	}},
	build: func(w *simtest.World, fixed bool) {
		everyJobEnds(w, "every task ends")
		add(w, "pending", "task-1", "task-2")
		w.Go("worker-1", asynqWorker)
		w.Go("recoverer", func(ctx context.Context, p *simtest.Process) error {
			return every(ctx, 10*time.Second, func() error {
				expired := bson.D{elem("state", "active"), elem("lease", before(0))}
				if fixed {
					expired = bson.D{elem("state", "active"), elem("$or", bson.A{
						bson.D{elem("lease", before(0))},
						bson.D{elem("lease", nil), elem("since", before(30*time.Second))},
					})}
				}
				return setAll(ctx, p, expired, elem("state", "pending"), elem("lease", nil))
			})
		})
	},
}

func asynqWorker(ctx context.Context, p *simtest.Process) error {
	return every(ctx, time.Second, func() error {
		task, err := take(ctx, p, bson.D{elem("state", "pending")}, to(elem("state", "active"), elem("since", time.Now())))
		if task == nil || err != nil {
			return err
		}
		if _, err := set(ctx, p, bson.D{elem("_id", task.ID)}, elem("lease", time.Now().Add(30*time.Second))); err != nil {
			return err
		}
		time.Sleep(3 * time.Second) // work
		_, err = set(ctx, p, bson.D{elem("_id", task.ID), elem("state", "active")}, elem("state", completed))
		return err
	})
}
