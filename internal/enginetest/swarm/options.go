package swarm

// The options. Each takes one line, which names its feature and its values.

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/scenarios"
)

const (
	defaultPoll  = 3 * time.Second
	defaultLease = 30 * time.Second
	longestUnit  = 2 * time.Minute
)

// drawSetting draws what all processes share.
func (d *draw) drawSetting() {
	w := &d.workload
	d.unit = defaultPoll
	vary(d, "a long run", &d.unit, 20*time.Second, longestUnit)
	if d.isOn("hanging handlers") && d.random.IntN(3) == 0 {
		d.unit = longestUnit
	}
	d.poll, d.lease = d.unit, 10*d.unit
	if d.percent > 0 { // polls are most of a run's cost, and hide what notifications and timers miss
		d.poll *= oneOf[time.Duration](d, 1, 3, 4, 4, 4, 4)
	}
	vary(d, "LockTimeout", &d.lease, 5*d.unit)
	w.CloseAt = lasts * d.unit
	d.topics = []string{"orders", "refunds", "mails"}[:oneOf(d, 1, 1, 2, 2, 3)]

	vary(d, "Health", &w.HealthEvery, 7*d.unit, 13*d.unit)
	vary(d, "a long stay", &w.StayFor, 30*d.unit)
	if d.isOn("EventRetention") || d.isOn("HistoryRetention") { // so that the collector acts
		w.StayFor = max(w.StayFor, oneOf(d, 0, 12*d.unit))
	}
	vary(d, "CollectionPrefix", &w.Prefix, "shop")
	vary(d, "an older MongoDB", &w.MongoDB, "5.0", "6.0", "7.0")
	vary(d, "codecs", &w.Codec, scenarios.Milliseconds, scenarios.CodecRollout, scenarios.CodecInConsumers)
	vary(d, "guards", &w.Guard, scenarios.Redis, scenarios.Redis, scenarios.Postgres, scenarios.PostgresClaimAlone, scenarios.MongoDB)
	if w.Guard == scenarios.Redis {
		w.GuardLease = d.lease
		w.SweepEvery = oneOf(d, 0, 5*d.unit)
	}
	if d.lease >= defaultLease {
		vary(d, "a client's timeout", &w.ClientTimeout, 2*d.poll)
	}
	if d.has("small sizes") {
		w.Sizes = map[string]int{}
		odds := oneOf(d, 1, 2, 4)
		for _, name := range sizes.Names() {
			if d.random.IntN(odds) == 0 {
				w.Sizes[string(name)] = oneOf(d, 1, 2, 3)
			}
		}
	}
}

// processOptions draws the options in which the replicas of a group may differ.
func (d *draw) processOptions(o engine.Options) scenarios.EngineOptions {
	if d.poll != defaultPoll || d.lease != defaultLease {
		o.PollInterval, o.LockTimeout = d.poll, d.lease
	}
	vary(d, "unlike polls", &o.PollInterval, d.poll/2, d.poll*3/2)
	vary(d, "Workers", &o.Workers, 1, 1, 2, 3, 8)
	vary(d, "ChangeStreams", &o.ChangeStreams, engine.ChangeStreamsDisabled, engine.ChangeStreamsDisabled, engine.ChangeStreamsRequired)
	vary(d, "DiscoveryBatch", &o.DiscoveryBatch, 1, 2, 5)
	vary(d, "ReconcileBatch", &o.ReconcileBatch, 1, 2, 5)
	vary(d, "EventRetention", &o.EventRetention, 2*d.unit, 2*d.unit, 12*d.unit, engine.KeepForever)
	vary(d, "PublishWithDefaults", &o.PublishWithDefaults, true)
	vary(d, "LegacyWindow", &o.LegacyWindow, 15*time.Minute)
	return scenarios.EngineOptions{Options: o}
}

// groupOptions draws those that are part of a group's policy.
func (d *draw) groupOptions(name string) engine.Options {
	o := engine.Options{ConsumerGroup: name}
	vary(d, "HistoryRetention", &o.HistoryRetention, 2*d.unit, 12*d.unit, 2*time.Hour, engine.KeepForever)
	vary(d, "ExpireUnfinished", &o.ExpireUnfinished, false, true)
	return o
}

// rule draws what a group cannot change about a topic.
func (d *draw) rule() (o engine.SubscribeOptions) {
	switch d.random.IntN(3) {
	case 1:
		o.Unordered = d.percent > 0
	case 2:
		o.OrderByKey = d.percent > 0
	}
	vary(d, "Delivery", &o.Delivery, engine.AtMostOnce, engine.AtLeastOnce)
	vary(d, "OffsetReset", &o.OffsetReset, engine.Earliest, engine.Latest)
	return o
}

// withPolicy draws what a higher Version may change.
func (d *draw) withPolicy(rule engine.SubscribeOptions) engine.SubscribeOptions {
	o := engine.SubscribeOptions{
		Version: rule.Version, Unordered: rule.Unordered, OrderByKey: rule.OrderByKey, Delivery: rule.Delivery,
		OffsetReset: rule.OffsetReset, Replaces: rule.Replaces,
	}
	if o.Delivery != engine.AtMostOnce {
		vary(d, "MaxRetries", &o.MaxRetries, engine.NoRetries, 1, 1, 2, 3, engine.NoRetryLimit)
	}
	vary(d, "RetryDelay", &o.RetryDelay, engine.NoDelay, 10*time.Millisecond, d.unit, 4*d.unit)
	vary(d, "RetryMultiplier", &o.RetryMultiplier, 1, 1.5, 3)
	vary(d, "MaxRetryDelay", &o.MaxRetryDelay, max(o.RetryDelay, time.Second), 5*d.unit)
	return o
}

// subscription draws what each replica chooses for itself.
func (d *draw) subscription(topic string, o engine.SubscribeOptions) scenarios.Subscription {
	s := scenarios.Subscription{Topic: topic}
	vary(d, "MaxConcurrency", &o.MaxConcurrency, 1, 2)
	vary(d, "Timeout", &o.Timeout, d.unit, 4*d.unit, d.lease+2*d.unit, engine.NoTimeout)
	vary(d, "a slow replica", &s.Takes, time.Millisecond, 20*time.Millisecond, d.unit/4)
	s.Options = o
	return s
}
