package simtest

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/runtime/simos"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// injection is a fault that the search tries at every site that fits, once with each span.
type injection struct {
	kind     faults.Kind
	position faults.Position
	fits     func(site) bool
	spans    []time.Duration
}

const (
	restartDelay = 5 * time.Second
	electionTime = 5 * time.Second
	gracePeriod  = 30 * time.Second // between SIGTERM and SIGKILL, as in Kubernetes
	shortSpan    = time.Second      // shorter than the driver waits for a server

	retransmission = 15 * time.Minute // until Linux gives up on a silent peer
)

// injections lists the faults to try in a world with this fault-free run, those most likely to find
// a bug first.
func injections(baseline *journal.Journal, o Options) []injection {
	const before, unanswered, after = faults.Before, faults.Unanswered, faults.After
	transactions := slices.ContainsFunc(commandSites(baseline), func(s site) bool {
		return s.point == "driver.commitTransaction"
	})
	var (
		call      = func(s site) bool { return s.point != "" && !s.of(ofProcess) }
		request   = func(s site) bool { return call(s) && !s.of(ofNetwork) } // a packet has no reply
		mongo     = func(s site) bool { return s.of(ofMongo) }
		contended = func(s site) bool { return mongo(s) && transactions }
		many      = func(s site) bool { return s.documents > 1 }
		stream    = func(s site) bool { return s.point == "" }
		start     = func(s site) bool { return s.of(ofProcess) }
		early     = func(s site) bool { return call(s) && s.occurrence <= 2 }
		signalled = func(s site) bool { return call(s) && simos.Available() }

		span       = func(spans ...time.Duration) []time.Duration { return spans }
		leaseSpans = faultSpans(baseline, o.Lease)
		skew       = o.ClockSkew
	)
	return []injection{
		{faults.LoseReply, unanswered, call, span(0)},
		{faults.Crash, unanswered, call, span(restartDelay)},
		{faults.RedisFailover, after, call, span(0)},
		{faults.PostgresFailover, after, call, span(0)},
		{faults.TornUpsert, before, mongo, span(shortSpan)},
		{faults.Stale, before, mongo, span(shortSpan)},
		{faults.ShortBatches, before, many, span(0)},
		{faults.PartialWrite, before, many, span(0)},
		{faults.TornWrite, before, many, leaseSpans},
		{faults.Partition, before, call, leaseSpans},
		{faults.Stall, before, call, leaseSpans},
		{faults.Crash, after, request, span(restartDelay)},
		{faults.Conflict, before, contended, span(0)},
		{faults.LoseCall, before, call, span(0)},
		{faults.Crash, before, call, span(restartDelay)},
		{faults.Partition, unanswered, call, leaseSpans},
		{faults.Stall, unanswered, request, leaseSpans},
		{faults.Failover, unanswered, mongo, span(electionTime)},
		{faults.Rollback, before, mongo, span(electionTime)},
		{faults.Refuse, before, call, span(restartDelay)},
		{faults.Freeze, before, call, leaseSpans},
		{faults.Freeze, unanswered, call, leaseSpans},
		{faults.Freeze, after, request, leaseSpans},
		{faults.Failover, before, mongo, span(electionTime)},
		{faults.Terminate, after, signalled, span(gracePeriod)},
		{faults.Terminate, unanswered, signalled, span(gracePeriod)},
		{faults.SetClock, before, start, span(skew, -skew, skew/10, -skew/10)},
		{faults.SetClock, after, early, span(skew, -skew)}, // a step, as NTP makes one
		{faults.SplitPacket, before, call, span(0)},
		{faults.HalfOpen, before, early, span(retransmission)},
		{faults.FailWatch, "", stream, span(0)},
		{faults.LoseHistory, "", stream, span(0)},
	}
}

// faultsAt combines every injection with every site that fits, ordered by occurrence: all first
// visits to a point, then all second visits, and so on.
func (h *searcher) faultsAt(sites []site) (all []faults.Fault) {
	for _, in := range h.injections {
		if !h.seen.searches(in.kind) {
			continue
		}
		for _, s := range sites {
			if !in.fits(s) || !effective(in.kind, s, false) || !h.options.allows(in.kind) {
				continue
			}
			fault := faults.Fault{
				Kind: in.kind, Process: s.process, Point: s.point, Occurrence: s.occurrence, Position: in.position,
			}
			if s.point == "" {
				fault.Count = 1
			}
			for _, fault.Span = range in.spans {
				all = append(all, fault)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b faults.Fault) int { return cmp.Compare(a.Occurrence, b.Occurrence) })
	return all
}
