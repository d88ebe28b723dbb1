// Package queuetest tests any job queue under faults, and prints its crash table: what becomes of a
// job when one fault hits one window of its life.
//
//	func TestMain(m *testing.M) { simtest.Main(m) }
//
//	func TestQueue(t *testing.T) {
//		claims := queuetest.Claims{Delivery: queuetest.AtLeastOnce, MaxAttempts: 4, Recovery: time.Minute}
//		queuetest.Check(t, simtest.Options{}, claims, func(w *simtest.World) queuetest.Queue {
//			addr := simredis.New(w, simredis.Options{}).Addr()
//			return queuetest.Queue{Enqueue: …, Work: …}
//		})
//	}
//
// The package supplies a producer, two workers, the jobs and the invariants. It judges by what
// handlers see and by the faults that it has injected, so it needs to know nothing about the
// queue's storage. The queue may use MongoDB, Redis, PostgreSQL, or a broker that the test adds to
// the world as a process.
//
// Package servicetest does the same for an application, an endpoint or an outbox.
//
// The table's plans run first, and a failure stops none of them; Options.Quick leaves out the
// costly ones. The general search of [simtest.Check] follows, unless Options.Runs is
// [simtest.NoRuns]. Failures are shrunk, kept and accepted as in any simulation test.
//
// To test only the client of a broker that the test adds, exclude the broker's disk errors and
// power losses. If -timeout is near before the table is filled, the test prints the table so far,
// and fails.
//
// A correct queue may back off after an error burst or a long outage, so a slow recovery there
// shows as "late" and passes. A run's checkup stops the healthy worker, to see whether the other
// still works. If the options exclude or accept a crash or SIGTERM, it cannot, and a line "not
// checked" says so.
package queuetest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// Handler runs one attempt of a job. An error asks the queue for a retry.
type Handler func(ctx context.Context, id string) error

// Queue adapts a job queue. Its functions run in a simulated process, and open their own clients.
type Queue struct {
	// Enqueue adds a job that carries id. Returning nil means that the queue has accepted it. After
	// an error, the producer restarts and calls Enqueue again with the same id.
	Enqueue func(ctx context.Context, p *simtest.Process, id string) error
	// Work passes jobs to handle until ctx ends, and then shuts down as on SIGTERM. Give handle the
	// context that the queue gives to its handlers. If Work returns early, its process restarts.
	Work func(ctx context.Context, p *simtest.Process, handle Handler) error
	// EnqueueAfter is Enqueue for a job that must not run before a delay. Claims.Delays needs it.
	EnqueueAfter func(ctx context.Context, p *simtest.Process, id string, delay time.Duration) error
}

// Check is [simtest.Check] for a job queue. It also logs the crash table.
//
// open is called once for every run. It adds the queue's servers to the world, and returns the
// adapter. The names producer, worker-1, worker-2 and observer are taken.
func Check(t testing.TB, options simtest.Options, claims Claims, open func(w *simtest.World) Queue) {
	t.Helper()
	if err := validate(claims, open); err != nil {
		t.Fatal(err)
	}
	simtest.Check(t, options, build(claims, open))
}

// Explore is [simtest.Explore] for a job queue. The table is in Report.CrashTable.
func Explore(options simtest.Options, claims Claims, open func(w *simtest.World) Queue) (*simtest.Report, error) {
	if err := validate(claims, open); err != nil {
		return nil, err
	}
	return simtest.Explore(options, build(claims, open))
}

func validate(c Claims, open func(*simtest.World) Queue) error {
	if open == nil {
		return invalid(errNoAdapter)
	}
	return invalid(c.check())
}

var errNoAdapter = errors.New("open is nil; it must be a function that returns the adapter")

// invalid returns nil for nil.
func invalid(problem error) error {
	if problem == nil {
		return nil
	}
	return fmt.Errorf("%w: queuetest: %w", simtest.ErrInvalid, problem)
}
