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
	restart  = 5 * time.Second
	election = 5 * time.Second
	grace    = 30 * time.Second // between SIGTERM and SIGKILL, as in Kubernetes
	retry    = time.Second      // shorter than the driver waits for a server

	retransmission = 15 * time.Minute // until Linux gives up on a silent peer
)

// injections lists what to try in a world with this fault-free run, the most telling first.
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

		span    = func(spans ...time.Duration) []time.Duration { return spans }
		lasting = lengths(baseline, o.Lease)
		skew    = o.ClockSkew
	)
	return []injection{
		{faults.LoseReply, unanswered, call, span(0)},
		{faults.Crash, unanswered, call, span(restart)},
		{faults.RedisFailover, after, call, span(0)},
		{faults.PostgresFailover, after, call, span(0)},
		{faults.Apart, before, mongo, span(retry)},
		{faults.Stale, before, mongo, span(retry)},
		{faults.ShortBatches, before, many, span(0)},
		{faults.PartialWrite, before, many, span(0)},
		{faults.TornWrite, before, many, lasting},
		{faults.Partition, before, call, lasting},
		{faults.Stall, before, call, lasting},
		{faults.Crash, after, request, span(restart)},
		{faults.Conflict, before, contended, span(0)},
		{faults.LoseCall, before, call, span(0)},
		{faults.Crash, before, call, span(restart)},
		{faults.Partition, unanswered, call, lasting},
		{faults.Stall, unanswered, request, lasting},
		{faults.Failover, unanswered, mongo, span(election)},
		{faults.Rollback, before, mongo, span(election)},
		{faults.Refuse, before, call, span(restart)},
		{faults.Freeze, before, call, lasting},
		{faults.Freeze, unanswered, call, lasting},
		{faults.Freeze, after, request, lasting},
		{faults.Failover, before, mongo, span(election)},
		{faults.Terminate, after, signalled, span(grace)},
		{faults.Terminate, unanswered, signalled, span(grace)},
		{faults.SetClock, before, start, span(skew, -skew, skew/10, -skew/10)},
		{faults.SetClock, after, early, span(skew, -skew)}, // a step, as NTP makes one
		{faults.SplitPacket, before, call, span(0)},
		{faults.HalfOpen, before, early, span(retransmission)},
		{faults.FailWatch, "", stream, span(0)},
		{faults.Forget, "", stream, span(0)},
	}
}

// singles puts every injection at every site: first where processes come to a point for the first
// time, then for the second, and so on.
func (h *hunt) singles(sites []site) (all []faults.Fault) {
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
