package properties

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

var owned = Property{
	ID: "U1", Name: "owner", Stores: []string{inRedis},
	Statement: "Only its owner changes a live claim, and a stored result never changes. " +
		"The fencing token grows with each owner, even after Redis loses data.",
	New: func() Checker { return &ownerChecker{last: map[string]grantedFence{}} },
}

type ownerChecker struct {
	last map[string]grantedFence // by key
}

// grantedFence is the fencing token that an owner was given, and when.
type grantedFence struct {
	token          string
	fencingChecker int64
	at             time.Duration
}

func (o *ownerChecker) Observe(s *State, event *journal.Event) {
	g := s.Guards
	if g != nil && g.Script != nil && g.Script.Name == "claim" && g.Granted(g.Script.Reply) {
		o.checkFence(s, event)
	}
	if g == nil || g.Claim == nil || event.Process == 0 {
		return // process 0 is the fault injector
	}
	s.checked()
	before, writer := g.Claim.Before, s.Journal.ProcessName(event.Process)
	lapsed := before.LeaseUntil <= s.Now || g.clockSet
	switch step := g.last; {
	case before.State == "C":
		s.Violate("expected a stored result to be final; saw %s change %s (%s)",
			writer, step.Key, pointOf(event))
	case before.State == "":
		if step.Name != "claim" {
			s.Violate("expected a claim before any write; saw %s write unclaimed key %s (%s)",
				writer, step.Key, pointOf(event))
		}
	case step.Name == "claim" && before.Token != g.Claim.After.Token && !lapsed:
		s.Violate("expected a takeover only after the lease; saw %s take %s with %v left",
			writer, step.Key, before.LeaseUntil-s.Now)
	case step.Name == "sweep" && !lapsed:
		s.Violate("expected a sweep only after the lease; saw %s sweep %s with %v left",
			writer, step.Key, before.LeaseUntil-s.Now)
	case step.Name == "extend" || step.Name == "complete" || step.Name == "release":
		if o := g.owners[before.Token]; o == nil || o.Process != event.Process || o.Life != s.Author(event).Life {
			s.Violate("expected only the owner to change a claim; saw %s change %s (%s)",
				writer, step.Key, pointOf(event))
		}
	}
}

// checkFence compares a claim's fencing token with the previous owner's. A server whose clock was
// set back may repeat one, which is a documented limit.
func (o *ownerChecker) checkFence(s *State, event *journal.Event) {
	claim, before := s.Guards.Script, o.last[s.Guards.Script.Key]
	// Fencing tokens are microseconds, and simulated calls take no time: a key can be released and
	// claimed again within one.
	sameInstant := claim.Fence == before.fencingChecker && s.Now.Truncate(time.Microsecond) == before.at.Truncate(time.Microsecond)
	repeated := claim.Token == before.token && claim.Fence == before.fencingChecker // by the same owner
	if claim.Fence <= before.fencingChecker && !sameInstant && !repeated && !s.Guards.clockSet {
		s.Violate("expected a growing fencing token; saw %s claim %s with %d after %d",
			s.Journal.ProcessName(event.Process), claim.Key, claim.Fence, before.fencingChecker)
	}
	o.last[claim.Key] = grantedFence{claim.Token, claim.Fence, s.Now}
}

func (*ownerChecker) Finish(*State) {}
