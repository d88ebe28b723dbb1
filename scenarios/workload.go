package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	coreworld "github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// Order is the data of the events that workloads publish.
type Order struct {
	Number int
	// Generation counts the handlers that led to the event: zero if a publisher published it.
	Generation int
	// Wait is set in a workload with a Codec, which stores it in another unit than the default.
	Wait time.Duration `bson:",omitempty"`
}

// These headers repeat the data, so that a handler can check that it got what was published.
const (
	numberHeader = "number"
	waitHeader   = "wait"
)

// matches reports whether the order is the one that the headers repeat.
func (o Order) matches(headers map[string]string) bool {
	want := o.headers().Headers
	return headers[numberHeader] == want[numberHeader] && headers[waitHeader] == want[waitHeader]
}

func (o Order) headers() engine.PublishOptions {
	headers := map[string]string{numberHeader: strconv.Itoa(o.Number)}
	if o.Wait != 0 {
		headers[waitHeader] = o.Wait.String()
	}
	return engine.PublishOptions{Headers: headers}
}

// Workload describes what the processes of a run do, apart from the faults. It is plain data, so
// that it can be generated at random. A zero field means the default that its comment names.
type Workload struct {
	// Groups is how many consumer groups there are: "billing", "shipping", … Default 1. Those after
	// the first do not retry, and do not publish.
	Groups int
	// Replicas is how many processes consume in each group. Those of the first are named worker-1,
	// worker-2, …; the others are prefixed with their group. Default 1.
	Replicas int
	// Partial makes each replica skip one topic. It has no effect with fewer than two replicas or
	// topics.
	Partial bool
	// Standby is how many processes consume besides those of the variant.
	Standby int
	// Workers, LockTimeout, PollInterval, HistoryRetention, EventRetention, DiscoveryBatch and
	// ReconcileBatch are options of their engines.
	Workers          int
	LockTimeout      time.Duration
	PollInterval     time.Duration
	HistoryRetention time.Duration
	EventRetention   time.Duration
	DiscoveryBatch   int
	ReconcileBatch   int
	// GroupRetention is the EventRetention of the replicas. Default: that of the publishers.
	GroupRetention time.Duration
	// ExpireUnfinished is the option of all engines. ExpiringPublishers gives it only to the
	// publishers, and ExpiringReplica only to the first replica, which then write TTLs as Pulse
	// does.
	ExpireUnfinished, ExpiringPublishers, ExpiringReplica bool
	// ExpiringGroups gives that option to the groups after the first.
	ExpiringGroups bool
	// Sizes shrinks pages, batches and queues of the engines, as in {"audit-page": 2}. Package
	// internal/protocol/sizes has the names. Default: the sizes of production.
	Sizes map[string]int
	// RecordsSizes puts each crossing of a size into the journal, although no size is shrunk.
	RecordsSizes bool
	// ClientTimeout limits each database command, unless it goes through the driver, whose timers
	// are real. Default: none; in a Scenario, RecommendedTimeout.
	ClientTimeout time.Duration
	// SecondPoll is the PollInterval of every second replica. Default: that of the others.
	SecondPoll time.Duration
	// Mixed gives every second replica a third of the LockTimeout, as in the middle of a rollout.
	Mixed bool
	// LongerRetention is the EventRetention of every replica but the first, with the same Version.
	LongerRetention time.Duration
	// PulseLike makes the first replica of each group store deliveries as Pulse 4.4.3 does.
	PulseLike bool
	// Keyed gives each publication a key, which a restarted publisher uses again.
	Keyed bool
	// KeyedEven gives one only to the events with even numbers, so that a batch has both kinds.
	KeyedEven bool
	// Prefix is the prefix of the collections' names. Default: the engine's.
	Prefix string
	// Topics are subscribed to by every replica, and published to by every publisher. Default: one
	// topic, "order.created".
	Topics []TopicLoad
	// Guard is the handlers' idempotency guard. Default: Unguarded.
	Guard Guard
	// GuardLease is how long a claim in Redis lasts. Default 30 s.
	GuardLease time.Duration
	// SweepEvery is the interval of the guards' sweepers. Default: no sweeper.
	SweepEvery time.Duration
	// Publishers is how many processes publish: publisher, publisher-2, … Default 1.
	Publishers int
	// LegacyPublishers is how many of them, from the first, publish events without a sequence, as
	// old releases do. LegacyWindow is an option of the engines.
	LegacyPublishers int
	LegacyWindow     time.Duration
	// PublishAt is when publishing begins. Default 0.
	PublishAt time.Duration
	// TransactionFor makes the first publisher use transactions that stay open this long. Default:
	// no transaction.
	TransactionFor time.Duration
	// Latest makes new subscriptions begin with what is published after them. Default: with the
	// oldest event.
	Latest bool
	// DefaultStart leaves OffsetReset unset instead.
	DefaultStart bool
	// RollAt is when worker-1 closes while the others continue, as in a rolling deployment.
	// Default: never.
	RollAt time.Duration
	// Patience is the timeout of that Close, after which worker-1 exits. Default: none.
	Patience time.Duration
	// Deploy makes all replicas close at RollAt, except the Standby ones, which start then.
	Deploy bool
	// ReplaceAt is when two processes of a new group start, successor-1 and successor-2. It
	// replaces the first group, and is ordered where that is not, and the reverse. An ordered topic
	// with OrderingKeys becomes ordered by key. Default: never.
	ReplaceAt time.Duration
	// ReplaceTwice makes successor-3, of a third group, replace the new group as soon as that has
	// subscribed. It is ordered where the first group is.
	ReplaceTwice bool
	// Aftermath follows the takeover. It needs ReplaceAt, and excludes ReplaceTwice, RollBackFor
	// and OperateAt. Default: none.
	Aftermath Aftermath
	// SuccessorPoll is the PollInterval of the new group. Default: that of the others.
	SuccessorPoll time.Duration
	// RollBackFor interrupts the takeover at ReplaceAt just before its last write. The process
	// "rollback" then resumes the first group, which runs this long until the successors start.
	// With RemoveCopies it also removes the new group. Default: no rollback.
	RollBackFor  time.Duration
	RemoveCopies bool
	// OperateAt is when the process "operator" begins to skip, pause, resume and retry in the first
	// topic. Default: never.
	OperateAt time.Duration
	// ReviewAt is when the process "operator" instead retries the failed deliveries of the first
	// group, or with Dismisses dismisses them. Default: never.
	ReviewAt  time.Duration
	Dismisses bool
	// Codec is how the processes' clients encode data. Default: as package bson does.
	Codec Codec
	// LeaveAt is when worker-1 unsubscribes from everything, to subscribe again a lock timeout
	// later. Default: never.
	LeaveAt time.Duration
	// Upgrade gives the last replica of each group a newer policy, with one more retry and a longer
	// delay. UpgradeAt is when it starts. Default: with the others.
	Upgrade   bool
	UpgradeAt time.Duration
	// UpgradeRetention is the HistoryRetention of the newer policy. Default: that of the others.
	UpgradeRetention time.Duration
	// Audit makes every replica check Health, History and Backlog after it subscribes, and try
	// subscriptions that must be refused: a duplicate, and one after Close.
	Audit bool
	// HealthEvery is the interval in which every replica calls Health, for I20. Default: never.
	HealthEvery time.Duration
	// JoinAt is when the consumers start. Default 0.
	JoinAt time.Duration
	// LaterGroupsAt is when the groups after the first start. Default: with the first.
	LaterGroupsAt time.Duration
	// GroupsApart is how much later the third group starts than the second. Default 0.
	GroupsApart time.Duration
	// LaterGroupsTake is how long their handlers take. Default: as long as those of the first.
	LaterGroupsTake time.Duration
	// Surge checks that no fault has cost a replica a worker. When everything is delivered and the
	// faults have ended, the first publisher stores as many events as each topic can run at once.
	// Their handlers wait for each other, and I8 is violated if they wait in vain.
	Surge bool
	// Trickle makes a publisher store two more events in the first topic whenever a process
	// crashes, or an action of the plan closes, unsubscribes or takes over.
	Trickle bool
	// StayFor is how long the processes keep running after everything is delivered. Default 0.
	StayFor time.Duration
	// RunUntil is the earliest time at which a run ends because everything is delivered. Default 0.
	RunUntil time.Duration
	// CloseAt is when the processes close, even if handlers are running. Default: when everything
	// is delivered.
	CloseAt time.Duration
	// Through selects how the engines reach the database. Default: ThroughModel.
	Through Through
	// MongoDB is the release that the database behaves as, like "5.0". Default: the newest.
	MongoDB string
	// Calls is a script of calls of the API, one per line; see package internal/enginetest/calls.
	// It brings its own processes, so of the other fields only CloseAt and MongoDB apply. Default:
	// none.
	Calls []string
	// Fleet spells out each process, in place of the fields that describe processes, options and
	// topics. It needs a CloseAt. Default: none.
	Fleet []Process

	bug       Bug
	operators *operators
	actions   *actions
	surge     *surge         // nil without Surge
	numbers   map[string]int // order number by event ID, once Publish has returned
}

// TopicLoad is the load on one topic.
type TopicLoad struct {
	Name    string
	Options engine.SubscribeOptions
	Events  int
	// Together is how many events one publication stores. Default 1.
	Together int
	// Pause is the time between two publications.
	Pause time.Duration
	// Delay is that of the events with odd numbers.
	Delay time.Duration
	// DelayAll gives it to the others too.
	DelayAll bool
	// OrderingKeys is how many ordering keys there are. Each in turn gets two consecutive events,
	// and then two events have none. Default: no event has one.
	OrderingKeys int
	// Stays leaves the topic with the first group when a successor takes over the others.
	Stays bool
	Do    Work
	// Crowd is further work in the topic. Default: none.
	Crowd Crowd
}

// OrderingKey returns the ordering key of the event with the number, or "".
func (t TopicLoad) OrderingKey(number int) string {
	turn := (number - 1) / 2 % (max(0, t.OrderingKeys) + 1)
	if turn >= t.OrderingKeys {
		return ""
	}
	return fmt.Sprint("customer-", turn+1)
}

// isOrdered reports whether all events of the topic run one at a time.
func (t TopicLoad) isOrdered() bool { return !t.Options.Unordered && !t.Options.OrderByKey }

// withOrderingKey adds a key to the options, and repeats it in a header for the invariants.
func withOrderingKey(options engine.PublishOptions, key string) engine.PublishOptions {
	if key != "" {
		options.OrderingKey = key
		options.Headers[protocol.OrderingKeyHeader] = key
	}
	return options
}

// groupNames are the consumer groups.
var groupNames = []string{"billing", "shipping", "audit"}

func (w Workload) withDefaults() Workload {
	w.Groups = min(max(1, w.Groups), len(groupNames))
	if w.Guard == "" {
		w.Guard = Unguarded
	}
	w.Replicas, w.Publishers = max(1, w.Replicas), max(1, w.Publishers)
	// Parallel worlds share the original.
	if w.Topics = slices.Clone(w.Topics); len(w.Topics) == 0 {
		w.Topics = []TopicLoad{{}}
	}
	for i := range w.Topics {
		topic := &w.Topics[i]
		if topic.Name == "" {
			topic.Name = "order.created"
		}
		switch {
		case w.DefaultStart:
			topic.Options.OffsetReset = ""
		case w.Latest:
			topic.Options.OffsetReset = engine.Latest
		default:
			topic.Options.OffsetReset = engine.Earliest
		}
		topic.Events = max(1, topic.Events)
	}
	return w
}

// Build adds the workload's processes to a world. done reports whether all its events have been
// delivered.
func (w Workload) Build(world *sim.World) (done func(*sim.World) bool) {
	if len(w.Calls) > 0 {
		return w.buildCalls(world)
	}
	if len(w.Fleet) > 0 {
		return w.buildFleet(world)
	}
	w = w.withDefaults()
	w.numbers, w.operators = map[string]int{}, &operators{}
	w.actions = &actions{world: coreworld.Of(world), documents: world.Documents, idle: map[string]func(context.Context) error{}}
	if w.Surge {
		w.surge = &surge{workload: w, world: world}
	}
	for g := range w.Groups {
		if g == 0 && w.Aftermath != "" {
			world.Expect(successorGroup)
			continue
		}
		world.Expect(groupNames[g])
		for i := range w.Replicas {
			r := replica{Workload: w, group: g, number: i}
			world.Add(r.name(), r.consume)
		}
	}
	if w.ReplaceAt > 0 {
		for i := range 2 {
			world.Add(successorName(i), replica{Workload: w, number: i}.succeed)
		}
		if w.ReplaceTwice {
			world.Add("successor-3", replica{Workload: w}.succeedAgain)
		}
	}
	w.addOperators(world)
	publishers := make([]progress, w.Publishers)
	var clients *mongodriver.Clients
	if w.TransactionFor > 0 { // only transactions need the driver
		clients = mongodriver.In(world)
	}
	for i := range publishers {
		name := "publisher"
		if i > 0 {
			name = fmt.Sprintf("publisher-%d", i+1)
		}
		publishers[i].name, publishers[i].number = name, i
		publishers[i].published = make([]int, len(w.Topics))
		publishers[i].legacy, publishers[i].first = i < w.LegacyPublishers, i == 0
		world.Add(name, func(ctx context.Context, p *sim.Process) error { return w.publish(ctx, p, clients, &publishers[i]) })
	}
	nextCrowd := len(w.Topics)
	if w.hasCrowd() {
		nextCrowd = 0
		world.Add("crowd", func(ctx context.Context, p *sim.Process) error { return w.publishCrowds(ctx, p, &nextCrowd) })
	}
	w.addActions(world)
	ended := &sim.Ended{}
	deliveredAt := time.Duration(-1)
	delivered := func() bool {
		busy := nextCrowd < len(w.Topics) || slices.ContainsFunc(publishers, func(p progress) bool { return !p.finished })
		return !busy && !w.operators.busy && !w.actions.isBusy() && w.delivered(world, ended)
	}
	if w.Surge {
		w.surge.delivered = delivered
	}
	return func(world *sim.World) bool {
		if world.Now() < w.RunUntil || (w.Surge && !w.surge.finished()) || !delivered() {
			return false
		}
		if deliveredAt < 0 {
			deliveredAt = world.Now()
			if !w.keepsForever() {
				deliveredAt += w.cursorDelay()
			}
		}
		return world.Now() >= max(deliveredAt, world.LastFault())+w.StayFor
	}
}

func (w Workload) options(group int) engine.Options {
	return engine.Options{
		ConsumerGroup:    groupNames[group],
		Workers:          w.Workers,
		LockTimeout:      w.LockTimeout,
		PollInterval:     w.PollInterval,
		HistoryRetention: w.HistoryRetention,
		EventRetention:   cmp.Or(w.GroupRetention, w.EventRetention),
		ExpireUnfinished: w.ExpireUnfinished || (w.ExpiringGroups && group > 0),
		DiscoveryBatch:   w.DiscoveryBatch,
		ReconcileBatch:   w.ReconcileBatch,
		LegacyWindow:     w.LegacyWindow,
		CollectionPrefix: w.Prefix,
	}
}

// delivered reports whether every event has completed in every group, and history with a brief
// retention is gone. A deleted event only needs its existing deliveries to complete. An event that
// waits behind the failed head of its ordering key cannot complete, and is not awaited.
func (w Workload) delivered(world *sim.World, ended *sim.Ended) bool {
	prefix := cmp.Or(w.Prefix, defaultPrefix)
	for _, delivery := range world.Documents(prefix + ".deliveries") {
		group, event := document.Text(delivery, "consumerGroup"), document.Text(delivery, "eventId")
		isReplaced := w.isReplacedGroup(group) && !w.stays(document.Text(delivery, "topic"))
		if !w.settled(delivery) && !isReplaced && !ended.Held(world, group, event) {
			return false
		}
	}
	if w.finalGroup() != groupNames[0] && !w.allSubscribed(world, ended, w.finalGroup()) {
		return false
	}
	mayOmit := w.Latest || (w.DefaultStart && w.LaterGroupsAt > 0)
	for _, event := range world.Documents(prefix + ".events") {
		for g, group := range groupNames[:w.Groups] {
			id, topic := document.Text(event, "_id"), document.Text(event, "topic")
			if g == 0 && w.Aftermath != "" {
				group = successorGroup
			}
			isOver := func(group string) bool { return ended.Has(world, group, id) || ended.Held(world, group, id) }
			inherited := g == 0 && (isOver(successorGroup) || isOver(thirdGroup))
			if !isOver(group) && !inherited &&
				(!mayOmit || !ended.Subscribed(world, group, topic) || ended.Newer(world, group, topic, id)) {
				return false
			}
		}
	}
	return true
}

// cursorDelay is how long a run goes on after its last delivery, so that the cursors pass it.
func (w Workload) cursorDelay() time.Duration {
	// An idle cluster's time moves every ten seconds, and a rescan follows within a poll.
	stamped := 20*time.Second + cmp.Or(w.PollInterval, 3*time.Second)
	if w.LegacyPublishers > 0 {
		return stamped + cmp.Or(w.LegacyWindow, protocol.DefaultLegacyWindow)
	}
	return stamped
}

// briefRetention is the longest retention of history whose end a run awaits.
const briefRetention = time.Minute

func (w Workload) settled(delivery bson.D) bool {
	goesSoon := 0 < w.HistoryRetention && w.HistoryRetention <= briefRetention && (!w.Upgrade || w.UpgradeRetention == 0)
	return document.Text(delivery, "status") != "pending" && (!goesSoon || document.Has(delivery, "expiresAt"))
}

func (w Workload) keepsForever() bool {
	return w.HistoryRetention == engine.KeepForever || (w.Upgrade && w.UpgradeRetention == engine.KeepForever)
}
