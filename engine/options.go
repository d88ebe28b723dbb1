package engine

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// KeepForever, as a retention, keeps documents until you delete them.
const KeepForever time.Duration = -1

// ChangeStreams says whether change streams wake the workers. They only shorten the wait: polling
// guarantees progress without them. It finds a slow write whose publisher has died only after up to
// three minutes, and within the limits under "Late events" in docs/engine/timing.md.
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

// Options configures an [Engine]. Store and ConsumerGroup are required. The zero value of any other
// field selects its default. Durations are rounded down to milliseconds.
type Options struct {
	// Store is the database, MongoDB 5.0 or newer, for example mongostore.New(database).
	Store store.Store
	// ConsumerGroup names the group of this process. Each group gets every event of its topics, and
	// its replicas share the work.
	ConsumerGroup string
	// CollectionPrefix precedes ".events", ".subscriptions", ".deliveries", ".history" and
	// ".coordination". Default "orionjs.pulse".
	CollectionPrefix string
	// PublishWithDefaults encodes the data of events with the defaults of package bson, not with
	// the database's registry and BSON options. Those still decode the events of other publishers.
	// Set it while some consumers lack them.
	PublishWithDefaults bool

	// EventRetention is how long an event is kept at least, after its publication and delay. The
	// longest applies among that of its publisher and those of the topic's groups. A group's is
	// the longest with which a replica of its SubscribeOptions.Version has subscribed. An event
	// stays beyond that until every group has finished it, and while its topic has no group.
	// Running engines delete it then, so a database without one keeps its events. Default 7 days;
	// KeepForever keeps every event.
	EventRetention time.Duration
	// HistoryRetention is how long a delivery and its attempts are kept after it has succeeded, or
	// was skipped or dismissed. A failed one stays until it is retried or dismissed. It must exceed
	// the longest publication: if a publisher gets its reply later than that, its event is
	// delivered again. Below an hour, polling cannot find the late event of a dead publisher.
	// Any running engine deletes it then. Default 7 days; KeepForever keeps all history.
	HistoryRetention time.Duration
	// ExpireUnfinished loses this group's work to bound the storage, as Pulse does: the group holds
	// no event beyond its retention, and its failed deliveries go after HistoryRetention. It costs
	// no other group an event. In a publisher, it lets the events of a topic without a group go.
	// It does not apply to a topic that the group orders by key. It is part of the group's policy,
	// so raise SubscribeOptions.Version to change it.
	ExpireUnfinished bool
	// PollInterval is how often a process scans for work and runs recovery without a notification.
	// Default 3 s, at least 1 ms, at most 24 h.
	PollInterval time.Duration
	// LockTimeout is how long a lease lasts without a heartbeat. It must comfortably exceed every
	// expected process pause and database outage. Default 30 s, at least 30 ms, at most 24 h.
	LockTimeout time.Duration
	// Workers is how many handlers run at once in this process. Default 4, at most 10,000.
	//
	// So that slow handlers cannot take all workers, a spare one serves only a topic that has none.
	// By default, each of the second to fifth topic adds a spare worker to the 4. If you set
	// Workers, the last of them is spare in a process with several topics, unless each concurrent
	// topic has its own SubscribeOptions.MaxConcurrency.
	Workers int
	// ChangeStreams defaults to ChangeStreamsAuto.
	ChangeStreams ChangeStreams
	// LegacyWindow is the largest clock skew between publishers that use the legacy Pulse library
	// before 4.4, whose events are ordered by their own clocks. Add the longest time that one may
	// take to store an event: one that arrives later can be missed. Without such publishers it has
	// no effect. Default 10 minutes, at least 1 s, at most 24 h.
	LegacyWindow time.Duration
	// DiscoveryBatch is how many events one scan turns into deliveries. Default 100, at most
	// 10,000.
	DiscoveryBatch int
	// ReconcileBatch is how many pending deliveries each poll checks for what a crash has left half
	// done. If more are pending, it also checks all that have changed, in pages of 20 times that
	// size. Default 25, at most 10,000.
	ReconcileBatch int

	// Logger gets a line when the engine starts and stops, a warning for each failed attempt and
	// stuck handler, and an error for each delivery that has failed permanently. Default:
	// slog.Default().
	Logger *slog.Logger
	// OnError gets the errors of background work, such as lost leases and failed database calls. It
	// must not block, or end its goroutine as T.Fatal does. A panic in it is ignored. Default: log
	// the error to Logger.
	OnError func(error)

	// Meter and Tracer enable OpenTelemetry metrics ("fencepost.…"), and a span around each
	// publication and each handler. The trace context travels in the event's headers. They must not
	// block, since the engine's other tasks wait for them. Default: none.
	Meter  metric.Meter
	Tracer trace.Tracer

	// Host provides clocks, tasks and IDs; simulations replace it. Default host.New.
	Host host.Host
}

const (
	defaultPrefix  = "orionjs.pulse"
	oneDay         = 24 * time.Hour
	minLockTimeout = 30 * time.Millisecond
	century        = lifecycle.MaxDuration
)

func (o Options) withDefaults() (Options, error) {
	if o.Store == nil {
		return o, &ConfigurationError{"Options.Store", nil, "a store, for example mongostore.New(database)"}
	}
	if strings.TrimSpace(o.ConsumerGroup) == "" {
		return o, &ConfigurationError{"Options.ConsumerGroup", o.ConsumerGroup, "a name that is not blank"}
	}
	o.CollectionPrefix = cmp.Or(o.CollectionPrefix, defaultPrefix)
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
	if err := cmp.Or(
		defaultRetention("Options.EventRetention", &o.EventRetention),
		defaultRetention("Options.HistoryRetention", &o.HistoryRetention),
		defaultDuration("Options.PollInterval", &o.PollInterval, lifecycle.DefaultPollInterval, time.Millisecond),
		defaultDuration("Options.LockTimeout", &o.LockTimeout, 30*time.Second, minLockTimeout),
		defaultDuration("Options.LegacyWindow", &o.LegacyWindow, protocol.DefaultLegacyWindow, time.Second),
		defaultCount("Options.Workers", &o.Workers, 4),
		defaultCount("Options.DiscoveryBatch", &o.DiscoveryBatch, 100),
		defaultCount("Options.ReconcileBatch", &o.ReconcileBatch, 25),
	); err != nil {
		return o, err
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.OnError == nil {
		logger, group := o.Logger, o.ConsumerGroup
		o.OnError = func(err error) { logger.Error("fencepost", "group", group, "error", err) }
	}
	if o.Host == nil {
		o.Host = host.New(host.Options{})
	}
	return o, nil
}

// defaultRetention, like the two functions below, fills in a default and validates the value.
func defaultRetention(field string, value *time.Duration) error {
	switch {
	case *value == 0:
		*value = lifecycle.DefaultRetention
	case *value == KeepForever:
	case *value < 0 || *value > century:
		return &ConfigurationError{field, *value, "positive and at most 100 years, or KeepForever"}
	}
	return nil
}

func defaultDuration(field string, value *time.Duration, byDefault, minimum time.Duration) error {
	*value = cmp.Or(*value, byDefault)
	if *value < minimum || *value > oneDay {
		return &ConfigurationError{field, *value, fmt.Sprintf("%v to %v", minimum, oneDay)}
	}
	*value = value.Truncate(time.Millisecond)
	return nil
}

func defaultCount(field string, value *int, byDefault int) error {
	*value = cmp.Or(*value, byDefault)
	if *value < 1 || *value > 10_000 {
		return &ConfigurationError{field, *value, "1 to 10000"}
	}
	return nil
}
