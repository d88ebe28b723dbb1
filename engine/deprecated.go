package engine

import (
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Delivery says how often an event may reach a handler.
//
// Deprecated: use [Guarantee].
type Delivery = Guarantee

// MostCounted is where Backlog stops counting.
//
// Deprecated: use [MaxBacklogCount].
const MostCounted = MaxBacklogCount

// The injection points of the protocol.
//
// Deprecated: fault plans name points by their text, such as "attempt.claim".
const (
	PointListCollections     = protocol.ListCollections
	PointCreateColl          = protocol.CreateCollection
	PointListIndexes         = protocol.ListIndexes
	PointCreateIndexes       = protocol.CreateIndexes
	PointHello               = protocol.Hello
	PointPublish             = protocol.Publish
	PointSubscriptionFind    = protocol.SubscriptionFind
	PointSubscriptionLatest  = protocol.SubscriptionLatest
	PointSubscriptionCreate  = protocol.SubscriptionCreate
	PointSubscriptionReplace = protocol.SubscriptionReplace
	PointDiscoveryScan       = protocol.DiscoveryScan
	PointDiscoveryLate       = protocol.DiscoveryLate
	PointDiscoveryLegacy     = protocol.DiscoveryLegacy
	PointDiscoveryFetch      = protocol.DiscoveryFetch
	PointDiscoveryLease      = protocol.DiscoveryLease
	PointDiscoveryKnown      = protocol.DiscoveryKnown
	PointDiscoveryRelease    = protocol.DiscoveryRelease
	PointCursorAdvance       = protocol.CursorAdvance
	PointCursorSettle        = protocol.CursorSettle
	PointDiscoveryMark       = protocol.DiscoveryMark
	PointDeliveryCreate      = protocol.DeliveryCreate
	PointAttemptCreate       = protocol.AttemptCreate
	PointAttemptClaim        = protocol.AttemptClaim
	PointEventRead           = protocol.EventRead
	PointAttemptRelease      = protocol.AttemptRelease
	PointOrderPeek           = protocol.OrderPeek
	PointOrderLease          = protocol.OrderLease
	PointOrderHead           = protocol.OrderHead
	PointOrderClaim          = protocol.OrderClaim
	PointOrderRelease        = protocol.OrderRelease
	PointAttemptHeartbeat    = protocol.AttemptHeartbeat
	PointOrderHeartbeat      = protocol.OrderHeartbeat
	PointAttemptSucceed      = protocol.AttemptSucceed
	PointAttemptFail         = protocol.AttemptFail
	PointAttemptVerify       = protocol.AttemptVerify
	PointDeliverySucceed     = protocol.DeliverySucceed
	PointDeliveryFail        = protocol.DeliveryFail
	PointAttemptRetry        = protocol.AttemptRetry
	PointRetentionAttempts   = protocol.RetentionAttempts
	PointRetentionDelivery   = protocol.RetentionDelivery
	PointReap                = protocol.Reap
	PointReapDelivery        = protocol.ReapDelivery
	PointReconcileScan       = protocol.ReconcileScan
	PointReconcileUndated    = protocol.ReconcileUndated
	PointReconcileAttempts   = protocol.ReconcileAttempts
	PointLeftoverScan        = protocol.LeftoverScan
	PointLeftoverDeliveries  = protocol.LeftoverDeliveries
	PointLeftoverEnd         = protocol.LeftoverEnd
	PointStreamOpen          = protocol.StreamOpen
	PointHistoryFind         = protocol.HistoryFind
)

// Step describes one step of the protocol.
//
// Deprecated: see [Points].
type Step struct {
	Point store.Point
	Write bool   // the step changes the database
	Left  string // what a crash after the step leaves behind
}

// Points returns every step at which the engine calls its Store.
//
// Deprecated: explore.Windows lists the points that a run reaches.
func Points() (steps []Step) {
	for _, step := range protocol.Steps() {
		steps = append(steps, Step(step))
	}
	return steps
}
