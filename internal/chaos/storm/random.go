package storm

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// weightedFault says how often a kind of fault is chosen, and how long it lasts.
type weightedFault struct {
	kind              faults.Kind
	weight            int
	shortest, longest time.Duration
}

type faultMix []weightedFault

var defaultMix = faultMix{
	{faults.Crash, 8, 50 * time.Millisecond, time.Second},
	{faults.Freeze, 4, 500 * time.Millisecond, 5 * time.Second}, // a lease lasts 2 s
	{faults.Stall, 4, 100 * time.Millisecond, 3 * time.Second},
	{faults.LoseCall, 3, 0, 0},
	{faults.LoseReply, 4, 0, 0},
	{faults.Partition, 3, 100 * time.Millisecond, 4 * time.Second},
	{faults.LateCommand, 2, 10 * time.Millisecond, time.Second},
	{faults.Refuse, 1, player.RefusalSpan, player.RefusalSpan},
	{faults.Failover, 1, time.Second, 2 * time.Second},
	{history.Restart, 2, 0, 0},
}

var primaryMix = faultMix{
	{rig.KillPrimary, 2, 500 * time.Millisecond, 3 * time.Second},
	{rig.PausePrimary, 2, time.Second, 5 * time.Second}, // with or without an election
}

// mixFor returns the faults that the run's database allows.
func mixFor(r *player.Run, options player.Options) faultMix {
	mix := slices.Clone(defaultMix)
	if options.Primary != nil {
		mix = append(mix, primaryMix...)
	}
	why := r.WhyNoStepDown()
	if why == "" {
		return mix
	}
	if options.Warn != nil {
		options.Warn("no failover was injected: " + why)
	}
	return slices.DeleteFunc(mix, func(f weightedFault) bool { return f.kind == faults.Failover })
}

// next chooses a fault and the pause before it. Neither depends on what earlier faults caused.
func (mix faultMix) next(random *rand.Rand) (pause time.Duration, fault faults.Fault) {
	pause = time.Duration(random.IntN(700)) * time.Millisecond
	total := 0
	for _, d := range mix {
		total += d.weight
	}
	chosen, at := mix[0], random.IntN(total)
	for _, d := range mix {
		if chosen = d; at < d.weight {
			break
		}
		at -= d.weight
	}
	fault = faults.Fault{Kind: chosen.kind, Process: faults.AnyProcess, Occurrence: 1, Position: faults.Before}
	points := injectionPoints(chosen.kind)
	fault.Point = points[random.IntN(len(points))]
	if entry, known := faults.Lookup(chosen.kind); known {
		fault.Position = entry.Positions[random.IntN(len(entry.Positions))]
	}
	fault.Span = chosen.shortest
	if span := chosen.longest - chosen.shortest; span > 0 {
		fault.Span = (chosen.shortest + time.Duration(random.Int64N(int64(span)))).Round(10 * time.Millisecond)
	}
	return pause, fault
}

// nextDrop decides whether the next few notifications are dropped, beside another fault.
func nextDrop(random *rand.Rand) (fault faults.Fault, ok bool) {
	fault = faults.Fault{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: 1 + random.IntN(4)}
	return fault, random.IntN(6) == 0
}

// rarePoints are reached too seldom in steady state for a random fault to wait for them.
var rarePoints = []store.Point{
	protocol.CreateCollection, protocol.CreateIndexes, protocol.PublishVerify,
	protocol.EventRestamp, protocol.EventSettle, protocol.EventDoubt,
	protocol.SubscriptionCreate, protocol.SubscriptionReplace, protocol.DiscoveryMark, protocol.ReconcileMark,
	protocol.AttemptRelease, protocol.DeliveryFail, protocol.LeftoverEnd,
	protocol.EventKeep, protocol.AttemptSnooze, protocol.SubscriptionRetire, protocol.SubscriptionInherit,
	protocol.CollectLease, protocol.CollectRenew, protocol.CollectRelease, protocol.CollectGap,
	protocol.SubscriptionStart, protocol.DiscoveryKeep, protocol.AttemptRedate, protocol.KeyDequeue, protocol.KeyYield,
}

// injectionPoints returns the steady-state points at which a kind of fault can be injected.
func injectionPoints(kind faults.Kind) (points []string) {
	for _, step := range protocol.Steps() {
		if step.Write && !slices.Contains(rarePoints, step.Point) {
			points = append(points, string(step.Point))
		}
	}
	switch kind {
	case faults.Refuse, faults.LateCommand:
		return points // these apply only to database commands
	case faults.LoseCall, faults.LoseReply:
		return append(points, protocol.Effect)
	}
	return append(points, protocol.UserSteps...)
}
