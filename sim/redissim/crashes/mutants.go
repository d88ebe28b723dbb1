package crashes

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/redisport"
	"github.com/fencepost-sim/fencepost/sim/redissim/holes"
)

// Mutant is a known bug of guards, which shows that the invariants can fail. Most change a Redis
// script (package holes); the last two change the guard.
type Mutant string

// The mutants.
const (
	CompleteByAnyone  = Mutant(holes.CompleteByAnyone)
	ReleaseByAnyone   = Mutant(holes.ReleaseByAnyone)
	ExtendByAnyone    = Mutant(holes.ExtendByAnyone)
	SweepIgnoresLease = Mutant(holes.SweepIgnoresLease)
	SweepIgnoresState = Mutant(holes.SweepIgnoresState)
	NoHeartbeat       = Mutant(holes.NoHeartbeat)
	LeaseOfADay       = Mutant(holes.LeaseOfADay)
	TakeoverAtOnce    = Mutant(holes.TakeoverAtOnce)
	ReleaseOnSuccess  = Mutant(holes.ReleaseOnSuccess)
	// RunOnUnknownClaim runs the handler although the claim was not confirmed.
	RunOnUnknownClaim = Mutant("run-on-unknown-claim")
	// ReplyBeforeComplete shows the client a success that is not stored yet.
	ReplyBeforeComplete = Mutant("reply-before-complete")
)

// apply runs a script on the server, with the mutant if it changes that script.
func (m Mutant) apply(w *world, now time.Time, call redisport.Call) (redisport.Reply, error) {
	return holes.Hole(m).Run(w.server, now, lease, &call)
}
