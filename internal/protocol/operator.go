package protocol

import "github.com/fencepost-sim/fencepost/engine/store"

// The steps of an operator's actions. A run without an operator reaches none of them.
const (
	OperatorRead store.Point = "operator.read"
	RetryReopen  store.Point = "operator.retry.reopen"
	RetryKeep    store.Point = "operator.retry.keep"
	RetryAttempt store.Point = "operator.retry.attempt"
	SkipAttempt  store.Point = "operator.skip.attempt"
	SkipDelivery store.Point = "operator.skip.delivery"
	TopicPause   store.Point = "operator.pause"
	TopicResume  store.Point = "operator.resume"
)

// OperatorSteps lists the steps of operator actions. An action's first write commits it, and any
// replica can do the rest.
func OperatorSteps() []Step {
	return []Step{
		{Point: OperatorRead},
		{RetryReopen, true, "a pending delivery whose attempts can expire; reconciliation keeps them"},
		{RetryKeep, true, "a pending delivery without its next attempt; reconciliation creates it"},
		{RetryAttempt, true, "nothing"},
		{SkipAttempt, true, "a skipped attempt under a pending delivery; reconciliation ends it"},
		{SkipDelivery, true, "a terminal delivery without retention dates; reconciliation sets them"},
		{TopicPause, true, "nothing"},
		{TopicResume, true, "nothing"},
	}
}
