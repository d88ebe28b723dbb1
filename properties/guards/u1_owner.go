package guards

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

var owned = Invariant{
	ID: "U1", Name: "owner", Stores: []string{inRedis},
	Statement: "Only its owner changes a live claim, and a stored result never changes. " +
		"The fencing token grows with each owner, even after Redis loses data.",
	Check: checkOwner,
}

// grantedFence is the fencing token that an owner was given, and when.
type grantedFence struct {
	token string
	fence int64
	at    time.Duration
}

func checkOwner(s *State, event *journal.Event) {
	g := s.Guards
	if g.Script != nil && g.Script.Name == "claim" && g.Granted(g.Script.Reply) {
		checkFence(s, event)
	}
	if g.Claim == nil || event.Process == 0 {
		return // process 0 is the fault injector
	}
	s.Checked()
	before, writer := g.Claim.Before, s.Journal.ProcessName(event.Process)
	lapsed := before.LeaseUntil <= s.Now || g.clockSet
	switch step := g.last; {
	case before.State == "C":
		s.Violate("expected a stored result to be final; saw %s change %s (%s)",
			writer, step.Key, stepOf(event))
	case before.State == "":
		if step.Name != "claim" {
			s.Violate("expected a claim before any write; saw %s write unclaimed key %s (%s)",
				writer, step.Key, stepOf(event))
		}
	case step.Name == "claim" && before.Token != g.Claim.After.Token && !lapsed:
		s.Violate("expected a takeover only after the lease; saw %s take %s with %v left",
			writer, step.Key, before.LeaseUntil-s.Now)
	case step.Name == "sweep" && !lapsed:
		s.Violate("expected a sweep only after the lease; saw %s sweep %s with %v left",
			writer, step.Key, before.LeaseUntil-s.Now)
	case step.Name == "extend" || step.Name == "complete" || step.Name == "release":
		if o := g.owners[before.Token]; o == nil || o.Process != event.Process || o.Life != s.LifeOf(event) {
			s.Violate("expected only the owner to change a claim; saw %s change %s (%s)",
				writer, step.Key, stepOf(event))
		}
	}
}

// checkFence compares a claim's fencing token with the previous owner's. A server whose clock was
// set back may repeat one, which is a documented limit.
func checkFence(s *State, event *journal.Event) {
	claim, before := s.Guards.Script, s.Guards.fences[s.Guards.Script.Key]
	// Fencing tokens are microseconds, and simulated calls take no time: a key can be released and
	// claimed again within one.
	sameInstant := claim.Fence == before.fence && s.Now.Truncate(time.Microsecond) == before.at.Truncate(time.Microsecond)
	repeated := claim.Token == before.token && claim.Fence == before.fence // by the same owner
	if claim.Fence <= before.fence && !sameInstant && !repeated && !s.Guards.clockSet {
		s.Violate("expected a growing fencing token; saw %s claim %s with %d after %d",
			s.Journal.ProcessName(event.Process), claim.Key, claim.Fence, before.fence)
	}
	s.Guards.fences[claim.Key] = grantedFence{claim.Token, claim.Fence, s.Now}
}

func stepOf(event *journal.Event) string {
	write := event.Data.(*journal.Write)
	return protocol.StepOfWrite(write.Point, write.Document)
}
