package protocol

import (
	"strings"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// The steps of an operator's actions. A run without an operator reaches none of them.
const (
	OperatorRead  store.Point = "operator.read"
	RetryEvents   store.Point = "operator.retry.events"
	RetryReopen   store.Point = "operator.retry.reopen"
	RetryKeep     store.Point = "operator.retry.keep"
	RetryAttempt  store.Point = "operator.retry.attempt"
	RetryNow      store.Point = "operator.retry.now"
	SkipAttempt   store.Point = "operator.skip.attempt"
	SkipDelivery  store.Point = "operator.skip.delivery"
	Dismiss       store.Point = "operator.dismiss"
	TopicPause    store.Point = "operator.pause"
	TopicResume   store.Point = "operator.resume"
	RemoveBegin   store.Point = "operator.remove.begin"
	RemoveHistory store.Point = "operator.remove.history"
	RemoveEnd     store.Point = "operator.remove.end"
)

// OperatorReread repeats a read on the other side of a guard's transaction. As a point of its own,
// it does not shift the occurrences of OperatorRead that kept plans name.
const OperatorReread store.Point = "operator.reread"

// OperatorSteps lists the steps of operator actions. One write commits an action, and any
// replica can do the rest. A removed group has no replicas, so the operator repeats that action.
func OperatorSteps() []Step {
	return []Step{
		{Point: OperatorRead},
		{RetryEvents, true, "events that are kept a little longer"},
		{RetryReopen, true, "a pending delivery whose attempts can expire; reconciliation keeps them"},
		{RetryKeep, true, "a pending delivery without its next attempt; reconciliation creates it"},
		{RetryAttempt, true, "nothing"},
		{RetryNow, true, "an attempt that is due; a poll finds it"},
		{SkipAttempt, true, "a skipped attempt under a pending delivery; reconciliation ends it"},
		{SkipDelivery, true, "a terminal delivery without retention dates; reconciliation sets them"},
		{Dismiss, true, "a terminal delivery without retention dates; reconciliation sets them"},
		{TopicPause, true, "nothing"},
		{TopicResume, true, "nothing"},
		{RemoveBegin, true, "a subscription that cannot be resumed; the operator removes it again"},
		{RemoveHistory, true, "part of its history; the operator removes it again"},
		{RemoveEnd, true, "nothing"},
	}
}

// IsOperatorStep reports whether the point is that of an operator's command.
func IsOperatorStep(point store.Point) bool { return strings.HasPrefix(string(point), "operator.") }
