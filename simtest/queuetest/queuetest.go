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
// The package supplies a producer, two workers, the jobs and the invariants. It judges only by what
// handlers see, so it needs to know nothing about the queue's storage. The queue may use MongoDB,
// Redis, PostgreSQL, or a broker that the test adds to the world as a process.
//
// The table's plans run first, and all of them run. The general search of [simtest.Check] gets the
// rest of the budget, unless the table has failed or Options.Runs is [simtest.NoRuns]. Failures are
// shrunk, kept and accepted as in any simulation test.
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

// Queue adapts a job queue. Both functions run in a simulated process, and open their own clients.
type Queue struct {
	// Enqueue adds a job that carries id. Returning nil means that the queue has accepted it. After
	// an error, the producer restarts and calls Enqueue again with the same id.
	Enqueue func(ctx context.Context, p *simtest.Process, id string) error
	// Work passes jobs to handle until ctx ends, and then shuts down as on SIGTERM. Give handle the
	// context that the queue gives to its handlers. If Work returns early, its process restarts.
	Work func(ctx context.Context, p *simtest.Process, handle Handler) error
}

// Delivery is how often a queue runs a job.
type Delivery int

// The kinds of delivery.
const (
	// AtLeastOnce runs every accepted job until it succeeds or has no attempts left.
	AtLeastOnce Delivery = iota + 1
	// AtMostOnce never starts a job twice, and may drop one that a fault hits.
	AtMostOnce
)

// Claims is what a queue guarantees, as its adapter configures it. Delivery and Recovery are
// required. The table shows in lower case what happens without breaking a claim.
type Claims struct {
	// Delivery is AtLeastOnce or AtMostOnce.
	Delivery Delivery
	// Recovery is the longest that a job waits while all workers are idle and no fault is active.
	// It must cover the lease, the period of the reaper, the poll and the longest delay of a retry.
	// Faults last a quarter longer, so that they outlast the queue's leases.
	Recovery time.Duration
	// MaxAttempts is how often a job that always fails is started, from 1 to 10. Each fault may add
	// one attempt, or use one up. So below 4, a lost retry can pass for one that was not due. With
	// 0, the queue may retry for ever, but must retry at least three times.
	MaxAttempts int
	// LongestJob is how long a handler may take, at least 2 s. With 0 there is no limit, as when
	// the queue renews its leases, and the longest job takes one and a half times Recovery.
	LongestJob time.Duration
	// NoOverlap says that two attempts of a job never run at once: a worker cancels its handler
	// before it loses the job. A frozen worker is excused until a second after it thaws.
	NoOverlap bool
	// Fencing says that the late result of a worker which has lost its job changes nothing: its
	// error neither stops its successor nor causes a further attempt, and its success cancels no
	// retry.
	Fencing bool
	// OneNextAttempt says that a failed or lost attempt is followed by one attempt, and not by two.
	OneNextAttempt bool
}

// The invariants, for [simtest.Finding].
const (
	// JobsEnd is convergence: an accepted job succeeds or uses up its attempts, in the claimed
	// time.
	JobsEnd = "every accepted job ends"
	// LaterJobsRun is convergence too: once the faults are over, the queue accepts and runs jobs.
	LaterJobsRun = "later jobs still run"
	// StartsOnce is the claim AtMostOnce.
	StartsOnce = "no job starts twice"
	// AttemptsAreBounded is the claim MaxAttempts.
	AttemptsAreBounded = "no job exceeds its attempts"
	// NoOverlap is the claim of that name.
	NoOverlap = "attempts of a job do not overlap"
	// Fencing is the claim of that name.
	Fencing = "a stale worker's result changes nothing"
	// OneNextAttempt is the claim of that name.
	OneNextAttempt = "an attempt has exactly one next attempt"
	// KnownJobs says that handlers get only the IDs that were enqueued.
	KnownJobs = "handlers get only enqueued jobs"
)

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

const maxAttempts = 10

func validate(c Claims, open func(*simtest.World) Queue) error {
	var problem error
	switch {
	case open == nil:
		problem = errors.New("open is nil; it must be a function that returns the adapter")
	case c.Delivery != AtLeastOnce && c.Delivery != AtMostOnce:
		problem = errors.New("Claims.Delivery must be AtLeastOnce or AtMostOnce")
	case c.Recovery < time.Second || c.Recovery > 24*time.Hour:
		problem = fmt.Errorf("Claims.Recovery is %v, but must be from 1s to 24h", c.Recovery)
	case c.MaxAttempts < 0 || c.MaxAttempts > maxAttempts:
		problem = fmt.Errorf("Claims.MaxAttempts is %d, but must be from 0 to %d; configure the queue with fewer",
			c.MaxAttempts, maxAttempts)
	case c.Delivery == AtMostOnce && c.MaxAttempts > 1:
		problem = fmt.Errorf("Claims.MaxAttempts is %d, but AtMostOnce allows one attempt", c.MaxAttempts)
	case c.LongestJob != 0 && (c.LongestJob < 2*time.Second || c.LongestJob > 10*c.Recovery):
		problem = fmt.Errorf("Claims.LongestJob is %v, but must be from 2s to ten times Recovery, or 0 for no limit", c.LongestJob)
	default:
		return nil
	}
	return fmt.Errorf("%w: queuetest: %w", simtest.ErrInvalid, problem)
}
