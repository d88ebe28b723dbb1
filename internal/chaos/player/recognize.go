package player

// A worker that is not built on package engine, such as Pulse, names no step in its commands. This
// file recognizes the step from what a command does: its collection, its filter and its update.

import (
	"fmt"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Steps that Pulse takes, and the engine does not.
const (
	deliveryRead  store.Point = "delivery.read"
	deliveryTouch store.Point = "delivery.touch" // sets only updatedAt
	attemptKeep   store.Point = "attempt.keep"   // removes the expiry of a failed attempt
)

// signature describes the commands of a step by traits that they all have. See traitsOf.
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
	traits := traitsOf(command)
	lacks := func(trait string) bool { return !traits[trait] }
	for _, s := range signatures[kindOf(command.Collection)] {
		if !slices.ContainsFunc(strings.Fields(s.traits), lacks) {
			return s.point
		}
	}
	return ""
}

// traits is the set of things that a command does:
//
//	reads, creates  it is a query; it inserts or upserts
//	where:F         its filter names the field
//	equal:F         its filter compares the field with one string
//	set:F, set:F=V  it writes the field; it writes that constant
//	only:F          it writes no other field
//	null:F          it sets the field to null
//	unset:F         it removes the field
//	stage:S         its aggregation has the stage
type traits map[string]bool

func traitsOf(command store.Command) traits {
	t := traits{"creates": command.Kind == store.Insert || command.Upsert, "deletes": command.Kind == store.Delete}
	if command.Kind == store.Find || command.Kind == store.Aggregate {
		t["reads"] = true
		t.addFilter(command.Filter)
		t.addStages(command.Pipeline)
		return t
	}
	for _, inserted := range command.Documents {
		t.addFields(inserted)
	}
	own := store.Statement{Filter: command.Filter, Update: command.Update, Pipeline: command.Pipeline}
	for _, statement := range append([]store.Statement{own}, command.Statements...) {
		t["creates"] = t["creates"] || statement.Upsert
		t.addFilter(statement.Filter)
		t.addUpdate(statement.Update)
		for _, stage := range statement.Pipeline {
			t.addUpdate(stage)
		}
	}
	return t
}

func (t traits) addFilter(filter bson.D) {
	for _, field := range filter {
		t["where:"+field.Key] = true
		if _, ok := field.Value.(string); ok {
			t["equal:"+field.Key] = true
		}
	}
}

func (t traits) addStages(pipeline []bson.D) {
	for i, stage := range pipeline {
		for _, operator := range stage {
			t["stage:"+operator.Key] = true
		}
		if filter, ok := document.Get(stage, "$match").(bson.D); ok && i == 0 {
			t.addFilter(filter)
		}
	}
}

// addUpdate takes an update document, or a stage of an update's pipeline.
func (t traits) addUpdate(update bson.D) {
	for _, operator := range update {
		fields, _ := operator.Value.(bson.D)
		if operator.Key != "$unset" {
			t.addFields(fields)
			continue
		}
		for _, field := range fields {
			t["unset:"+field.Key] = true
		}
		names, _ := operator.Value.(bson.A)
		for _, name := range names {
			t[fmt.Sprint("unset:", name)] = true
		}
	}
}

func (t traits) addFields(fields bson.D) {
	for _, field := range fields {
		t["set:"+field.Key] = true
		switch field.Value.(type) {
		case string, int32, int64, float64:
			t[fmt.Sprint("set:", field.Key, "=", field.Value)] = true
		case nil:
			t["null:"+field.Key] = true
		}
	}
	if len(fields) == 1 {
		t["only:"+fields[0].Key] = true
	}
}
