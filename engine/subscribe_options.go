package engine

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
)

// Guarantee says how often an event may reach a handler.
type Guarantee string

const (
	// AtLeastOnce retries after errors and lost workers. The default.
	AtLeastOnce Guarantee = "at-least-once"
	// AtMostOnce never starts a handler twice for one event, and never retries. That needs an
	// Options.HistoryRetention which exceeds the longest publication, and the longest time for
	// which all replicas are down just after a slow one.
	AtMostOnce Guarantee = "at-most-once"
)

// OffsetReset says where a new subscription begins. It has no effect once the group has one.
//
// By default, the groups of a deploy get the same events, whichever starts first. A topic's first
// groups begin with the events that no group has had, so a publisher may start before its
// consumers. A later one gets at least the events since any group that has first subscribed in the
// 15 minutes before it.
type OffsetReset string

const (
	// Latest begins with the events that become visible after the group's first Subscribe,
	// including those of transactions that were open then. If more than 10,000 events were
	// published in the seconds before, the group also gets the oldest of those.
	Latest OffsetReset = "latest"
	// Earliest begins with the oldest event that retention has kept.
	Earliest OffsetReset = "earliest"
)

// NoRetries, as MaxRetries, makes the first attempt the only one.
const NoRetries = -1

// NoRetryLimit, as MaxRetries, retries until the event succeeds or an operator skips it. From the
// 26th retry on, the wait is at least a second, also with [RetryAfter].
const NoRetryLimit = lifecycle.NoRetryLimit

// NoDelay, as RetryDelay, retries at once.
const NoDelay time.Duration = -1

// NoTimeout, as Timeout, lets a handler run for as long as it takes.
const NoTimeout time.Duration = -1

// retriesOfPulse is the default of a replica of Pulse, which may share the group.
const retriesOfPulse = 3

// SubscribeOptions configures a subscription. The zero value of a field selects its default.
//
// All fields but MaxConcurrency, Timeout and Replaces, together with Options.HistoryRetention and
// Options.ExpireUnfinished, are the group's policy. Its replicas must agree on it; see Version.
type SubscribeOptions struct {
	// Version numbers the policy. Raise it to change the policy: a higher version atomically
	// replaces the stored one, and running replicas follow when they next discover events. A
	// replica with a lower version adopts the stored policy. One with the same version and other
	// options is refused. Unordered, OrderByKey and Delivery cannot change, since attempts may be
	// running under the old rule: see Replaces. A shorter Options.EventRetention needs a higher
	// version too.
	//
	// So that a deploy can be rolled back, a lower version adopts no option that loses: neither
	// Options.ExpireUnfinished, nor a shorter retention, nor a MaxRetries that lets an ordered
	// topic pass a failure. The first two apply again within 15 minutes of its last replica's end,
	// if one of the higher version runs.
	//
	// Default 0, at most 1,000,000,000.
	Version int
	// Unordered lets the topic's events run concurrently. By default they run one at a time, in the
	// order in which the database received them, and an event that waits for its retry blocks the
	// topic.
	//
	// An event that takes five seconds or more to become visible can be delivered out of order.
	Unordered bool
	// OrderByKey orders the events of each PublishOptions.OrderingKey as those of an ordered topic,
	// across replicas, and lets different keys run concurrently. Events without a key share one.
	// After a final failure the key waits until an operator retries or dismisses that event. It
	// excludes Unordered.
	OrderByKey bool
	// OffsetReset says where a new group begins. Its type describes the default.
	OffsetReset OffsetReset
	// Delivery defaults to AtLeastOnce.
	Delivery Guarantee
	// MaxRetries is how many attempts may follow the first. Default 25, which with the other
	// defaults take about 13 hours. An ordered topic goes on after the last, so there the default
	// is NoRetryLimit. At most 1,000,000; NoRetries for none. Always none with AtMostOnce.
	MaxRetries int
	// RetryDelay is the wait before the second attempt. Default 1 s; NoDelay for none. It is
	// rounded down to milliseconds. One below 1 ms counts as 1 ms, and the backoff is then capped
	// at the longest wait that these options ask for.
	RetryDelay time.Duration
	// RetryMultiplier multiplies the wait before each further attempt. Default 2. Each wait is up
	// to a quarter longer, or at the cap up to a fifth shorter, so that events which have failed
	// together are not retried together.
	RetryMultiplier float64
	// MaxConcurrency is how many handlers of this topic run at once in this process. Default
	// Options.Workers; always 1 for an ordered topic.
	MaxConcurrency int
	// MaxRetryDelay caps the backoff. It must be at least RetryDelay and 1 ms. Default: an hour, or
	// RetryDelay if that is longer. At most 100 years.
	MaxRetryDelay time.Duration
	// Timeout cancels a handler's context, with the cause ErrHandlerTimeout. If the handler then
	// fails, its attempt has CodeHandlerTimeout and is retried as usual; it may snooze instead. The
	// context has no deadline, so its Err is context.Canceled: test context.Cause. Default
	// 30 minutes; NoTimeout for none.
	//
	// If it is not set, the engine gives up at the third timeout in a row: a handler that needs
	// longer would only repeat its work. The delivery fails. With NoRetryLimit, an ordered topic
	// waits for an operator instead, and other topics go on retrying. Any value that you set, even
	// 30 minutes, makes a timeout an ordinary failure, and tells Engine.Health that events may
	// wait that long for a handler.
	//
	// The time in which a guard of engine/idempotency waits does not count, and each rerun after a
	// write conflict starts anew.
	//
	// A handler counts as stuck after four lock timeouts with NoTimeout or if its guard still
	// waits, and a tenth of one after its context was cancelled. That is logged and metered. It
	// keeps its worker.
	Timeout time.Duration
	// Replaces names a consumer group from which this one takes over the topic, instead of
	// following OffsetReset. The group's first Subscribe pauses the old group, waits two of its
	// poll intervals and for its running handlers, and starts with exactly the events that it has
	// not finished. Their attempts count from 1 again, and guards know the old group's effects: see
	// Event.ConsumerGroups. It has no effect once this group is subscribed.
	//
	// An old replica that does not see the pause in time can handle an event that this group gets
	// too. If the old group has no subscription, the topic must have no events.
	Replaces string
}

func (o SubscribeOptions) withDefaults(workers int) (SubscribeOptions, error) {
	switch o.OffsetReset {
	case "":
		o.OffsetReset = Latest
	case Latest, Earliest:
	default:
		return o, &ConfigurationError{"SubscribeOptions.OffsetReset", o.OffsetReset, `"latest" or "earliest"`}
	}
	switch o.Delivery {
	case "":
		o.Delivery = AtLeastOnce
	case AtLeastOnce, AtMostOnce:
	default:
		return o, &ConfigurationError{"SubscribeOptions.Delivery", o.Delivery, `"at-least-once" or "at-most-once"`}
	}
	if o.Version < 0 || o.Version > 1_000_000_000 {
		return o, &ConfigurationError{"SubscribeOptions.Version", o.Version, "0 to 1000000000"}
	}
	o.Timeout = cmp.Or(o.Timeout, lifecycle.DefaultTimeout)
	if (o.Timeout < 0 && o.Timeout != NoTimeout) || o.Timeout > century {
		return o, &ConfigurationError{"SubscribeOptions.Timeout", o.Timeout, "positive and at most 100 years, or NoTimeout"}
	}
	if err := o.retryDefaults(); err != nil {
		return o, err
	}
	o.MaxConcurrency = cmp.Or(o.MaxConcurrency, workers)
	if o.MaxConcurrency < 1 || o.MaxConcurrency > 10_000 {
		return o, &ConfigurationError{"SubscribeOptions.MaxConcurrency", o.MaxConcurrency, "1 to 10000"}
	}
	if o.Unordered && o.OrderByKey {
		return o, &ConfigurationError{"SubscribeOptions.OrderByKey", true, "false with Unordered"}
	}
	if !o.Unordered && !o.OrderByKey {
		o.MaxConcurrency = 1
	}
	return o, nil
}

func (o *SubscribeOptions) retryDefaults() error {
	if o.Delivery == AtMostOnce {
		if o.MaxRetries > 0 {
			return &ConfigurationError{"SubscribeOptions.MaxRetries", o.MaxRetries, "0 or NoRetries with AtMostOnce"}
		}
		o.MaxRetries = NoRetries
	}
	switch {
	case o.MaxRetries == 0:
		o.MaxRetries = lifecycle.DefaultRetries
		o.MaxRetryDelay = cmp.Or(o.MaxRetryDelay, max(lifecycle.DefaultMaxDelay, o.RetryDelay))
	case o.MaxRetries == NoRetries:
		o.MaxRetries = 0
	case o.MaxRetries == NoRetryLimit:
	case o.MaxRetries < 0 || o.MaxRetries > 1_000_000:
		return &ConfigurationError{"SubscribeOptions.MaxRetries", o.MaxRetries, "NoRetries, NoRetryLimit, or 1 to 1000000"}
	}
	switch {
	case o.RetryDelay == 0:
		o.RetryDelay = time.Second
	case o.RetryDelay == NoDelay:
		o.RetryDelay = 0
	case o.RetryDelay < 0 || o.RetryDelay > century:
		return &ConfigurationError{"SubscribeOptions.RetryDelay", o.RetryDelay, "positive and at most 100 years, or NoDelay"}
	}
	o.RetryMultiplier = cmp.Or(o.RetryMultiplier, 2)
	if !(o.RetryMultiplier > 0) || math.IsInf(o.RetryMultiplier, 0) {
		return &ConfigurationError{"SubscribeOptions.RetryMultiplier", o.RetryMultiplier, "positive and finite"}
	}
	return o.validateLongestDelay()
}

func (o *SubscribeOptions) validateLongestDelay() error {
	minimum := max(o.RetryDelay, time.Millisecond)
	if o.MaxRetryDelay != 0 && (o.MaxRetryDelay < minimum || o.MaxRetryDelay > century) {
		return &ConfigurationError{"SubscribeOptions.MaxRetryDelay", o.MaxRetryDelay, fmt.Sprintf("%v to 100 years, or 0 for the default", minimum)}
	}
	return nil
}

// storedPolicy returns the group's policy. asked are the options before their defaults were filled
// in. The default retries are stored as an extension of Pulse's.
func (o SubscribeOptions) storedPolicy(asked SubscribeOptions, engine Options) lifecycle.Policy {
	var extension lifecycle.Extension
	if asked.MaxRetries == 0 && o.Delivery == AtLeastOnce {
		inForce := o.policy(engine.HistoryRetention)
		extension = lifecycle.Extension{MaxRetries: inForce.MaxRetries, MaxDelay: inForce.MaxDelay}
		o.MaxRetries, o.MaxRetryDelay = retriesOfPulse, asked.MaxRetryDelay
	}
	policy := o.policy(engine.HistoryRetention)
	policy.Extension = extension
	policy.Keeping = lifecycle.Keeping{
		EventRetention: storedDuration(engine.EventRetention), HistoryRetention: policy.Retention,
		// A deleted failure would free its key, and the events behind it would have expired.
		ExpireUnfinished: engine.ExpireUnfinished && !o.OrderByKey,
	}
	return policy
}

// policy rounds durations down to milliseconds, but a delay up if that would leave the multiplier
// nothing to grow.
func (o SubscribeOptions) policy(retention time.Duration) lifecycle.Policy {
	p := o.truncatedPolicy(retention)
	if o.RetryDelay <= 0 || p.RetryDelay > 0 {
		return p
	}
	// Without a cap, the multiplier would grow the rounding too.
	longest := min(o.longestBackoff(), float64(cmp.Or(o.MaxRetryDelay.Truncate(time.Millisecond), century)))
	p.RetryDelay = 1
	p.MaxDelay = max(1, int64(math.Ceil(longest/float64(time.Millisecond))))
	return p
}

// longestBackoff returns the wait before the last retry in nanoseconds, without MaxRetryDelay.
func (o SubscribeOptions) longestBackoff() float64 {
	return float64(o.RetryDelay) * math.Pow(o.RetryMultiplier, float64(o.MaxRetries-1))
}

// truncatedPolicy rounds each duration down to milliseconds.
func (o SubscribeOptions) truncatedPolicy(retention time.Duration) lifecycle.Policy {
	return lifecycle.Policy{
		Version:     int64(o.Version),
		Ordered:     !o.Unordered && !o.OrderByKey,
		ByKey:       o.OrderByKey,
		OffsetReset: string(o.OffsetReset),
		Delivery:    string(o.Delivery),
		MaxRetries:  int64(o.MaxRetries),
		RetryDelay:  o.RetryDelay.Milliseconds(),
		Multiplier:  o.RetryMultiplier,
		MaxDelay:    o.MaxRetryDelay.Milliseconds(),
		Retention:   storedDuration(retention),
	}
}

// storedDuration returns milliseconds, or -1 for KeepForever and NoTimeout. It is never zero, which
// stands for a value that no replica has stored.
func storedDuration(d time.Duration) int64 {
	if d < 0 {
		return lifecycle.KeepForever
	}
	return max(1, d.Milliseconds())
}

// storedTimeout is zero if the user has not chosen a Timeout, which Health tells from any value.
func storedTimeout(asked time.Duration) int64 {
	if asked == 0 {
		return 0
	}
	return storedDuration(asked)
}

// adopt copies the stored policy into the options.
func (o *SubscribeOptions) adopt(p lifecycle.Policy) {
	o.Version, o.OffsetReset, o.MaxRetries = int(p.Version), OffsetReset(p.OffsetReset), int(p.MaxRetries)
	o.RetryDelay, o.RetryMultiplier = time.Duration(p.RetryDelay)*time.Millisecond, p.Multiplier
	o.MaxRetryDelay = time.Duration(p.MaxDelay) * time.Millisecond
}
