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
// The package supplies three contenders and the invariants, and judges only by what holders see. As
// in package queuetest, the table's plans run first, and the general search of [simtest.Check] gets
// the rest of the budget.
package locktest

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// Work is what a process does while it holds the lock, or leads. It returns early if ctx ends.
// token is the fencing token, or 0 if the lock has none.
type Work func(ctx context.Context, token int64)

// Lock adapts a lock or an election.
type Lock struct {
	// Hold waits for the lock until ctx ends, calls work once, and releases the lock. The context
	// that it gives to work should end when the lock is lost. Hold runs in a simulated process, and
	// opens its own client. It is called again a few seconds after it returns; after an error, the
	// process restarts first.
	Hold func(ctx context.Context, p *simtest.Process, work Work) error
}

// Claims is what a lock guarantees, as its adapter configures it. Recovery is required. The table
// shows in lower case what happens without breaking a claim.
type Claims struct {
	// Recovery is the longest that the lock stays without a holder while no fault is active. It
	// must cover the lease, the delay between two tries, and 3 s for which a contender rests.
	// Faults last a quarter longer, so that they outlast the lease.
	Recovery time.Duration
	// LongestHold is how long a process may hold the lock, at least 1 s. With 0 there is no limit,
	// as when the lease is renewed, and the longest hold takes one and a half times Recovery.
	LongestHold time.Duration
	// Cancels says that a holder's context ends before its lease does, even if the holder is cut
	// off from its server. A frozen holder is excused until a second after it thaws.
	Cancels bool
	// RisingTokens says that each holder gets a greater token than those before it.
	RisingTokens bool
}

// The invariants, for [simtest.Finding].
const (
	// OneHolder says that two processes never hold the lock at once, unless a fault has delayed one
	// of them or cut it off. A skewed clock or a lost write is no excuse.
	OneHolder = "the lock has one holder"
	// Cancels is the claim of that name. It covers the holders that OneHolder excuses.
	Cancels = "a holder's context ends before its lease"
	// RisingTokens is the claim of that name.
	RisingTokens = "fencing tokens rise"
	// BecomesFree says that the lock gets a new holder in the claimed time, even after a holder's
	// death.
	BecomesFree = "the lock becomes free"
)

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
	var problem error
	switch {
	case open == nil:
		problem = errors.New("open is nil; it must be a function that returns the adapter")
	case c.Recovery <= rest || c.Recovery > 24*time.Hour:
		problem = fmt.Errorf("Claims.Recovery is %v, but must be over %v and at most 24h", c.Recovery, rest)
	case c.LongestHold != 0 && (c.LongestHold < time.Second || c.LongestHold > 10*c.Recovery):
		problem = fmt.Errorf("Claims.LongestHold is %v, but must be from 1s to ten times Recovery, or 0 for no limit", c.LongestHold)
	default:
		return nil
	}
	return fmt.Errorf("%w: locktest: %w", simtest.ErrInvalid, problem)
}

func (c Claims) longestHold() time.Duration {
	if c.LongestHold == 0 {
		return c.Recovery * 3 / 2
	}
	return c.LongestHold
}
