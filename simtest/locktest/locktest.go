// Package locktest tests any distributed lock or leader election under faults, and prints its crash
// table: what happens when one fault hits a process that acquires, holds or releases the lock.
//
//	func TestMain(m *testing.M) { simtest.Main(m) }
//
//	func TestLock(t *testing.T) {
//		claims := locktest.Claims{Recovery: 15 * time.Second, Cancels: true}
//		locktest.Check(t, simtest.Options{}, claims, func(w *simtest.World) locktest.Lock {
//			addr := simredis.New(w, simredis.Options{}).Addr()
//			return locktest.Lock{Hold: …}
//		})
//	}
//
// The package supplies three contenders and the invariants, and judges by what holders see and by
// the faults that it has injected. As in package queuetest, the table's plans run first, and the
// general search of [simtest.Check] follows.
//
// In an election with a witness, priorities or a lasting leader, some process may never get its
// turn. The column "no fault" then shows "halted", and the other runs require only that some
// process gets the lock. A process that sits out after a fault is "late" for up to 15 more minutes,
// or twice Recovery if that is longer. With SharedClient, each must get its turn within Recovery.
package locktest

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
)

// Work is what a process does while it holds the lock, or leads. It returns early if ctx ends.
// token is the fencing token, or 0 if the lock has none.
type Work func(ctx context.Context, token int64)

// Client is Lock.Hold on a client that is already open. Several goroutines call it at once.
type Client func(ctx context.Context, work Work) error

// Lock adapts a lock or an election. It has Open with Claims.SharedClient, and otherwise Hold.
type Lock struct {
	// Hold waits for the lock until ctx ends, calls work once, and releases the lock. The context
	// that it gives to work should end when the lock is lost. Hold runs in a simulated process, and
	// opens its own client. It is called again a few seconds after it returns; after an error, the
	// process restarts first.
	Hold func(ctx context.Context, p *simtest.Process, work Work) error
	// Open is called once in each incarnation of a process, and its client is used until that ends.
	// An error of the client restarts the process, unless the caller has given up. Return nil for
	// an error after which the client is meant to be used again.
	Open func(ctx context.Context, p *simtest.Process) (Client, error)
}

// Check is [simtest.Check] for a lock. It also logs the crash table.
//
// open is called once for every run. It adds the lock's servers to the world, and returns the
// adapter. The names node-1, node-2, node-3 and observer are taken.
func Check(t testing.TB, options simtest.Options, claims Claims, open func(w *simtest.World) Lock) {
	t.Helper()
	if err := validate(claims, open); err != nil {
		t.Fatal(err)
	}
	simtest.Check(t, options, build(claims, open))
}

// Explore is [simtest.Explore] for a lock. The table is in Report.CrashTable.
func Explore(options simtest.Options, claims Claims, open func(w *simtest.World) Lock) (*simtest.Report, error) {
	if err := validate(claims, open); err != nil {
		return nil, err
	}
	return simtest.Explore(options, build(claims, open))
}

func validate(c Claims, open func(*simtest.World) Lock) error {
	problem := c.check()
	if open == nil {
		problem = errors.New("open is nil; it must be a function that returns the adapter")
	}
	if problem != nil {
		return fmt.Errorf("%w: locktest: %w", simtest.ErrInvalid, problem)
	}
	return nil
}
