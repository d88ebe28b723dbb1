package sweep

// The workloads of the random strategies. Each is an ordinary load with further settings, which
// would make the sweep's runs too long or too many. Features that each work alone can fail where
// they meet, so they are drawn independently.

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Random returns the strategy that draws that many cases from a seed.
func Random(seed uint64, runs int) explore.Random {
	return explore.Random{Draw: draw, Seed: seed, Runs: runs}
}

func draw(s explore.Source) explore.Case {
	random := rand.New(rand.NewPCG(search.Seed(s), search.Seed(s)))
	l := drawLoad(random, random.IntN(combinations(enumerated)), slices.Concat(drawn, wider))
	l.fit()
	plan := explore.DrawPlan(s, l.Workload, explore.DrawSwarm(s))
	plan.Faults = append(plan.Faults, l.Plan.Faults...)
	l.Plan = plan
	return l.Case
}

// values is a setting with an option for each value. The load stays as it is with the weight given.
func values[T any](unchanged int, set func(l *load, value T), all ...T) setting {
	s := setting{{unchanged, nil}}
	for _, value := range all {
		s = append(s, option{1, func(l *load) { set(l, value) }})
	}
	return s
}

// wider are the further settings, which are applied in order.
var wider = []setting{
	// The processes.
	feature(4, func(l *load) { l.Workload.Replicas = 3 }),
	feature(3, func(l *load) { l.Workload.Publishers = 2 }),
	feature(4, func(l *load) { l.Workload.Workers = 2 }),
	values(1, setLease, time.Second, defaultLease),
	feature(3, func(l *load) { l.Workload.PollInterval = l.lease() / 5 }),
	values(4, func(l *load, n int) { l.Workload.DiscoveryBatch = n }, 1, 3),
	values(2, func(l *load, n int) { l.Workload.ReconcileBatch = n }, 1, 2, 3),
	values(4, func(l *load, d time.Duration) { l.Workload.EventRetention = d }, 24*time.Hour, engine.KeepForever),
	values(6, func(l *load, d time.Duration) { l.Workload.LeaveAt = d }, 300*time.Millisecond, lease),
	values(6, func(l *load, d time.Duration) { l.Workload.JoinAt = d }, 500*time.Millisecond, 8*time.Second),
	values(6, func(l *load, d time.Duration) { l.Workload.TransactionFor = d }, 100*time.Millisecond, 50*time.Second),
	values(14, func(l *load, n int) { l.Workload.LegacyPublishers = n }, 1, 2),
	values(14, func(l *load, d time.Duration) { upgrade(l); l.Workload.UpgradeAt = d }, 0, 100*time.Millisecond),
	values(3, func(l *load, version string) { l.Workload.MongoDB = version }, "5.0", "6.0", "7.0"),
	feature(4, func(l *load) { l.Workload.Prefix = "shop" }),
	feature(5, func(l *load) { l.Workload.Latest = true }),
	feature(5, func(l *load) { l.Workload.Keyed = true }),
	feature(4, func(l *load) { l.Workload.PulseLike = true }),
	feature(2, func(l *load) { l.Workload.Audit, l.Workload.HealthEvery = true, 25*time.Second }),
	// Some failures show only later: a report that never comes, or history that expires too early.
	feature(4, func(l *load) { l.Workload.StayFor = 4 * l.lease() }),

	// The events and their handler.
	feature(3, func(l *load) { l.topic().Events *= 2 }),
	values(3, func(l *load, n int) { l.topic().Options.MaxRetries = n }, engine.NoRetries, 2),
	values(2, func(l *load, d time.Duration) { l.topic().Options.RetryDelay = d }, engine.NoDelay, 10*time.Millisecond),
	values(3, func(l *load, by float64) { l.topic().Options.RetryMultiplier = by }, 1, 1.5, 3),
	feature(6, func(l *load) { l.topic().Options.MaxRetryDelay = 2500 * time.Millisecond }),
	feature(3, atMostOnce),
	feature(6, func(l *load) { l.topic().Do.Later = 2 * l.lease() }),
	values(2, func(l *load, by scenarios.FailBy) { l.topic().Do.FailBy = by }, scenarios.ByPanic, scenarios.ByExit),
	values(6, func(l *load, n int) { l.topic().Do.Publish = n }, 1, 3),

	// The features, of which those that make a run long are rarer.
	values(3, setGuard, scenarios.Guards[1:]...),
	feature(2, func(l *load) { l.Workload.GuardLease = l.lease() }),
	feature(3, func(l *load) { l.Workload.SweepEvery = 2 * time.Second }),
	values(4, func(l *load, part time.Duration) { l.topic().Options.Timeout = l.lease() / part }, 8, 1),
	feature(3, func(l *load) { l.topic().Do.SnoozeTimeoutsUntil = 2 * l.lease() }),
	values(6, func(l *load, d time.Duration) { l.topic().Delay = d }, 50*time.Millisecond, 30*time.Second),
	values(6, func(l *load, d time.Duration) { l.topic().Do.SnoozeUntil = d }, time.Second, 70*time.Second),
	values(6, setCodec, scenarios.Milliseconds, scenarios.CodecRollout, scenarios.CodecInConsumers),
	values(4, rollAt, 500*time.Millisecond, lease),
	values(2, func(l *load, d time.Duration) { l.Workload.Patience = d }, time.Millisecond, lease/2),
	feature(2, func(l *load) { l.Workload.Deploy = true }),
	values(15, func(l *load, d time.Duration) { l.Workload.OperateAt = d }, time.Millisecond, time.Second, 9*time.Second),
	{
		{9, nil}, {1, replaceAt(600 * time.Millisecond)}, {1, replaceAt(20 * time.Second)}, {1, crowd}, {1, remind},
		{1, flow(0)}, {1, flow(2 * time.Millisecond)}, {1, flow(20 * time.Millisecond)}, {1, outlast},
	},
	{ // how a takeover goes on
		{2, nil},
		{2, func(l *load) { l.Workload.ReplaceTwice = true }},
		{2, func(l *load) { l.Workload.Aftermath = scenarios.Removal }},
		{1, func(l *load) { l.Workload.RollBackFor = lateCommands }},
		{1, func(l *load) { l.Workload.RollBackFor, l.Workload.RemoveCopies = lateCommands, true }},
	},
	feature(2, func(l *load) { l.Workload.SuccessorPoll = l.Workload.PollInterval / 6 }),
}

// setLease also scales the handlers, so that the same ones need heartbeats.
func setLease(l *load, d time.Duration) {
	l.Workload.LockTimeout = d
	for i := range l.Workload.Topics {
		if do := &l.Workload.Topics[i].Do; do.Time > time.Second {
			do.Time = do.Time / time.Second * d / (lease / time.Second)
		}
	}
	if d >= 6*scenarios.RecommendedTimeout && l.restartsLate { // which is a coin here
		l.Workload.ClientTimeout = scenarios.RecommendedTimeout
	}
}

func setGuard(l *load, guard scenarios.Guard) { l.Workload.Guard = guard }

func setCodec(l *load, codec scenarios.Codec) { l.Workload.Codec = codec }

func rollAt(l *load, at time.Duration) {
	l.Workload.RollAt = at
	l.Workload.Replicas, l.Workload.Partial = max(2, l.Workload.Replicas), false // each topic keeps a consumer
}

func replaceAt(at time.Duration) func(*load) { return func(l *load) { l.Workload.ReplaceAt = at } }

// crowd has all features that leave state with an event, which a takeover must carry over: a delay,
// a snooze, a retry, a guard's key and a codec's label. By their own odds, they would meet in one
// run of a thousand.
func crowd(l *load) {
	w, topic := &l.Workload, l.topic()
	w.Latest, w.Topics, w.ReplaceAt = false, w.Topics[:1], 20*time.Second
	w.Guard, w.Codec = cmp.Or(w.Guard, scenarios.Redis), cmp.Or(w.Codec, scenarios.CodecRollout)
	topic.Options.Delivery, topic.Options.MaxRetries = engine.AtLeastOnce, 3
	topic.Do.FailFirst, topic.Do.Permanent, topic.Do.Publish = 1, false, 0
	topic.Delay, topic.Do.SnoozeUntil = cmp.Or(topic.Delay, 8*time.Second), cmp.Or(topic.Do.SnoozeUntil, 70*time.Second)
}

// remind puts a topic of waiting events before one whose events fail at first. Recovery needs six
// polls to scan them.
func remind(l *load) {
	w, failing := &l.Workload, *l.topic()
	w.Groups, w.Publishers, w.Partial, w.TransactionFor, w.Latest = 1, 1, false, 0, false
	w.ReconcileBatch, w.DiscoveryBatch, w.PollInterval = 1, 0, poll
	failing.Do.FailFirst = max(1, failing.Do.FailFirst)
	waiting := reminders
	waiting.Events, waiting.Together, waiting.Delay = 48, 48, 40*time.Second
	w.Topics = topics{waiting, failing}
}

// flow is a backlog that nothing holds up, so that it fills several batches and hand-offs.
func flow(work time.Duration) func(*load) {
	return func(l *load) {
		backlog(l)
		l.Workload.Workers, l.Workload.Latest = 3, false
		topic := l.topic()
		topic.Events, topic.Delay, topic.Options.MaxConcurrency = 2*topic.Together, 0, 0
		topic.Do = scenarios.Work{Time: work}
	}
}

// outlast is a batch that needs heartbeats, so that one lease can be lost while others are renewed.
func outlast(l *load) {
	flow(0)(l)
	topic := l.topic()
	topic.Events, topic.OrderingKeys, topic.Options = topic.Together, 0, options{Unordered: true, MaxRetries: 1}
	topic.Do = scenarios.Work{Time: l.lease() * 3 / 2, Stubborn: true}
}

// fit removes the settings that have no effect in the load, and those that lose events by design
// where they meet.
func (l *load) fit() {
	w := &l.Workload
	w.CloseAt, w.Trickle = 0, false
	w.Guard = cmp.Or(w.Guard, scenarios.Unguarded)
	if w.Guard == scenarios.Unguarded {
		w.GuardLease, w.SweepEvery = 0, 0
	}
	if w.RollAt == 0 {
		w.Patience, w.Deploy = 0, false
	}
	if w.Deploy {
		w.Standby = 1
	}
	if w.LegacyPublishers > 0 { // clocks are skewed by up to five minutes, and drift
		w.LegacyWindow, w.PollInterval, w.SuccessorPoll = 15*time.Minute, poll, 0
		w.EventRetention = min(w.EventRetention, 0)
		w.HistoryRetention = cmp.Or(w.HistoryRetention, engine.KeepForever) // an expiry waits for the window
	}
	if w.ReplaceAt == 0 {
		w.ReplaceTwice, w.RollBackFor, w.RemoveCopies, w.SuccessorPoll = false, 0, false, 0
	}
	if w.ReplaceAt == 0 || w.Guard != scenarios.Redis || w.RollBackFor+w.OperateAt > 0 {
		w.Aftermath = ""
	}
	if w.Aftermath != "" {
		l.topic().Do.FailFirst = max(1, l.topic().Do.FailFirst) // a key can change only at a retry
	}
	if w.ReplaceAt+w.OperateAt > 0 { // a takeover and a retry read old attempts
		w.HistoryRetention = min(w.HistoryRetention, 0)
	}
	// Pulse's deliveries expire without regard to the cursor, so they need a long retention.
	w.PulseLike = w.PulseLike && w.HistoryRetention <= 0
	for i := range w.Topics {
		fitTopic(w, &w.Topics[i])
	}
}

func fitTopic(w *scenarios.Workload, topic *scenarios.TopicLoad) {
	if topic.Options.Delivery == engine.AtMostOnce {
		topic.Options.MaxRetries = 0
	}
	if topic.Options.Timeout == 0 {
		topic.Do.SnoozeTimeoutsUntil = 0
	}
	if topic.Together > 1 || topic.Do.Stubborn { // a chain would multiply beyond the run's limit
		topic.Do.Publish = min(topic.Do.Publish, 1)
	}
	if topic.OrderingKeys > 0 { // Pulse is refused from such a group; see also orderByKey
		topic.Options.Unordered, topic.Options.OrderByKey = false, w.ReplaceAt == 0
		w.ReplaceTwice, w.PulseLike = false, false
	}
}
