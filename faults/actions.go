package faults

import "slices"

// The calls of the engine's API that a plan of package scenarios can put at any step.
const (
	Publish     Kind = "publish"      // publishes one more event
	Subscribe   Kind = "subscribe"    // subscribes again at once
	Unsubscribe Kind = "unsubscribe"  // unsubscribes for a while
	Close       Kind = "close"        // closes the engine, and restarts its process
	TakeOver    Kind = "take-over"    // lets a new group replace the first one
	PauseTopic  Kind = "pause-topic"  // pauses the first topic for a while
	SkipEvent   Kind = "skip-event"   // skips an event, and retries it later
	RetryEvents Kind = "retry-events" // retries the failed events
)

// Actions lists those. A plan has and shrinks one as it does a fault, but it excuses nothing. At
// the position before, the step waits until the action has done all that takes no time. At after,
// the two race.
var Actions = []Entry{
	action(Publish, "the process publishes one more event", ""),
	action(Subscribe, "the replica subscribes again, after it has unsubscribed if need be", ""),
	action(Unsubscribe, "the replica unsubscribes, and comes back", "away for"),
	action(Close, "the replica closes its engine, and restarts", "waits at most"),
	{Kind: TakeOver, What: "as many replicas of a new group start, which replaces the first",
		Positions: []Position{Before, After}, Span: "each after another", Zero: "all at once", Shrinks: "remove; first occurrence"},
	action(PauseTopic, "an operator pauses the first topic, and resumes it", "paused for"),
	action(SkipEvent, "an operator skips its last event, and retries it", "retried after"),
	action(RetryEvents, "an operator retries its failed events, as soon as there are any", "waits at most"),
}

func action(kind Kind, what, span string) Entry {
	return Entry{Kind: kind, What: what, Positions: []Position{Before, After}, Span: span, Shrinks: "remove; first occurrence"}
}

// IsAction reports whether a kind is one of [Actions].
func (k Kind) IsAction() bool {
	return slices.ContainsFunc(Actions, func(e Entry) bool { return e.Kind == k })
}
