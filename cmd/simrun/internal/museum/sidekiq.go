package museum

import (
	"context"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// A process whose heartbeats stop is presumed dead and its jobs are requeued, although it is still
// running them. Fixed: a process that cannot send heartbeats stops its job before another may take
// it, and jobs that it has fetched since are not requeued. (The report establishes no cause, and
// the code is not public: a stalled heartbeat is our interpretation.)
var sidekiq = Exhibit{
	Name:    "sidekiq-4611",
	Source:  "https://github.com/sidekiq/sidekiq/issues/4611",
	Story:   "the job of a live process is \"recovered\", and runs twice at once",
	Promise: "a job is run by one process at a time",
	Strikes: "a heartbeat hangs for a minute",
	Faults: []faults.Fault{{
		Kind: faults.Stall, Process: "worker-1", Point: "driver.update", Position: faults.Before, Occurrence: 2,
		Span: time.Minute,
	}},
	build: func(w *simtest.World, fixed bool) {
		running := w.AtMostOne("a job is run by one process at a time")
		add(w, "enqueued", "job-1")
		for _, name := range []string{"worker-1", "worker-2"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				if name == "worker-2" {
					time.Sleep(3 * time.Second) // starts later
				}
				var lastHeartbeat atomic.Int64 // when the last successful heartbeat was sent
				lastHeartbeat.Store(time.Now().UnixMilli())
				if err := heartbeat(ctx, p); err != nil {
					return err
				}
				mayWork := func() bool { return !fixed || time.Since(time.UnixMilli(lastHeartbeat.Load())) < deadAfter/2 }
				var tasks errgroup.Group
				tasks.Go(func() error {
					return every(ctx, 5*time.Second, func() error {
						sent := time.Now().UnixMilli()
						err := heartbeat(ctx, p)
						if err == nil {
							lastHeartbeat.Store(sent)
						}
						return err
					})
				})
				tasks.Go(func() error {
					return every(ctx, 10*time.Second, func() error { return recoverOrphans(ctx, p, fixed) })
				})
				tasks.Go(func() error {
					return every(ctx, time.Second, func() error { return sidekiqJob(ctx, p, running, mayWork) })
				})
				return tasks.Wait()
			})
		}
	},
}

func sidekiqJob(ctx context.Context, p *simtest.Process, running *simtest.Holders, mayWork func() bool) error {
	if !mayWork() {
		return nil
	}
	job, err := take(ctx, p, bson.D{elem("state", "enqueued")},
		to(elem("state", "private"), elem("owner", p.Name()), elem("since", time.Now())))
	if job == nil || err != nil || !mayWork() {
		return err // a job fetched too late becomes an orphan
	}
	running.Enter(p)
	steps := 20
	for ; steps > 0 && mayWork(); steps-- {
		time.Sleep(2 * time.Second) // work
	}
	running.Leave(p)
	if steps == 0 {
		_, err = set(ctx, p, bson.D{elem("_id", job.ID), elem("owner", p.Name()), elem("state", "private")}, elem("state", completed))
	}
	return err
}

// recoverOrphans requeues the jobs of dead peers.
func recoverOrphans(ctx context.Context, p *simtest.Process, fixed bool) error {
	dead, err := deadPeers(ctx, p)
	for _, peer := range dead {
		orphans := bson.D{elem("state", "private"), elem("owner", peer)}
		if fixed {
			orphans = append(orphans, elem("since", before(deadAfter)))
		}
		if err := setAll(ctx, p, orphans, elem("state", "enqueued"), elem("owner", nil)); err != nil {
			return err
		}
	}
	return err
}
