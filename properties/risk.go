package properties

import (
	"math"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

// risk is until when the faults that struck a process can have cost it leases.
type risk struct {
	until time.Duration
	one   time.Duration // when the last one struck that costs no lease alone
}

const longAgo time.Duration = math.MinInt64

// everybody stands for all processes.
const everybody = -1

func (s *State) riskOf(process int) *risk {
	if s.leases[process] == nil {
		s.leases[process] = &risk{longAgo, longAgo}
	}
	return s.leases[process]
}

// add takes in a fault. A single command that fails is no reason to lose a lease: there are three
// heartbeats in it. Two can be.
func (r *risk) add(kind faults.Kind, now, until, lease time.Duration) {
	switch kind {
	case faults.Drop, faults.Delay, faults.Duplicate, faults.FailWatch, faults.Forget, faults.Expire, faults.KeepOn, faults.Delete,
		faults.DropIndex, faults.Torn, faults.Apart, faults.Stale, faults.SetClock, faults.RedisFailover, faults.PostgresFailover,
		faults.ClusterTimeJump:
		return
	case faults.LoseCall, faults.LoseReply, faults.Conflict, faults.PartialBatch:
		if r.one < now-lease {
			r.one = now
			return
		}
	}
	r.until = max(r.until, until)
}

func (s *State) isOrdered(group, topic string) bool {
	subscription := s.SubscriptionOf(group, topic)
	return subscription == nil || subscription.Ordered
}

// mayLoseLease tells whether the process can have lost the lease of an attempt at a time. In an
// ordered topic one can begin with little time left: there a single failure is enough.
func (s *State) mayLoseLease(process int, at time.Duration, ordered bool) bool {
	if !s.exact() || s.allStruck {
		return s.mayLose(process, at)
	}
	risk, since := s.riskOf(process), at-s.longestLease()
	until := max(risk.until, s.riskOf(everybody).until)
	return until >= since || ordered && risk.one >= since
}
