package locktest

// What a test may claim of its lock.

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// Claims is what a lock guarantees, as its adapter configures it. Recovery is required. The table
// shows in lower case what happens without breaking a claim.
type Claims struct {
	// Recovery is the longest that the lock stays without a holder while no fault is active. It
	// must cover the lease, the delay between two tries, and 3 s for which a contender rests.
	// Faults last a quarter longer, so that they outlast the lease.
	Recovery time.Duration
	// LongestHold is how long a process may hold the lock, at least 1 s. With 0 there is no limit,
	// as when the lease is renewed, and a long hold takes one and a half times Recovery.
	LongestHold time.Duration
	// Cancels says that a holder's context ends before its lease does, even if the holder is cut
	// off from its server. A frozen holder is excused until a second after it thaws.
	Cancels bool
	// RisingTokens says that each holder gets a greater token than those before it.
	RisingTokens bool

	// SharedClient says that a process may open one client, with Lock.Open, and that its goroutines
	// may share it. They exclude each other too, and one that gives up waiting harms no other.
	SharedClient bool
	// KeepsLock says that a holder without a fault of its own keeps the lock, however long it
	// works, and even if its requests and replies are delayed by up to Latency.
	KeepsLock bool
	// Latency belongs to KeepsLock. It is at most 10 s, and 200 ms by default.
	Latency time.Duration
	// CallTimeout is how long the lock waits for a call that never returns. After that, all other
	// claims hold. With 0, such a call may do any harm, which the table shows in lower case.
	CallTimeout time.Duration
}

// The invariants, for [simtest.Finding].
const (
	// OneHolder says that two processes never hold the lock at once, unless a fault can have cost
	// one of them its lease. A skewed clock or a lost write is no excuse. Nor is one lost request
	// or reply, if most of the lease was left then.
	OneHolder = "the lock has one holder"
	// Cancels is the claim of that name. It covers the holders that OneHolder excuses.
	Cancels = "a holder's context ends before its lease"
	// RisingTokens is the claim of that name.
	RisingTokens = "fencing tokens rise"
	// BecomesFree says that the lock gets a new holder in the claimed time, even after a holder's
	// death. If each process can be that holder without a fault, it still can after one.
	BecomesFree = "the lock becomes free"
	// KeepsLock is the claim of that name.
	KeepsLock = "a healthy holder keeps the lock"
	// WellBehaved is always checked. A process exits after SIGTERM, repeats no call without a
	// pause, piles up no connections, and is as fast after a fault as before. A waiter gets a
	// released lock before its lease ends. That lease is Options.Lease, or else the longest within
	// Recovery that the lock's commands show.
	// The outcome, such as "spins", is the subject of most of its findings.
	WellBehaved = crashtable.WellBehaved
)

// handsOn is the part of WellBehaved that needs the lease.
const handsOn = "a released lock is handed on"

func (c Claims) check() error {
	switch {
	case c.Recovery <= rest || c.Recovery > 24*time.Hour:
		return fmt.Errorf("Claims.Recovery is %v, but must be over %v and at most 24h", c.Recovery, rest)
	case c.LongestHold != 0 && (c.LongestHold < time.Second || c.LongestHold > 10*c.Recovery):
		return fmt.Errorf("Claims.LongestHold is %v, but must be from 1s to ten times Recovery, or 0 for no limit", c.LongestHold)
	case c.Latency != 0 && !c.KeepsLock:
		return errors.New("Claims.Latency needs Claims.KeepsLock")
	}
	return cmp.Or(crashtable.CheckLatency(c.Latency), crashtable.CheckCallTimeout(c.CallTimeout, c.Recovery))
}

func (c Claims) longestHold() time.Duration { return cmp.Or(c.LongestHold, c.Recovery*3/2) }

func (c Claims) latency() time.Duration {
	if !c.KeepsLock {
		return 0
	}
	return cmp.Or(c.Latency, crashtable.DefaultLatency)
}

// guarantees lists the claims that are set.
func (c Claims) guarantees() []crashtable.Guarantee {
	var g crashtable.Guarantees
	g.Add(true, fmt.Sprint("Recovery: ", c.Recovery))
	g.Add(c.LongestHold > 0, fmt.Sprint("LongestHold: ", c.LongestHold))
	g.AddChecked(c.Cancels, "Cancels", Cancels,
		"a holder that is delayed or cut off until its lease ends. LongestHold is too short for that, or the options have left those faults out")
	g.Add(c.RisingTokens, "RisingTokens")
	g.Add(c.SharedClient, "SharedClient")
	g.AddLatency("KeepsLock", c.latency())
	g.AddCallTimeout(c.CallTimeout)
	g.AddWellBehaved()
	g.AddChecked(true, "WellBehaved at a release", handsOn, "Options.Lease, since no command shows a lease between 2 s and Recovery")
	return g
}

func (c Claims) safety() []history.Checker {
	checkers := []history.Checker{history.ExclusiveTurns}
	if c.RisingTokens {
		checkers = append(checkers, history.Rising)
	}
	if c.KeepsLock {
		checkers = append(checkers, history.KeptTurns)
	}
	return checkers
}

func (c Claims) invariants() map[history.Guarantee]string {
	return map[history.Guarantee]string{
		history.Excludes:     OneHolder,
		history.Recovers:     BecomesFree,
		history.RaisesTokens: RisingTokens,
		history.KeepsHolds:   KeepsLock,
		history.Cancels:      crashtable.Claim(c.Cancels, Cancels),
		history.Behaves:      WellBehaved,
	}
}
