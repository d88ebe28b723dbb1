package museum

import (
	"context"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// A stalled worker loses its lock, and the job goes to another. When the first resumes and its work
// fails, it records the failure without checking that it still owns the job. Fixed: the write is
// conditional on the lock's token. (The report was closed without a fix, so the fixed twin is
// ours.)
var bull = Exhibit{
	Name:    "bull-1416",
	Source:  "https://github.com/OptimalBits/bull/issues/1416",
	Story:   "a worker that has lost its lock writes its failure into the job that another has completed",
	Promise: "a completed job stays completed",
	Strikes: "a worker freezes for a minute, with the failure of its job in hand",
	Faults: []faults.Fault{{
		Kind: faults.Freeze, Process: faults.AnyProcess, Point: "driver.update", Position: faults.Before, Occurrence: 1,
		Span: time.Minute,
	}},
	build: func(w *simtest.World, fixed bool) {
		staysDone(w, "a completed job stays completed")
		add(w, "waiting", "job-1", "job-2")
		for _, name := range []string{"worker-1", "worker-2"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error { return bullWorker(ctx, p, fixed) })
		}
	},
}

func bullWorker(ctx context.Context, p *simtest.Process, fixed bool) error {
	began, taken := time.Now(), 0
	return every(ctx, time.Second, func() error {
		taken++
		token := fmt.Sprintf("%s, life %d, no. %d", p.Name(), p.Life(), taken)
		free := bson.D{elem("$or", bson.A{
			bson.D{elem("state", "waiting")},
			bson.D{elem("state", "active"), elem("lock", before(0))},
		})}
		job, err := take(ctx, p, free, to(elem("state", "active"), elem("token", token), elem("lock", time.Now().Add(30*time.Second))))
		if job == nil || err != nil {
			return err
		}
		time.Sleep(5 * time.Second)                   // work
		failing := time.Since(began) < 20*time.Second // a transient failure
		mine := bson.D{elem("_id", job.ID), elem("token", token)}
		switch {
		case !failing:
			_, err = set(ctx, p, mine, elem("state", completed))
		case fixed:
			_, err = set(ctx, p, mine, elem("state", failed))
		default:
			_, err = set(ctx, p, bson.D{elem("_id", job.ID)}, elem("state", failed))
		}
		return err
	})
}
