package opsformat

// What is wrong with a topic. The command and each page of the console take their words from here,
// so they cannot name different causes. Each text continues the topic's name.

import (
	"strconv"

	"github.com/fencepost-sim/fencepost/engine/operate"
)

// Trouble says in a few words what is most wrong with a topic, or returns "". It has no IDs or
// keys.
func Trouble(t operate.TopicStatus) string {
	switch {
	case t.Group == "":
		return "has no group"
	case t.Paused:
		return "is paused"
	case t.Cause == operate.NoReplica:
		return t.Stuck
	case t.Cause == operate.NoWorker:
		return "gets no worker"
	case t.Cause == operate.HeldHead:
		return "waits for an operator"
	case t.Cause == operate.ClockSetBack:
		return "waits after a clock change"
	case t.Cause == operate.Unrecorded:
		return "has an unrecorded success"
	case t.Cause == operate.SlowHandler:
		return "has a slow handler"
	case t.Cause == operate.Delayed && t.ByKey:
		return "has a delayed key"
	case t.Cause == operate.Delayed:
		return blockedByDelay
	case t.Cause == operate.Failing && t.Ordered && t.Retrying > 0:
		return blockedByRetry
	case t.Cause == operate.Failing && t.ByKey:
		return "has a failing key"
	case t.Cause == operate.Failing:
		return "has only failures"
	case t.HeldKeyCount > 0:
		return has(t.HeldKeyCount, "held key", "held keys")
	case t.Abandoned > 0:
		return "has lost a worker"
	case t.Blocked() && t.Retrying > 0:
		return blockedByRetry
	case t.Blocked():
		return blockedByDelay
	case t.Retrying > 0:
		return Retrying(t.Retrying)
	case t.Failed > 0:
		return has(t.Failed, "failed delivery", "failed deliveries")
	}
	return ""
}

const (
	blockedByRetry = "is blocked by a retry"
	blockedByDelay = "is blocked by a delay"
)

// Holdup is the Trouble of a topic whose events wait, in full, with the event at which they do. It
// leaves out pauses and held keys, which have lines of their own.
func Holdup(t operate.TopicStatus) (text, eventID string) {
	switch {
	case t.Stuck != "" && t.Cause != operate.HeldKey:
		return t.Stuck, t.StuckEvent
	case t.Abandoned > 0:
		return "has lost a worker, whose attempt the next replica ends", ""
	case !t.Blocked():
		return "", ""
	case t.HeadDueAt.IsZero():
		return "is blocked by event " + t.Head, t.Head
	}
	return "is blocked by event " + t.Head + ", which is due at " + Time(t.HeadDueAt), t.Head
}

// Retrying says how many deliveries of a topic are retrying.
func Retrying(n int) string { return has(n, "retrying delivery", "retrying deliveries") }

// HeldKeys introduces the list of a topic's held keys, and says whether that has all.
func HeldKeys(t operate.TopicStatus) string {
	text := has(t.HeldKeyCount, "key that a failed delivery holds", "keys that failed deliveries hold")
	if len(t.HeldKeys) < t.HeldKeyCount {
		text += "; the first " + strconv.Itoa(len(t.HeldKeys)) + " are"
	}
	return text
}

func has(n int, one, several string) string {
	if n == 1 {
		return "has 1 " + one
	}
	return "has " + Count(n) + " " + several
}

// HoldsKey explains a failed delivery of a group that orders by key.
const HoldsKey = "This failure holds its ordering key. The key's later events wait, " +
	"and run once it is dismissed or a retry succeeds."

// StartReplica follows the cause NoReplica on the page of a delivery.
const StartReplica = "Before you act on this event, start a replica of the group, or check that it can write."
