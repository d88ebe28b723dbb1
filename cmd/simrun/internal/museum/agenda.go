package museum

import (
	"context"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// A process locks several jobs at once, keeps them in memory, and runs them in turn. The locks of
// the waiting jobs expire, so another process runs them too. Fixed: a job's lock is renewed before
// it runs, and the job is skipped if the lock is lost. (In the report, slow jobs delayed the
// others; a frozen process is our stand-in. Neither twin survives a pause between the renewal and
// the job.)
var agenda = Exhibit{
	Name:    "agenda-256",
	Source:  "https://github.com/agenda/agenda/issues/256",
	Story:   "jobs that wait in memory outlive their locks, and are run although others have run them",
	Promise: "a job is run once",
	Strikes: "a process freezes for 70 s between two jobs of its batch",
	// Each job takes a renewal and a completion, so the third update is the second job's renewal.
	Faults: []faults.Fault{{
		Kind: faults.Freeze, Process: "worker-1", Point: "driver.update", Position: faults.Before, Occurrence: 3,
		Span: 70 * time.Second,
	}},
	build: func(w *simtest.World, fixed bool) {
		ran := w.AtMostOnce("a job is run once")
		add(w, "waiting", "job-1", "job-2", "job-3", "job-4")
		for _, name := range []string{"worker-1", "worker-2"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				return every(ctx, time.Second, func() error {
					batch, err := lockTwo(ctx, p)
					if err != nil {
						return err
					}
					for _, job := range batch {
						mine := bson.D{elem("_id", job.ID), elem("token", job.Token), elem("state", "waiting")}
						if !fixed {
							mine = bson.D{elem("_id", job.ID)}
						}
						locked, err := set(ctx, p, mine, elem("lock", time.Now().Add(30*time.Second)))
						if err != nil {
							return err
						}
						if !locked {
							continue
						}
						time.Sleep(5 * time.Second) // work
						ran.Did(p, job.ID)
						if _, err := set(ctx, p, mine, elem("state", completed)); err != nil {
							return err
						}
					}
					return nil
				})
			})
		}
	},
}

func lockTwo(ctx context.Context, p *simtest.Process) (batch []*job, err error) {
	for len(batch) < 2 {
		free := bson.D{elem("state", "waiting"), elem("$or", bson.A{bson.D{elem("lock", nil)}, bson.D{elem("lock", before(0))}})}
		token := fmt.Sprintf("%s, %v", p.Name(), time.Now().UnixMilli())
		job, err := take(ctx, p, free, to(elem("lock", time.Now().Add(30*time.Second)), elem("token", token)))
		if job == nil || err != nil {
			return batch, err
		}
		batch = append(batch, job)
	}
	return batch, nil
}
