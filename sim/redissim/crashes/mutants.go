package crashes

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/redisport"
	"github.com/fencepost-sim/fencepost/sim/redissim/holes"
)

// Mutant is a known weakness of guards, planted to prove that the invariants find it:
// a hole in what Redis is asked to do (package holes), or one of those below, which are in the
// guard.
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
	// hole 6: the handler runs although nobody confirmed the claim
	RunOnUnknownClaim = Mutant("run-on-unknown-claim")
	// C8: the client sees a success that is not stored yet
	ReplyBeforeComplete = Mutant("reply-before-complete")
)

// apply lets the server run a script, with the hole if there is one.
func (m Mutant) apply(w *world, now time.Time, call redisport.Call) (redisport.Reply, error) {
	return holes.Hole(m).Run(w.server, now, lease, &call)
}
