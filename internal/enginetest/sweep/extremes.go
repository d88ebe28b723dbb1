package sweep

// Slack hides the bugs of error paths: a second worker stands in for a leaked one, and a retry that
// succeeds repairs what the first failure has broken. The extreme loads take the slack away. Their
// limits are at the minimum, their calls fail several times in a row, and they end with a surge.

import (
	"math/rand/v2"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// minimums give each limit the smallest value that the engine accepts. A duration that need only be
// positive gets a millisecond, which is the resolution of the database's clock. EventRetention is
// left out: an event that expires before its discovery is lost by design.
var minimums = []setting{
	feature(4, func(l *load) { l.Workload.Workers = 1 }),
	feature(3, func(l *load) { l.topic().Options.MaxConcurrency = 1 }),
	feature(3, func(l *load) { l.Workload.DiscoveryBatch = 1 }),
	feature(3, func(l *load) { l.Workload.ReconcileBatch = 1 }),
	feature(4, func(l *load) { l.topic().Options.MaxRetries = engine.NoRetries }),
	{{4, nil}, {1, func(l *load) { l.topic().Options.RetryDelay = engine.NoDelay }}, {1, shortestBackoff}},
	feature(10, func(l *load) { l.topic().Options.Timeout = time.Millisecond }),
	feature(2, func(l *load) { l.Workload.HistoryRetention = min(l.Workload.HistoryRetention, time.Millisecond) }),
	feature(3, func(l *load) { l.Workload.LegacyWindow = time.Second }),
}

func shortestBackoff(l *load) {
	l.topic().Options.RetryDelay = time.Millisecond
	l.topic().Options.MaxRetryDelay = time.Millisecond
}

// extremeLoads returns a load for each combination of the enumerated settings, with features of its
// own and some of the minimums.
func extremeLoads(seed uint64) (all []*load) {
	for number := range combinations(enumerated) {
		random := rand.New(rand.NewPCG(^seed, uint64(number)))
		l := drawLoad(random, number, slices.Concat(drawn, minimums))
		if do := &l.topic().Do; do.Time > lease {
			do.Time = 3 * lease // it outlasts a streak of failed heartbeats, and the recovery
			do.Later = 10 * time.Millisecond
		}
		all = append(all, l)
	}
	all = slices.Concat(all, fastLoads(seed), fixedLoads(seed))
	for _, l := range all {
		l.extreme = true
		l.Workload.Surge = true
		l.Workload.Trickle = false // the surge has the later events
		l.aimsAtLastVisit = false  // a streak needs visits to follow
		if l.Workload.LegacyPublishers > 0 && l.Workload.LegacyWindow == 0 {
			l.Workload.HistoryRetention = engine.KeepForever // each wave would wait for the window
		}
	}
	return all
}

// fastLoads have the shortest lease and poll interval. A second then takes thousands of steps, so
// they have no feature that waits.
func fastLoads(seed uint64) (all []*load) {
	for number := range 4 { // the combinations of replicas and order
		l := drawLoad(rand.New(rand.NewPCG(seed, uint64(number))), number, nil)
		l.Workload.LockTimeout = 30 * time.Millisecond
		l.Workload.PollInterval = time.Millisecond
		l.Workload.HistoryRetention = engine.KeepForever // setting an expiry waits for the cursor
		l.topic().Do.Time = l.Workload.LockTimeout
		l.topic().Do.FailFirst = 1
		shortestBackoff(l)
		all = append(all, l)
	}
	return all
}

// The lengths of streaks. A short one ends while its leases last. A long one outnumbers the
// heartbeats of a lease, and the workers of a replica.
const (
	shortStreak = 2
	longStreak  = 5
)

// A streak is a fault that fires at consecutive visits of one process to one point.
type streak struct {
	faults.Fault
	length int
}

func (s streak) faults() (list []faults.Fault) {
	for i := range s.length {
		fault := s.Fault
		fault.Occurrence += i
		list = append(list, fault)
	}
	return list
}

// streaksOf returns what the load makes of a fault. An extreme one is about what a process does
// after an error or a lost lease, so it leaves the other faults to the ordinary loads.
func (l *load) streaksOf(fault faults.Fault) []streak {
	if l.isSmall() && !slices.Contains(betweenTurns, fault.Kind) {
		return nil
	}
	if !l.extreme {
		return []streak{{fault, 1}}
	}
	switch fault.Kind {
	case faults.LoseCall, faults.LoseReply:
		return []streak{{fault, longStreak}}
	case faults.PartialBatch, faults.Unlock:
		return []streak{{fault, 1}}
	case faults.Freeze, faults.Partition:
		fault.Span = l.outageOf(fault.Process)
		return []streak{{fault, 1}}
	}
	return nil
}

// outageOf outlasts a lease. A legacy publisher's stays within LegacyWindow, since an event that it
// stores any later may be missed by design.
func (l *load) outageOf(process string) time.Duration {
	outage := l.lease() * 3 / 2
	if process == "publisher" && l.Workload.LegacyPublishers > 0 && l.Workload.LegacyWindow > 0 {
		return min(outage, l.Workload.LegacyWindow/2)
	}
	return outage
}

// shortened returns the node with a short streak, unless that would repeat the node's own run.
func (n *node) shortened(visits []visit) (short *node, ok bool) {
	isBeyond := func(v visit) bool {
		at := v.Fault(n.fault.Kind, n.fault.Position)
		return at.Process == n.fault.Process && at.Point == n.fault.Point && at.Occurrence == n.fault.Occurrence+shortStreak
	}
	if n.fault.length <= shortStreak || !slices.ContainsFunc(visits, isBeyond) {
		return nil, false
	}
	short = new(*n)
	short.fault.length = shortStreak
	short.aim.streak = shortStreak
	return short, true
}

// beforeSurge drops the visits from the first event of a surge on. They are alike in all loads.
func beforeSurge(visits []visit, j *journal.Journal) []visit {
	for i := range j.Events {
		write, ok := j.Events[i].Data.(*journal.Write)
		if !ok {
			continue
		}
		headers, _ := document.Get(write.Document, "headers").(bson.D)
		if document.Has(headers, protocol.SurgeHeader) {
			return slices.DeleteFunc(visits, func(v visit) bool { return v.Event > i })
		}
	}
	return visits
}
