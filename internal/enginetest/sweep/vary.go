package sweep

// The steps of a search that is aimed at one command: each takes a run in which that command
// matters, and changes one thing near it.

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// mostFaults keeps a varied plan short enough to shrink and to read.
const mostFaults = 8

// Vary returns a case that differs from c in one respect. Mostly it has a further fault, near a
// visit to the point in j, which is the journal of c.
func Vary(random *rand.Rand, c explore.Case, j *journal.Journal, point store.Point) explore.Case {
	l := &load{Case: c, restartsLate: random.IntN(2) == 0}
	l.Plan.Faults = slices.Clone(c.Plan.Faults)
	l.Workload.Topics = slices.Clone(c.Workload.Topics)
	l.Workload.Sizes = maps.Clone(c.Workload.Sizes)
	switch lot := random.IntN(10); {
	case lot == 0:
		l.Plan.Schedule = faults.Seeded
		l.Plan.Choices = nil
		l.Seed = 1 + random.Uint64N(1<<32)
	case lot <= 3 && len(l.Workload.Topics) > 0:
		pick(random, crowding)(random, l)
	case len(l.Plan.Faults) >= mostFaults:
		i := random.IntN(len(l.Plan.Faults))
		l.Plan.Faults = slices.Delete(l.Plan.Faults, i, i+1)
	default:
		l.addFaultNear(random, j, point)
	}
	// An unlock by hand gives an attempt two workers, so with a delay even a success is repeated.
	l.Plan.Faults = slices.DeleteFunc(l.Plan.Faults, func(f faults.Fault) bool { return f.Kind == faults.Unlock })
	return l.Case
}

func pick[T any](random *rand.Rand, options []T) T { return options[random.IntN(len(options))] }

// crowding gives a query more documents to confuse, or a smaller page for them.
var crowding = []func(random *rand.Rand, l *load){
	func(random *rand.Rand, l *load) { l.Workload.Sizes = drawSizes(random) },
	func(random *rand.Rand, l *load) { l.Workload.DiscoveryBatch = 1 + random.IntN(2) },
	func(random *rand.Rand, l *load) { l.Workload.Publishers = 1 + random.IntN(3) },
	func(random *rand.Rand, l *load) { l.topic().Events = 1 + random.IntN(8) },
	func(random *rand.Rand, l *load) { l.topic().Together = 1 + random.IntN(l.topic().Events+1) },
	func(random *rand.Rand, l *load) { l.topic().Pause = pick(random, moments) },
	func(random *rand.Rand, l *load) { l.Workload.JoinAt = pick(random, moments) },
	func(_ *rand.Rand, l *load) { l.Workload.Replicas = max(2, l.Workload.Replicas) },
	func(_ *rand.Rand, l *load) { l.Workload.Groups = 2 },
	func(_ *rand.Rand, l *load) { l.Workload.Keyed = !l.Workload.Keyed },
	func(_ *rand.Rand, l *load) { l.topic().Options.Unordered = !l.unordered() && !l.byKey() },
	func(_ *rand.Rand, l *load) { dropNotifications(l) },
	func(_ *rand.Rand, l *load) { l.Workload.Partial = !l.Workload.Partial && l.Workload.RollAt == 0 },
	func(_ *rand.Rand, l *load) { l.Workload.Latest = l.Workload.ReplaceAt == 0 },
	func(random *rand.Rand, l *load) { l.Workload.TransactionFor = pick(random, moments) },
	mixLegacyEvents,
	shortenRetention,
	copyTopic,
	copyTopic,
}

// moments lie on both sides of the visibility window.
var moments = []time.Duration{0, 700 * time.Millisecond, poll, 8 * time.Second}

// mixLegacyEvents keeps clear of what loses such events by design: a clock or a delay beyond the
// legacy window, and an expiry before the next scan for them.
func mixLegacyEvents(_ *rand.Rand, l *load) {
	movesClock := func(f faults.Fault) bool {
		return f.Kind == faults.SetClock || f.Kind == faults.ClusterTimeJump || f.Kind == faults.ClockBack
	}
	if l.Workload.LegacyWindow > 0 || l.Workload.EventRetention > 0 || l.Workload.Upgrade || l.Workload.Surge || slices.ContainsFunc(l.Plan.Faults, movesClock) {
		return
	}
	l.Workload.Publishers = 2
	l.Workload.LegacyPublishers = 1
	l.Workload.HistoryRetention = engine.KeepForever // setting an expiry would wait for the window
}

// shortenRetention makes a second delivery of an event run again. An operator and a takeover read
// old attempts, so their loads keep them.
func shortenRetention(_ *rand.Rand, l *load) {
	w := &l.Workload
	hasAction := slices.ContainsFunc(l.Plan.Faults, func(f faults.Fault) bool { return f.Kind.IsAction() })
	if w.ReplaceAt+w.OperateAt == 0 && w.LegacyPublishers == 0 && !w.PulseLike && !hasAction {
		w.HistoryRetention = 2 * time.Second
	}
}

func copyTopic(random *rand.Rand, l *load) {
	if len(l.Workload.Topics) > 1 {
		return
	}
	other := *l.topic()
	other.Name = "copy"
	l.Workload.Topics = slices.Insert(l.Workload.Topics, random.IntN(2), other)
}

// pausing are the faults that stop a command halfway, for their span.
var pausing = []faults.Kind{faults.VisibilityGap, faults.TornFind, faults.TornUpsert}

func (l *load) addFaultNear(random *rand.Rand, j *journal.Journal, point store.Point) {
	writes := writesIn(j)
	visits := slices.DeleteFunc(beforeSurge(visitsIn(j, writes), j), func(v visit) bool {
		isIdle := v.Call && !v.site.matched && v.Point != string(point)
		return !v.isStep() || isIdle || l.mayMissLegacyWindow(&v)
	})
	if len(visits) == 0 {
		return
	}
	v := visits[nearIndex(random, visits, point)]
	options := l.faultsOfVisibility(&v)
	if !l.isSmall() { // whose own faults are only those between two turns of a loop
		options = append(options, l.actionsBefore(&v)...)
	}
	plain := &load{Case: l.Case, restartsLate: l.restartsLate}
	plain.Workload.Sizes = nil
	for _, s := range plain.faultsAt(&v) {
		options = append(options, s.Fault)
	}
	fault := pick(random, options)
	if isDelay(fault.Kind) || slices.Contains(pausing, fault.Kind) {
		spans := slices.Clone(burstSpans)
		for _, landing := range v.landings(writes) {
			spans = append(spans, landing.span)
		}
		fault.Span = pick(random, spans)
	}
	l.Plan.Faults = append(l.Plan.Faults, fault)
}

// mayMissLegacyWindow reports whether a delay at the visit could lose a legacy event by design.
func (l *load) mayMissLegacyWindow(v *visit) bool {
	isShort := l.Workload.LegacyWindow > 0 && l.Workload.LegacyWindow <= longestDelay
	return isShort && l.Workload.LegacyPublishers > 0 && v.Point == string(protocol.Publish)
}

// nearIndex mostly picks a visit within burstSteps of one to the point. The documents that make a
// condition matter are often written long before, so the others are anywhere.
func nearIndex(random *rand.Rand, visits []visit, point store.Point) int {
	var aimed []int
	for i, v := range visits {
		if v.Point == string(point) {
			aimed = append(aimed, i)
		}
	}
	if len(aimed) == 0 || random.IntN(3) == 0 {
		return random.IntN(len(visits))
	}
	i := pick(random, aimed) + random.IntN(2*burstSteps+1) - burstSteps
	return min(max(i, 0), len(visits)-1)
}

// faultsOfVisibility lists the faults that a sweep does not aim: they change what others see of a
// command, or how much of it the sender survives.
func (l *load) faultsOfVisibility(v *visit) (list []faults.Fault) {
	if !v.isCommand() {
		return nil
	}
	crash := v.Fault(faults.Crash, faults.Unanswered)
	crash.Span = l.downtime()
	list = append(list, crash, v.Fault(faults.Stall, faults.Before), v.Fault(faults.Stall, faults.Unanswered))
	if v.Point == string(protocol.Publish) || v.Point == string(protocol.EventRestamp) {
		list = append(list, slices.Repeat([]faults.Fault{v.Fault(faults.VisibilityGap, faults.Before)}, 4)...)
	}
	if v.Has(operation.Writes) {
		failover := v.Fault(faults.Rollback, faults.Before)
		failover.Span = poll
		list = append(list, failover)
	}
	if v.Point == string(protocol.DeliveryCreate) || v.Point == string(protocol.SubscriptionInherit) {
		list = append(list, v.Fault(faults.TornUpsert, faults.Before))
	}
	if !v.Has(operation.Writes) && v.Documents > 1 {
		list = append(list, v.Fault(faults.TornFind, faults.Before))
	}
	return list
}

// actionsBefore lists the actions that may be added to the load's plan, just before a visit.
func (l *load) actionsBefore(v *visit) []faults.Fault {
	root := &node{load: l}
	return slices.DeleteFunc(l.actionsAt(v), func(action faults.Fault) bool {
		return action.Position != faults.Before || !root.mayAdd(action.Kind)
	})
}
