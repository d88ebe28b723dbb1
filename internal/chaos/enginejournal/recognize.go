package enginejournal

// A worker that is not built on package engine, such as Pulse, names no step in its commands. This
// file recognizes the step from what a command does: its collection, its filter and its update.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Steps that Pulse takes, and the engine does not.
const (
	deliveryRead  store.Point = "delivery.read"
	deliveryTouch store.Point = "delivery.touch" // sets only updatedAt
	attemptKeep   store.Point = "attempt.keep"   // removes the expiry of a failed attempt
)

// signature describes the commands of a step by traits that they all have. See
// mongocmd.Traits.
type signature struct {
	point  store.Point
	traits string // separated by spaces
}

// signatures has the steps of each collection. The first that fits a command names it.
var signatures = map[string][]signature{
	"events": {
		{protocol.Publish, "creates"},
		{protocol.PublishVerify, "unset:verified"},
		{protocol.EventRestamp, "set:sequence"},
		{protocol.EventSettle, "unset:unsettled"},
		{protocol.EventDoubt, "set:unsettled"},
		{protocol.EventKeep, "set:keptUntil"},
		{protocol.EventDelete, "deletes"},
		{protocol.CollectScan, "reads where:keptUntil"},
		{protocol.EventRead, "reads equal:_id"},
		{protocol.DiscoveryFetch, "reads where:_id"},
		{protocol.DiscoveryScan, "reads"},
	},
	"subscriptions": {
		{protocol.SubscriptionFind, "reads equal:consumerGroup equal:topic"},
		{protocol.ReconcileDue, "reads stage:$lookup"},
		{protocol.HealthCheck, "reads"},
		{protocol.SubscriptionCreate, "creates"},
		{protocol.SubscriptionRetire, "set:successor"},
		{protocol.SubscriptionReplace, "set:configVersion"},
		{protocol.SubscriptionReplace, "set:pollIntervalMs"},
		{protocol.OrderLease, "set:orderedLockToken"},
		{protocol.OrderHeartbeat, "set:orderedLockedUntil"},
		{protocol.OrderRelease, "unset:orderedLockToken"},
		{protocol.CursorAdvance, "set:cursorSequence equal:discoveryLockToken"},
		{protocol.CursorAdvance, "set:cursorCreatedAt equal:discoveryLockToken"},
		{protocol.CursorSettle, "set:cursorSequence"},
		{protocol.CursorSettle, "set:cursorCreatedAt"},
		{protocol.DiscoveryLease, "set:discoveryLockToken"},
		{protocol.DiscoveryRenew, "set:discoveryLockedUntil"},
		{protocol.DiscoveryRelease, "unset:discoveryLockToken"},
		{protocol.DiscoveryMark, "set:discoveredAt"},
		{protocol.DiscoveryMark, "set:auditSequence"},
		{protocol.DiscoveryMark, "set:undiscovered.foundBy"},
		{protocol.ReconcileMark, "set:repairedUntil"},
		{protocol.CollectGap, "set:undiscovered"},
		{protocol.CollectGap, "set:expiringAt"},
	},
	"coordination": {
		{protocol.CollectLease, "set:lockToken"},
		{protocol.CollectRenew, "set:lockedUntil"},
		{protocol.ScheduleAdvance, "set:doneUntil"},
		{protocol.CollectRelease, "unset:lockToken"},
		{protocol.SubscriptionGroups, "reads"},
		{protocol.SubscriptionStart, "creates"},
	},
	"deliveries": {
		{protocol.DeliveryCreate, "creates"},
		{protocol.DeliverySucceed, "set:status=success"},
		{protocol.DeliveryFail, "set:status=error"},
		{protocol.KeyDequeue, "unset:queuedKey"},
		{protocol.RetentionDelivery, "set:expiresAt"},
		{protocol.RetentionDelivery, "deletes"},
		{protocol.RetentionScan, "reads where:updatedAt"},
		{deliveryTouch, "only:updatedAt"},
		{protocol.EventRead, "reads where:_id stage:$unionWith"},
		{protocol.ReconcileAttempts, "reads where:_id stage:$lookup"},
		{deliveryRead, "reads where:_id"},
		{protocol.OrderHead, "reads equal:topic equal:status"},
		{protocol.ReconcileScan, "reads where:topic"},
		{protocol.DiscoveryKnown, "reads"},
	},
	"history": {
		{protocol.OrderHandoff, "set:status=success set:lockToken"},
		{protocol.AttemptClaim, "set:lockToken creates"},
		{protocol.OrderClaim, "set:lockToken equal:_id"},
		{protocol.OrderClaim, "set:lockToken equal:deliveryId"},
		{protocol.AttemptClaim, "set:lockToken"},
		{protocol.AttemptCreate, "creates set:attempt=1"},
		{protocol.AttemptRetry, "creates"},
		{protocol.AttemptSucceed, "set:status=success"},
		{protocol.Reap, "set:status=error where:lockedUntil"},
		{protocol.AttemptFail, "set:status=error equal:lockToken"},
		{protocol.Reap, "set:status=error where:$expr where:lockToken"},
		{protocol.LeftoverEnd, "set:status=error where:$expr"},
		{protocol.AttemptFail, "set:status=error"},
		{protocol.AttemptHeartbeat, "set:lockedUntil"},
		{protocol.AttemptSnooze, "unset:lockToken set:nextAttemptAt"},
		{protocol.AttemptRelease, "unset:lockToken"},
		{protocol.AttemptRedate, "only:nextAttemptAt"},
		{protocol.RetentionAttempts, "set:expiresAt"},
		{protocol.RetentionAttempts, "deletes"},
		{attemptKeep, "unset:expiresAt"},
		{protocol.EventRead, "reads where:deliveryId stage:$unionWith"},
		{protocol.AttemptVerify, "reads equal:_id equal:lockToken"},
		{protocol.ReapScan, "reads where:lockedUntil"},
		{protocol.ReconcileAttempts, "reads where:deliveryId"},
		{protocol.AttemptScan, "reads where:topic"},
		{protocol.AttemptRead, "reads"},
	},
}

// kindOf returns the last part of a collection's name, which is a key of signatures if the
// collection belongs to the protocol.
func kindOf(collection string) string {
	return collection[strings.LastIndex(collection, ".")+1:]
}

// recognize returns the step that a command performs, or "".
func recognize(command store.Command) store.Point {
	traits := mongocmd.TraitsOf(command)
	lacks := func(trait string) bool { return !traits[trait] }
	for _, s := range signatures[kindOf(command.Collection)] {
		if !slices.ContainsFunc(strings.Fields(s.traits), lacks) {
			return s.point
		}
	}
	return ""
}

// IsStep reports whether a name is that of a step of the engine.
func IsStep(name string) bool { return stepNames()[name] }

var stepNames = sync.OnceValue(func() map[string]bool {
	names := map[string]bool{}
	for _, step := range protocol.Steps() {
		names[string(step.Point)] = true
	}
	return names
})

// IsMarker reports whether a command writes a marker of package enginemongo.
func IsMarker(c *mongocmd.Command) bool {
	if !c.InTransaction() {
		return false
	}
	does := mongocmd.TraitsOf(c.Command)
	return does["creates"] && does["set:deliveries"] && does["set:expiresAt"]
}

// Name returns the injection point of a command whose comment names no step. Outside the protocol's
// collections that is its kind. Within them it is the step that it is recognized as, or else its
// comment.
func (r *Recorder) Name(a *Actor, c *mongocmd.Command, kind string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	point := recognize(c.Command)
	if point == protocol.SubscriptionFind && !a.namesSteps {
		r.addPrefix(c.Collection)
	}
	switch {
	case r.foreign != "" || !r.owns(c.Collection):
		return kind
	case a.namesSteps: // the application reads the engine's collections
	case point != "":
		return string(point)
	case mongocmd.TraitsOf(c.Command)["set:lockToken"]: // the invariants would misjudge that lease
		r.foreign = fmt.Sprintf("it takes a lease with %q, as Pulse does from 4.5.14 on, and the protocol leases only attempts",
			c.Verb+" "+c.Collection)
	default:
		r.Unknown[c.Verb+" "+c.Collection]++
	}
	return string(c.Point)
}

// Foreign says why the workers do not follow the protocol. It is empty as long as they do.
func (r *Recorder) Foreign() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.foreign
}

// SetForeign gives such a reason, unless there is one.
func (r *Recorder) SetForeign(why string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.foreign = cmp.Or(r.foreign, why)
}

// Prefixes returns those of the protocol's collections.
func (r *Recorder) Prefixes() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.prefixes)
}

// addPrefix notes that the protocol's collections have the prefix of this one. The caller holds the
// lock.
func (r *Recorder) addPrefix(collection string) {
	if prefix := prefixOf(collection); prefix != "" && !slices.Contains(r.prefixes, prefix) {
		r.prefixes = append(r.prefixes, prefix)
	}
}

// Owns reports whether a collection is one of the protocol's.
func (r *Recorder) Owns(collection string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.owns(collection)
}

func (r *Recorder) owns(collection string) bool {
	return signatures[kindOf(collection)] != nil && slices.Contains(r.prefixes, prefixOf(collection))
}
