// Package protocol has the names that the engine, the simulation and the invariants share: the
// steps of the protocol, which are its injection points.
package protocol

import (
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// The steps of the protocol. Each Store call carries the one that it performs.
const (
	ListCollections  store.Point = "startup.collections.list"
	CreateCollection store.Point = "startup.collection.create"
	ListIndexes      store.Point = "startup.indexes.list"
	CreateIndexes    store.Point = "startup.indexes.create"
	TryServer        store.Point = "startup.try"
	Hello            store.Point = "startup.hello"

	Publish       store.Point = "event.publish"
	PublishVerify store.Point = "event.verify"
	PublishStamps store.Point = "event.stamps"
	EventRestamp  store.Point = "event.restamp"
	EventSettle   store.Point = "event.settle"
	EventDoubt    store.Point = "event.doubt"

	// The collector deletes what is finished and past its retention, under a lease.
	CollectLease      store.Point = "collect.lease"
	CollectRenew      store.Point = "collect.renew"
	CollectRelease    store.Point = "collect.release"
	CollectExpiring   store.Point = "collect.expiring"
	CollectTopics     store.Point = "collect.topics"
	CollectGap        store.Point = "collect.gap"
	CollectScan       store.Point = "collect.scan"
	CollectDeliveries store.Point = "collect.deliveries"
	EventKeep         store.Point = "event.keep"
	EventDelete       store.Point = "event.delete"

	ScheduleAdvance store.Point = "schedule.advance"

	SubscriptionFind    store.Point = "subscription.find"
	SubscriptionGroups  store.Point = "subscription.groups"
	SubscriptionLatest  store.Point = "subscription.latest"
	SubscriptionStart   store.Point = "subscription.start"
	SubscriptionCreate  store.Point = "subscription.create"
	SubscriptionReplace store.Point = "subscription.replace"

	// A new group takes over from the one that it replaces.
	SubscriptionRetire   store.Point = "subscription.retire"
	SubscriptionHandover store.Point = "subscription.handover"
	SubscriptionInherit  store.Point = "subscription.inherit"

	DiscoveryScan    store.Point = "discovery.scan"
	DiscoveryLate    store.Point = "discovery.late"
	DiscoveryLegacy  store.Point = "discovery.legacy"
	DiscoveryFetch   store.Point = "discovery.fetch"
	DiscoveryLease   store.Point = "discovery.lease"
	DiscoveryRenew   store.Point = "discovery.renew"
	DiscoveryKnown   store.Point = "discovery.known"
	DiscoveryAsk     store.Point = "discovery.ask"
	DiscoveryRelease store.Point = "discovery.release"
	CursorAdvance    store.Point = "cursor.advance"
	CursorSettle     store.Point = "cursor.settle"
	DiscoveryMark    store.Point = "discovery.mark"
	DiscoveryKeep    store.Point = "discovery.keep"

	DeliveryCreate store.Point = "delivery.create"
	AttemptCreate  store.Point = "attempt.create"

	AttemptScan    store.Point = "attempt.scan"
	AttemptClaim   store.Point = "attempt.claim"
	EventRead      store.Point = "event.read"
	AttemptRelease store.Point = "attempt.release"
	AttemptSnooze  store.Point = "attempt.snooze"
	AttemptRedate  store.Point = "attempt.redate"

	// In a group that orders by key, only the head of each key has an attempt.
	KeyHeads   store.Point = "key.heads"
	KeyDequeue store.Point = "key.dequeue"
	KeyYield   store.Point = "key.yield"

	OrderPeek    store.Point = "order.peek"
	OrderLease   store.Point = "order.lease"
	OrderHead    store.Point = "order.head"
	OrderClaim   store.Point = "order.claim"
	OrderHandoff store.Point = "order.handoff" // attempt.succeed, then order.claim of the next event
	OrderRelease store.Point = "order.release"

	AttemptHeartbeat store.Point = "attempt.heartbeat"
	OrderHeartbeat   store.Point = "order.heartbeat"

	AttemptSucceed  store.Point = "attempt.succeed"
	AttemptFail     store.Point = "attempt.fail"
	AttemptVerify   store.Point = "attempt.verify"
	AttemptRead     store.Point = "attempt.read"
	DeliverySucceed store.Point = "delivery.succeed"
	DeliveryFail    store.Point = "delivery.fail"
	AttemptRetry    store.Point = "attempt.retry"

	RetentionScan     store.Point = "retention.scan"
	RetentionEvents   store.Point = "retention.events"
	RetentionAttempts store.Point = "retention.attempts"
	RetentionDelivery store.Point = "retention.delivery"

	ReapScan     store.Point = "reap.scan"
	Reap         store.Point = "attempt.reap"
	ReapDelivery store.Point = "reap.delivery"

	ReconcileScan     store.Point = "reconcile.scan"
	ReconcileDue      store.Point = "reconcile.due"
	ReconcileAttempts store.Point = "reconcile.attempts"
	ReconcileChanges  store.Point = "reconcile.changes"
	ReconcileMark     store.Point = "reconcile.mark"

	LeftoverScan       store.Point = "leftover.scan"
	LeftoverDeliveries store.Point = "leftover.deliveries"
	LeftoverEnd        store.Point = "leftover.end"

	StreamOpen store.Point = "stream.open"

	HistoryFind  store.Point = "history.find"
	BacklogCount store.Point = "backlog.count"
	HealthCheck  store.Point = "health.check"
)

// Step describes one step of the protocol.
type Step struct {
	Point store.Point
	// Write is set if the step changes the database. A crash is injected before a step, after it
	// was applied but before the reply, or after the reply. For a read the last two leave the same
	// state.
	Write bool
	// Left describes the state after a crash right after the step, and what repairs it. It is empty
	// for reads.
	Left string
}

var steps = []Step{
	{Point: ListCollections},
	{CreateCollection, true, "a collection without indexes; the next start creates them"},
	{Point: ListIndexes},
	{CreateIndexes, true, "some indexes; the next start creates the rest"},
	{Point: TryServer},
	{Point: Hello},

	{Publish, true, "a stored event whose publisher did not hear of it; it is delivered"},
	{PublishVerify, true, "nothing"},
	{Point: PublishStamps},
	{EventRestamp, true, "an event that is found by its new stamp"},
	{EventSettle, true, "an event that keeps its stamp; discovery finds it"},
	{EventDoubt, true, "a marked event; discovery finds it"},
	{CollectLease, true, "the collector's lease; it expires"},
	{CollectRenew, true, "the collector's renewed lease; it expires"},
	{CollectRelease, true, "nothing"},
	{Point: CollectExpiring},
	{Point: CollectTopics},
	{CollectGap, true, "a note of missed events; a replica of their group reports it"},
	{Point: CollectScan},
	{Point: CollectDeliveries},
	{EventKeep, true, "nothing"},
	{EventDelete, true, "nothing"},

	{ScheduleAdvance, true, "nothing"},

	{Point: SubscriptionFind},
	{Point: SubscriptionGroups},
	{Point: SubscriptionLatest},
	{SubscriptionStart, true, "a start without a group; the next Subscribe takes it"},
	{SubscriptionCreate, true, "a subscription without a consumer; the next Subscribe adopts it"},
	{SubscriptionReplace, true, "a newer policy without a consumer of its own; the others follow it"},
	{SubscriptionRetire, true, "a paused group without a successor; the next Subscribe goes on"},
	{Point: SubscriptionHandover},
	{SubscriptionInherit, true, "deliveries without a subscription; the next Subscribe goes on"},

	{Point: DiscoveryScan},
	{Point: DiscoveryLate},
	{Point: DiscoveryLegacy},
	{Point: DiscoveryFetch},
	{DiscoveryLease, true, "a discovery lease; it expires"},
	{DiscoveryRenew, true, "a renewed discovery lease; it expires"},
	{Point: DiscoveryKnown},
	{Point: DiscoveryAsk},
	{DiscoveryRelease, true, "nothing"},
	{CursorAdvance, true, "nothing"},
	{CursorSettle, true, "nothing"},
	{DiscoveryMark, true, "nothing"},
	{DiscoveryKeep, true, "events that are kept a little longer"},

	{DeliveryCreate, true, "a delivery without attempt 1; reconciliation or rediscovery creates it"},
	{AttemptCreate, true, "materialized events behind an old cursor; rediscovery finds them and goes on"},

	{Point: AttemptScan},
	{AttemptClaim, true, "a leased attempt that nobody runs; it expires and is reaped"},
	{Point: EventRead},
	{AttemptRelease, true, "nothing"},
	{AttemptSnooze, true, "an attempt that is due later; a poll finds it"},
	{AttemptRedate, true, "attempts that are due; a poll finds them"},

	{Point: KeyHeads},
	{KeyDequeue, true, "a key whose head has no attempt; reconciliation creates it"},
	{KeyYield, true, "an attempt that is due later; a poll finds it"},

	{Point: OrderPeek},
	{OrderLease, true, "an ordering lease; the topic waits until it expires"},
	{Point: OrderHead},
	{OrderClaim, true, "an ordering lease and a leased attempt; both expire"},
	{OrderHandoff, true, "a successful attempt under a pending delivery, and a leased attempt of the next event"},
	{OrderRelease, true, "nothing"},

	{AttemptHeartbeat, true, "a renewed lease; it expires and is reaped"},
	{OrderHeartbeat, true, "a renewed ordering lease; it expires"},

	{AttemptSucceed, true, "a successful attempt under a pending delivery; reconciliation finishes the delivery"},
	{AttemptFail, true, "a failed attempt under a pending delivery; reconciliation creates the next one or ends the delivery"},
	{Point: AttemptVerify},
	{Point: AttemptRead},
	{DeliverySucceed, true, "nothing"},
	{DeliveryFail, true, "nothing"},
	{AttemptRetry, true, "nothing"},

	{Point: RetentionScan},
	{Point: RetentionEvents},
	{RetentionAttempts, true, "a finished delivery without its attempts; the collector deletes it"},
	{RetentionDelivery, true, "nothing"},

	{Point: ReapScan},
	{Reap, true, "a lost attempt under a pending delivery; reconciliation creates the next one or ends the delivery"},
	{Point: ReapDelivery},

	{Point: ReconcileScan},
	{Point: ReconcileDue},
	{Point: ReconcileAttempts},
	{Point: ReconcileChanges},
	{ReconcileMark, true, "nothing"},

	{Point: LeftoverScan},
	{Point: LeftoverDeliveries},
	{LeftoverEnd, true, "nothing"},

	{Point: StreamOpen},

	{Point: HistoryFind},
	{Point: BacklogCount},
	{Point: HealthCheck},
}

// Steps returns every step at which the engine calls its Store, in protocol order. The caller may
// modify the slice.
func Steps() []Step { return slices.Clone(steps) }

// JoinsTransaction reports whether a command belongs in a transaction of the engine's caller. A
// publication does, and so does a command that is no step of a replica: it is an operator's, or the
// caller's own. Other steps could abort the transaction, and their writes must outlast it.
func JoinsTransaction(command store.Command) bool {
	switch command.Point {
	case Publish, PublishStamps:
		return true
	case OperatorRead: // A transaction refuses $unionWith, which only the overview needs.
		return !slices.ContainsFunc(command.Pipeline, func(stage bson.D) bool { return document.Has(stage, "$unionWith") })
	}
	return !slices.ContainsFunc(steps, func(step Step) bool { return step.Point == command.Point })
}

// The steps around user code.
const (
	HandlerStart = "handler.start" // a crash before it: the handler did not start
	Effect       = "effect.perform"
	HandlerEnd   = "handler.end"
)

// UserSteps lists the steps around user code, in order.
var UserSteps = []string{HandlerStart, Effect, HandlerEnd}

// AdviceMark, in the error of a workload's handler, is followed by "never" or a duration.
const AdviceMark = "; workload asks to retry: "

// Snoozed begins the error with which a handler snoozes. A duration follows it.
const Snoozed = "fencepost: snoozed for "

// TimeoutRemark is the remark in which a workload's handler repeats its timeout.
const TimeoutRemark = "has a timeout of"

// The remarks of a workload around a call of Health. The detail of the first is the group, and that
// of the second the topics that the result names, with spaces between them.
const (
	AsksHealth  = "calls Health for group"
	HealthNames = "is told by Health of the stuck topics"
)

// NoDeadlinesRemark is the remark of a simulated store that cannot give up a silent call.
const NoDeadlinesRemark = "has a store without deadlines"

// DelayHeader is the header in which a workload repeats the delay of a publication.
const DelayHeader = "workload-delay"

// KeyHeader is the header in which a workload repeats the key of a publication.
const KeyHeader = "workload-key"

// OrderingKeyHeader is the header in which a workload repeats the ordering key of a publication.
const OrderingKeyHeader = "workload-ordering-key"

// Undiscovered marks the error with which the engine reports events that a group has missed.
const Undiscovered = "may have expired before group"

// KeyReused marks the error with which the engine refuses other data under a known key.
const KeyReused = "key reused with other data"

// Panicked marks the error with which the engine reports its own panic.
const Panicked = "panic in the engine"

// PollerTask is the name of the task that makes an engine's polls.
const PollerTask = "coordinator"

// SkippedPolls is for how long a simulated engine may skip the polls of an idle world, at that time
// of the run. In the first three hours it makes them all.
func SkippedPolls(now time.Duration) time.Duration {
	if now < 3*time.Hour {
		return 0
	}
	return min(now/4, 6*time.Hour)
}
