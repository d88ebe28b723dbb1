package engine

import (
	"fmt"
	"log/slog"
	"math"
	"strings"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// KeepForever, as a retention, keeps documents until somebody deletes them.
const KeepForever time.Duration = -1

// ChangeStreams says whether change streams wake the workers. They only shorten the wait: polling
// guarantees progress without them.
type ChangeStreams string

const (
	// ChangeStreamsAuto uses them where the topology supports them (replica sets and sharded
	// clusters). The default.
	ChangeStreamsAuto ChangeStreams = "auto"
	// ChangeStreamsRequired makes Open fail where they are not supported.
	ChangeStreamsRequired ChangeStreams = "required"
	// ChangeStreamsDisabled only polls.
	ChangeStreamsDisabled ChangeStreams = "disabled"
)

// Options configures an Engine. Store and ConsumerGroup are required; the zero value of every other
// field is the default that its comment names. Durations are rounded down to milliseconds.
type Options struct {
	// Store is the database, MongoDB 5.0 or newer, for example mongostore.New(database).
	Store store.Store
	// ConsumerGroup names the group that this process belongs to. Every group gets every event of
	// its topics once.
	ConsumerGroup string
	// CollectionPrefix is put before ".events", ".subscriptions", ".deliveries" and ".history".
	// Default "orionjs.pulse".
	CollectionPrefix string

	// EventRetention counts from publication. Default 7 days; KeepForever turns it off. Give all
	// processes the same value: by its own, a consumer that was away reports events that are gone.
	EventRetention time.Duration
	// HistoryRetention counts from the moment a delivery ends, for the delivery and all its
	// attempts. It must be longer than any publication can take: a publisher that hears later than
	// that has its event delivered again. Default 7 days; KeepForever turns it off.
	HistoryRetention time.Duration
	// PollInterval is how often a process looks for work and for things to repair when nothing
	// wakes it. Default 3 s, at least 1 ms, at most 24 h.
	PollInterval time.Duration
	// LockTimeout is how long a lease lasts without a heartbeat. It must comfortably exceed every
	// expected pause of the process and every expected loss of the database. Default 30 s, at least
	// 30 ms, at most 24 h.
	LockTimeout time.Duration
	// Workers is how many handlers run at once in this process. Default 4, at most 10,000.
	Workers int
	// ChangeStreams defaults to ChangeStreamsAuto.
	ChangeStreams ChangeStreams
	// LegacyWindow is how far the clocks of those publishers may be apart whose events have no
	// sequence: Pulse before 4.4. It costs nothing as long as there are none. Default 10 minutes,
	// at least 1 s, at most 24 h.
	LegacyWindow time.Duration
	// DiscoveryBatch is how many events one scan materializes. Default 100, at most 10,000.
	DiscoveryBatch int
	// ReconcileBatch is how many deliveries one step of recovery examines; a pass takes up to eight
	// steps. Default 25, at most 10,000.
	ReconcileBatch int

	// Logger gets a line when the engine starts and stops, a warning for each failed attempt, and
	// an error for each delivery that has failed for good. Default: slog.Default().
	Logger *slog.Logger
	// OnError gets every error that no caller gets: lost leases, failed database calls. It must not
	// block, nor end its goroutine, as T.Fatal of a test does. If it panics, the panic is dropped.
	// Default: an error to Logger.
	OnError func(error)

	// Meter and Tracer are OpenTelemetry's, for metrics ("fencepost.…") and for a span around each
	// publication and each handler. The trace of a publication goes on in its handlers: it travels
	// in the event's headers. Default: none. They are called while the engine's other tasks wait,
	// and must not block.
	Meter  metric.Meter
	Tracer trace.Tracer

	// Host is the machine. Default host.New: goroutines, the wall clock, UUIDv7.
	Host host.Host

	// Deprecated: ignored. Publishers detect events that become visible late.
	VisibilityWindow time.Duration
}

const (
	defaultPrefix = "orionjs.pulse"
	week          = 7 * 24 * time.Hour
	oneDay        = 24 * time.Hour
	shortestLock  = 30 * time.Millisecond
	century       = 100 * 365 * 24 * time.Hour
)

func (o Options) withDefaults() (Options, error) {
	if o.Store == nil {
		return o, &ConfigurationError{"Options.Store", nil, "a store, for example mongostore.New(database)"}
	}
	if strings.TrimSpace(o.ConsumerGroup) == "" {
		return o, &ConfigurationError{"Options.ConsumerGroup", o.ConsumerGroup, "a name that is not blank"}
	}
	if o.CollectionPrefix == "" {
		o.CollectionPrefix = defaultPrefix
	}
	if strings.TrimSpace(o.CollectionPrefix) == "" || strings.ContainsAny(o.CollectionPrefix, "$\x00") {
		return o, &ConfigurationError{"Options.CollectionPrefix", o.CollectionPrefix, "a name that is not blank, without $ or NUL"}
	}
	switch o.ChangeStreams {
	case "":
		o.ChangeStreams = ChangeStreamsAuto
	case ChangeStreamsAuto, ChangeStreamsRequired, ChangeStreamsDisabled:
	default:
		return o, &ConfigurationError{"Options.ChangeStreams", o.ChangeStreams, `"auto", "required" or "disabled"`}
	}
	for _, err := range []error{
		retentionTime("Options.EventRetention", &o.EventRetention),
		retentionTime("Options.HistoryRetention", &o.HistoryRetention),
		duration("Options.PollInterval", &o.PollInterval, 3*time.Second, time.Millisecond),
		duration("Options.LockTimeout", &o.LockTimeout, 30*time.Second, shortestLock),
		duration("Options.LegacyWindow", &o.LegacyWindow, 10*time.Minute, time.Second),
		count("Options.Workers", &o.Workers, 4),
		count("Options.DiscoveryBatch", &o.DiscoveryBatch, 100),
		count("Options.ReconcileBatch", &o.ReconcileBatch, 25),
	} {
		if err != nil {
			return o, err
		}
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.OnError == nil {
		logger, group := o.Logger, o.ConsumerGroup
		o.OnError = func(err error) { logger.Error("fencepost", "group", group, "error", err) }
	}
	if o.Host == nil {
		o.Host = newRealHost()
	}
	return o, nil
}

func retentionTime(field string, value *time.Duration) error {
	switch {
	case *value == 0:
		*value = week
	case *value == KeepForever:
	case *value < 0 || *value > century:
		return &ConfigurationError{field, *value, "KeepForever, or above zero and at most 100 years"}
	}
	return nil
}

func duration(field string, value *time.Duration, byDefault, least time.Duration) error {
	if *value == 0 {
		*value = byDefault
	}
	if *value < least || *value > oneDay {
		return &ConfigurationError{field, *value, fmt.Sprintf("%v to %v", least, oneDay)}
	}
	*value = value.Truncate(time.Millisecond)
	return nil
}

func count(field string, value *int, byDefault int) error {
	if *value == 0 {
		*value = byDefault
	}
	if *value < 1 || *value > 10_000 {
		return &ConfigurationError{field, *value, "1 to 10000"}
	}
	return nil
}

// Guarantee says how often an event may reach a handler.
type Guarantee string

const (
	// AtLeastOnce retries after errors and lost workers. The default.
	AtLeastOnce Guarantee = "at-least-once"
	// AtMostOnce never starts a handler twice for one event, and never retries.
	AtMostOnce Guarantee = "at-most-once"
)

// OffsetReset says where a new subscription begins. It has no effect once the group has one.
type OffsetReset string

const (
	// Latest begins with what becomes visible after the group has first subscribed: also an event
	// whose transaction was open at that moment. If more than 10,000 events came within the last
	// seconds before, it gets the oldest of those, too. The default.
	Latest OffsetReset = "latest"
	// Earliest begins with the oldest event that retention has kept.
	Earliest OffsetReset = "earliest"
)

// NoRetries, as MaxRetries, makes the first attempt the only one.
const NoRetries = -1

// NoDelay, as RetryDelay, retries at once.
const NoDelay time.Duration = -1

// SubscribeOptions configures a subscription. All replicas of a consumer group must agree on
// everything but MaxConcurrency, and on Options.HistoryRetention; see Version. The zero value of
// each field is the default that its comment names.
type SubscribeOptions struct {
	// Version counts the changes of what the replicas must agree on. Replicas with the same version
	// and other options are refused. A higher version replaces what is stored, in one write; a
	// replica with a lower one, such as one that is still to be deployed anew, takes what is stored
	// instead of its own. Running replicas follow when they discover the next events. Unordered and
	// Delivery cannot change: attempts that run under the old rule cannot be called back, so that
	// takes another consumer group. Default 0, at most 1,000,000,000.
	Version int
	// Unordered lets events of the topic run beside each other. By default they run one at a time,
	// in the order in which the database received them, and an event that waits for its retry holds
	// up the topic.
	//
	// An event that the database shows five seconds or more after it has received it can come last.
	Unordered bool
	// OffsetReset defaults to Latest.
	OffsetReset OffsetReset
	// Delivery defaults to AtLeastOnce.
	Delivery Guarantee
	// MaxRetries is how many attempts may follow the first. Default 3, at most 1,000,000; NoRetries
	// for none. Always none with AtMostOnce.
	MaxRetries int
	// RetryDelay is the wait before the second attempt. Default 1 s; NoDelay for none.
	RetryDelay time.Duration
	// RetryMultiplier multiplies the wait before each further attempt. Default 2. The longest wait
	// may not exceed 100 years. An event whose worker is lost twice waits for up to a lock timeout
	// more: see "Poison events" in the package's README.
	RetryMultiplier float64
	// MaxConcurrency is how many handlers of this topic run at once in this process. Default
	// Options.Workers; always 1 for an ordered topic.
	MaxConcurrency int
	// MaxRetryDelay caps the backoff. It must be at least RetryDelay and 1 ms. Default: no cap.
	MaxRetryDelay time.Duration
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
	if err := o.retryDefaults(); err != nil {
		return o, err
	}
	if o.MaxConcurrency == 0 {
		o.MaxConcurrency = workers
	}
	if o.MaxConcurrency < 1 || o.MaxConcurrency > 10_000 {
		return o, &ConfigurationError{"SubscribeOptions.MaxConcurrency", o.MaxConcurrency, "1 to 10000"}
	}
	if !o.Unordered {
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
		o.MaxRetries = 3
	case o.MaxRetries == NoRetries:
		o.MaxRetries = 0
	case o.MaxRetries < 0 || o.MaxRetries > 1_000_000:
		return &ConfigurationError{"SubscribeOptions.MaxRetries", o.MaxRetries, "NoRetries, or 1 to 1000000"}
	}
	switch {
	case o.RetryDelay == 0:
		o.RetryDelay = time.Second
	case o.RetryDelay == NoDelay:
		o.RetryDelay = 0
	case o.RetryDelay < 0:
		return &ConfigurationError{"SubscribeOptions.RetryDelay", o.RetryDelay, "NoDelay, or above zero"}
	}
	if o.RetryMultiplier == 0 {
		o.RetryMultiplier = 2
	}
	if !(o.RetryMultiplier > 0) || math.IsInf(o.RetryMultiplier, 0) {
		return &ConfigurationError{"SubscribeOptions.RetryMultiplier", o.RetryMultiplier, "a finite number above zero"}
	}
	if o.MaxRetryDelay != 0 {
		if least := max(o.RetryDelay, time.Millisecond); o.MaxRetryDelay < least || o.MaxRetryDelay > century {
			return &ConfigurationError{"SubscribeOptions.MaxRetryDelay", o.MaxRetryDelay, fmt.Sprintf("%v to 100 years, or 0 for no cap", least)}
		}
		return nil
	}
	grows := o.MaxRetries - 1 // so many times
	wait := float64(o.RetryDelay) * math.Pow(o.RetryMultiplier, float64(grows))
	if o.MaxRetries > 0 && o.RetryDelay > 0 && !(wait <= float64(century)) {
		return &ConfigurationError{"SubscribeOptions.RetryDelay and RetryMultiplier",
			fmt.Sprintf("%v × %v^%d", o.RetryDelay, o.RetryMultiplier, grows), "a longest wait of at most 100 years"}
	}
	return nil
}

// keptForever is how a policy says KeepForever.
const keptForever = -1

func (o SubscribeOptions) policy(retention time.Duration) policy {
	p := policy{
		version:     int64(o.Version),
		ordered:     !o.Unordered,
		offsetReset: string(o.OffsetReset),
		delivery:    string(o.Delivery),
		maxRetries:  int64(o.MaxRetries),
		retryDelay:  o.RetryDelay.Milliseconds(),
		multiplier:  o.RetryMultiplier,
		maxDelay:    o.MaxRetryDelay.Milliseconds(),
		retention:   max(1, retention.Milliseconds()),
	}
	if retention == KeepForever {
		p.retention = keptForever
	}
	return p
}

// adopt takes the stored policy over into the options.
func (o *SubscribeOptions) adopt(p policy) {
	o.Version, o.OffsetReset, o.MaxRetries = int(p.version), OffsetReset(p.offsetReset), int(p.maxRetries)
	o.RetryDelay, o.RetryMultiplier = time.Duration(p.retryDelay)*time.Millisecond, p.multiplier
	o.MaxRetryDelay = time.Duration(p.maxDelay) * time.Millisecond
}
