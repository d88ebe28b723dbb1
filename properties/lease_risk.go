package properties

import (
	"math"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

// leaseRisk tracks until when faults may have cost a process its leases.
type leaseRisk struct {
	until     time.Duration
	lastMinor time.Duration // time of the last fault that cannot cost a lease by itself
}

const longAgo time.Duration = math.MinInt64

const allProcesses = -1

func (s *State) riskOf(process int) *leaseRisk {
	if s.leases[process] == nil {
		s.leases[process] = &leaseRisk{longAgo, longAgo}
	}
	return s.leases[process]
}

// add records a fault. One failed command cannot cost a lease, which spans three heartbeats. Two
// can.
func (r *leaseRisk) add(kind faults.Kind, now, until, lease time.Duration) {
	switch kind {
	case faults.Drop, faults.Delay, faults.Duplicate, faults.FailWatch, faults.LoseHistory, faults.TTLPass, faults.TTLPause, faults.Delete,
		faults.DropIndex, faults.TornFind, faults.TornUpsert, faults.Stale, faults.SetClock, faults.RedisFailover, faults.PostgresFailover,
		faults.ClusterTimeJump:
		return
	case faults.LoseCall, faults.LoseReply, faults.Conflict, faults.PartialBatch:
		if r.lastMinor < now-lease {
			r.lastMinor = now
			return
		}
	}
	r.until = max(r.until, until)
}

func (s *State) isOrdered(group, topic string) bool {
	subscription := s.SubscriptionOf(group, topic)
	return subscription == nil || subscription.Ordered
}

// mayLoseLease reports whether the process can have lost an attempt's lease at the given time. In
// an ordered topic an attempt can start with little time left, so a single failure is enough.
func (s *State) mayLoseLease(process int, at time.Duration, ordered bool) bool {
	if !s.exact() || s.allFaulted {
		return s.recentlyFaulted(process, at)
	}
	risk, since := s.riskOf(process), at-s.longestLease()
	until := max(risk.until, s.riskOf(allProcesses).until)
	return until >= since || ordered && risk.lastMinor >= since
}
