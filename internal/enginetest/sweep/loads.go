package sweep

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The loads are small, so that thousands of runs fit into a test. What varies is which features
// they have, not how much work.

const (
	lease = 10 * time.Second
	poll  = 3 * time.Second
	// closeAt ends a run that has lost an event. It is longer than any recovery.
	closeAt = 15 * time.Minute
)

// load is a workload, with the faults that belong to it, such as dropped notifications.
type load struct {
	explore.Case
	traits traits
	// aimsAtLastVisit puts faults at the last visit of each site, instead of the first.
	aimsAtLastVisit bool
	extreme         bool   // see extremes.go
	lasting         bool   // see lasting.go
	timer           *timer // see timers.go; nil in other loads
	// restartsLate keeps a crashed process down until its leases expire and cursors have moved.
	restartsLate bool
}

const defaultLease = 30 * time.Second // of engine.Options

func (l *load) lease() time.Duration { return cmp.Or(l.Workload.LockTimeout, defaultLease) }

func (l *load) downtime() time.Duration {
	if l.restartsLate {
		return lease * 3 / 2
	}
	return lease / 2
}

func (l *load) topic() *scenarios.TopicLoad { return &l.Workload.Topics[0] }

func (l *load) unordered() bool { return len(l.Workload.Topics) > 0 && l.topic().Options.Unordered }

func (l *load) byKey() bool { return len(l.Workload.Topics) > 0 && l.topic().Options.OrderByKey }

func (l *load) atMostOnce() bool {
	return slices.ContainsFunc(l.Workload.Topics, func(topic scenarios.TopicLoad) bool {
		return topic.Options.Delivery == engine.AtMostOnce
	})
}

// traits is a set of options, with one bit for each but the defaults.
type traits uint64

// A setting is a list of options, of which each load has one.
type setting []option

type option struct {
	weight int
	apply  func(l *load) // nil for the default
}

// feature is a setting that is on in one load of odds.
func feature(odds int, enable func(l *load)) setting {
	return setting{{odds - 1, nil}, {1, enable}}
}

// lots lists the indexes of the options, each as often as its weight says.
func (s setting) lots() (lots []int) {
	for i, o := range s {
		lots = append(lots, slices.Repeat([]int{i}, o.weight)...)
	}
	return lots
}

// enumerated are the settings that decide most of the engine's paths. The loads have every
// combination of them, so that no seed can miss one.
var enumerated = []setting{
	feature(2, func(l *load) { l.Workload.Replicas = 2 }),
	feature(2, func(l *load) { l.topic().Options.Unordered = true }),
	{{1, nil}, {1, inARow}, {1, backlog}},
	{ // the handler's time; only the last needs heartbeats
		{1, nil},
		{1, func(l *load) { l.topic().Do.Time = 10 * time.Millisecond }},
		{1, func(l *load) { l.topic().Do.Time = lease / 5 }},
		{1, func(l *load) { l.topic().Do.Time = lease * 6 / 5 }},
	},
	{ // its failures
		{2, nil},
		{1, func(l *load) { l.topic().Do.FailFirst = 1 }},
		{1, func(l *load) { l.topic().Do.FailFirst = 9 }},
		{1, failPermanently},
		{1, failWithAdvice},
	},
}

// drawn are the settings that the seed decides. They are applied in order, so a later one can
// overrule what it cannot be combined with.
var drawn = []setting{
	feature(3, func(l *load) { l.Workload.Workers = 1 }),
	feature(2, func(l *load) { l.aimsAtLastVisit = true }),
	feature(2, func(l *load) { l.restartsLate = true }),
	feature(2, singleOut),
	feature(4, func(l *load) { l.topic().Do.Later = 10 * time.Millisecond }),
	feature(4, func(l *load) { l.topic().Options.MaxRetries = 3 }),
	feature(7, atMostOnce),
	feature(4, func(l *load) { l.topic().Do.Stubborn = true }),
	feature(8, func(l *load) { l.topic().Delay = 8 * time.Second }),
	feature(8, func(l *load) { l.topic().Do.SnoozeUntil = 8 * time.Second }),
	feature(10, func(l *load) { l.topic().Options.Timeout = lease / 8 }),
	feature(10, func(l *load) { l.topic().Options.MaxConcurrency = 2 }),
	feature(5, secondTopic),
	feature(5, func(l *load) { l.Workload.Groups = 2 }),
	feature(5, smallBatches),
	feature(5, dropNotifications),
	feature(10, func(l *load) { l.Workload.Latest = true }),
	feature(10, func(l *load) { l.Workload.Mixed = true }),
	{{14, nil}, {1, skewClock(time.Minute)}, {1, skewClock(-time.Minute)}},
	{ // retention
		{4, nil},
		{2, func(l *load) { l.Workload.HistoryRetention = 2 * time.Second }},
		{1, func(l *load) { l.Workload.HistoryRetention = engine.KeepForever }},
	},
	{ // publishers
		{10, nil},
		{1, func(l *load) { l.Workload.TransactionFor = 7 * time.Second }},
		{1, func(l *load) { l.Workload.LegacyPublishers = 1 }},
		{1, func(l *load) { l.Workload.Keyed = true }},
		{1, lateVisibility},
	},
	// A guard makes workers record which group's key they pass on after a takeover.
	feature(16, func(l *load) { l.Workload.Guard = scenarios.Redis }),
	{{28, nil}, {1, upgrade}, {1, rollBack}}, // deploys that take longer than an action
	feature(10, retainBriefly),
	{{8, nil}, {3, orderByKey}, {1, giveOrderingKeys}},
}

// combinations counts those of the settings.
func combinations(settings []setting) int {
	count := 1
	for _, s := range settings {
		count *= len(s.lots())
	}
	return count
}

// loadsOf returns the loads of a seed.
func loadsOf(seed uint64) (all []*load) {
	for number := range combinations(enumerated) {
		all = append(all, drawLoad(rand.New(rand.NewPCG(seed, uint64(number))), number, drawn))
	}
	written := slices.Concat(fixedLoads(seed), collectorLoads(seed))
	return slices.Concat(all, written, withBystanders(written), extremeLoads(seed), lastingLoads(seed), timedLoads(seed),
		retiredLoads(seed), []*load{periodicLoad(seed)})
}

// withBystanders returns copies of the loads that have a further group, and a second topic like
// their first. A command that forgets its group or its topic then meets their documents.
func withBystanders(loads []*load) (all []*load) {
	for _, l := range loads {
		crowded := *l
		crowded.traits = 1
		crowded.Workload.Groups = max(1, l.Workload.Groups) + 1
		crowded.Workload.GroupsApart = time.Second
		crowded.Workload.Topics = slices.Clone(l.Workload.Topics)
		if len(l.Workload.Topics) == 1 {
			other := *l.topic()
			other.Name = "refunds"
			crowded.Workload.Topics = append(crowded.Workload.Topics, other)
		}
		all = append(all, &crowded)
	}
	return all
}

// neededBases reach the steps that no drawn load does: the user's queries, the review of an
// event that waits beyond its retention, and the rare steps of keys and of upkeep.
var neededBases = []string{
	"audit", "snooze", "long backoff",
	"dismissed key", "late event of a running key", "clock set back", "slow collector", "later group", "more than a page",
}

// fixedLoads returns the neededBases.
func fixedLoads(seed uint64) (all []*load) {
	for _, base := range explore.Bases() {
		if slices.Contains(neededBases, base.Name) {
			base.Workload.CloseAt = base.Workload.LaterGroupsAt + closeAt
			all = append(all, &load{Case: explore.Case{Workload: base.Workload, Plan: base.Plan, Seed: seed}})
		}
	}
	return all
}

// drawLoad returns the load with a combination of the enumerated settings, and draws the others.
func drawLoad(random *rand.Rand, combination int, others []setting) *load {
	l := newLoad(random)
	l.configure(random, enumerated, combination, others)
	return l
}

func newLoad(random *rand.Rand) *load {
	l := &load{}
	l.Seed = 1 + random.Uint64N(1<<32)
	l.Plan.Schedule = faults.Seeded
	l.Workload = scenarios.Workload{
		Replicas: 1, Workers: 3, LockTimeout: lease, PollInterval: poll, CloseAt: closeAt, Trickle: true,
		Topics: []scenarios.TopicLoad{{
			Name: "orders", Events: 1, Options: engine.SubscribeOptions{MaxRetries: 1, RetryDelay: time.Second},
		}},
	}
	return l
}

// configure applies one combination of the combined settings, and draws the others.
func (l *load) configure(random *rand.Rand, combined []setting, combination int, others []setting) {
	trait := traits(1)
	choose := func(s setting, lot int) {
		chosen := s.lots()[lot]
		for i, o := range s {
			if o.apply == nil {
				continue
			}
			if i == chosen {
				o.apply(l)
				l.traits |= trait
			}
			trait <<= 1
		}
	}
	for _, s := range combined {
		choose(s, combination%len(s.lots()))
		combination /= len(s.lots())
	}
	for _, s := range others {
		choose(s, random.IntN(len(s.lots())))
	}
}

// giveOrderingKeys makes the successor of an ordered group order by key.
func giveOrderingKeys(l *load) { l.topic().OrderingKeys = max(1, l.topic().OrderingKeys) }

// orderByKey replaces the load's order. With a takeover it does so in the successor, since a group
// in which a failure holds a key cannot be replaced.
func orderByKey(l *load) {
	if l.Workload.PulseLike { // Pulse is refused from such a group
		return
	}
	giveOrderingKeys(l)
	l.topic().Options.Unordered = false
	l.topic().Options.OrderByKey = l.Workload.ReplaceAt == 0
}

func inARow(l *load) {
	l.Workload.PublishAt = time.Second // after the consumers have started, so events take the fast path
	l.topic().Events = 2
	l.topic().Pause = 700 * time.Millisecond
}

// backlog has enough events for a batch of claims, and for a prefetched window with a hand-off.
func backlog(l *load) {
	l.Workload.JoinAt = time.Second
	l.topic().Events = 6
	l.topic().Together = 6
}

func failPermanently(l *load) {
	l.topic().Do.FailFirst = 1
	l.topic().Do.Permanent = true
}

func failWithAdvice(l *load) {
	l.topic().Do.FailFirst = 1
	l.topic().Do.RetryAfter = 5 * time.Second
}

// singleOut lets all events but one succeed at once. In a backlog, that one shares its claim with
// others, or ends a run of hand-offs.
func singleOut(l *load) { l.topic().Do.Only = max(1, l.topic().Events-1) }

func atMostOnce(l *load) {
	l.topic().Options.Delivery = engine.AtMostOnce
	l.topic().Options.MaxRetries = 0
}

// secondTopic differs in its order. With two replicas, each serves only one of the topics.
func secondTopic(l *load) {
	second := *l.topic()
	second.Name = "refunds"
	second.Events = 1
	second.Options.Unordered = !second.Options.Unordered
	l.Workload.Topics = append(l.Workload.Topics, second)
	l.Workload.Partial = true
}

func smallBatches(l *load) {
	l.Workload.DiscoveryBatch = 2
	l.Workload.ReconcileBatch = 1
}

func dropNotifications(l *load) {
	l.Plan.Faults = append(l.Plan.Faults, faults.Fault{
		Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All,
	})
}

func skewClock(by time.Duration) func(*load) {
	return func(l *load) {
		l.Plan.Faults = append(l.Plan.Faults, faults.Fault{
			Kind: faults.SetClock, Process: "worker-1", Point: string(protocol.SubscriptionFind), Occurrence: 1,
			Position: faults.Before, Span: by,
		})
	}
}

func lateVisibility(l *load) {
	l.Workload.Publishers = 2
	l.Plan.Faults = append(l.Plan.Faults, faults.Fault{
		Kind: faults.VisibilityGap, Process: faults.AnyProcess, Point: string(protocol.Publish), Occurrence: 1,
		Position: faults.Before, Span: 7 * time.Second,
	})
}

func upgrade(l *load) {
	l.Workload.Replicas = 2
	l.Workload.Upgrade = true
	l.Workload.UpgradeAt = 2 * time.Second
}

// rollBack comes when the cursor has passed events that still wait, so the successor copies them.
func rollBack(l *load) {
	l.Workload.HistoryRetention = min(l.Workload.HistoryRetention, 0) // a takeover reads old attempts
	l.Workload.ReplaceAt = 25 * time.Second
	for i := range l.Workload.Topics {
		l.Workload.Topics[i].Delay = 35 * time.Second
	}
	l.Workload.RollBackFor = lateCommands
}

// lateCommands is how long a rollback waits, since a stopped deploy's commands can arrive for a
// minute. docs/engine/operating.md waits too.
const lateCommands = 65 * time.Second
