package museum

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// The server keeps the activities' heartbeat timers in memory, and stores a flag that they exist.
// After a reload the timers are gone but the flags remain, so no timer is created, and an activity
// whose worker died never times out. Fixed: timers are rebuilt from the stored state, whatever the
// flag says. (In the original, a timer that fires after the reload is acknowledged and not
// replaced, since its record was in memory: the same loss, one step later.)
var temporal = Exhibit{
	Name:    "temporal-771",
	Source:  "https://github.com/temporalio/temporal/pull/771",
	Story:   "the timer that watches an activity's heartbeat is lost when the server loads its state again",
	Promise: "every activity ends",
	Strikes: "the server dies after it has noted the timer, and is back after 2 s; then the worker dies for good",
	Faults: []faults.Fault{
		{Kind: faults.Crash, Process: "server", Point: "driver.update", Position: faults.After, Occurrence: 1, Span: 2 * time.Second},
		{Kind: faults.Crash, Process: "worker-1", Point: "driver.update", Position: faults.Before, Occurrence: 4},
	},
	build: func(w *simtest.World, fixed bool) {
		everyJobEnds(w, "every activity ends")
		add(w, "scheduled", "activity-1")
		w.Go("server", func(ctx context.Context, p *simtest.Process) error { return temporalServer(ctx, p, fixed) })
		w.Go("worker-1", temporalWorker)
		w.Go("worker-2", func(ctx context.Context, p *simtest.Process) error {
			time.Sleep(20 * time.Second) // starts later
			return temporalWorker(ctx, p)
		})
	},
}

func temporalServer(ctx context.Context, p *simtest.Process, fixed bool) error {
	var timers []job
	if fixed {
		started, err := find(ctx, p, bson.D{elem("state", "started")})
		if err != nil {
			return err
		}
		timers = started
	}
	return every(ctx, time.Second, func() error {
		unwatched, err := find(ctx, p, bson.D{elem("state", "started"), elem("timer", nil)})
		for _, activity := range unwatched {
			if _, err := set(ctx, p, bson.D{elem("_id", activity.ID)}, elem("timer", true)); err != nil {
				return err
			}
			timers = append(timers, activity)
		}
		for _, activity := range timers {
			timedOut := bson.D{elem("_id", activity.ID), elem("state", "started"), elem("beat", before(10*time.Second))}
			if _, err := set(ctx, p, timedOut, elem("state", "scheduled"), elem("timer", nil)); err != nil {
				return err
			}
		}
		return err
	})
}

func temporalWorker(ctx context.Context, p *simtest.Process) error {
	return every(ctx, time.Second, func() error {
		activity, err := take(ctx, p, bson.D{elem("state", "scheduled")},
			to(elem("state", "started"), elem("owner", p.Name()), elem("beat", time.Now())))
		if activity == nil || err != nil {
			return err
		}
		mine := bson.D{elem("_id", activity.ID), elem("state", "started"), elem("owner", p.Name())}
		for range 6 {
			time.Sleep(2 * time.Second) // work
			if _, err := set(ctx, p, mine, elem("beat", time.Now())); err != nil {
				return err
			}
		}
		_, err = set(ctx, p, mine, elem("state", completed))
		return err
	})
}
