package engine

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
)

// news is what the coordinator waits for.
type news struct {
	*core
	work *work

	signal    host.Signal
	ready     bool // there may be something to discover
	announced []announcement
	due       []dueAttempt  // ascending
	retryAt   time.Duration // monotonic time at which to become ready, or zero
}

// wake says that there may be something to discover.
func (n *news) wake() {
	n.ready = true
	n.signal.Broadcast()
}

// announcement says that an event is stored.
type announcement struct {
	topic   *topicState
	eventID string
}

// announce wakes the coordinator for an event that discovery may not have seen.
func (n *news) announce(topic *topicState, eventID string) {
	n.announced = append(n.announced, announcement{topic, eventID})
	n.signal.Broadcast()
}

// gatherNoMore has announced events looked for at once, since a worker has nothing else to do.
func (n *news) gatherNoMore() {
	if len(n.announced) > 0 {
		n.signal.Broadcast()
	}
}

// forgetSeen drops the announcements that came during a pass and of events that the pass has seen.
// Of many it drops none: looking once more is cheaper than looking them up.
func (n *news) forgetSeen() {
	if len(n.announced) > discovery.FewSeen {
		return
	}
	n.announced = slices.DeleteFunc(n.announced, func(a announcement) bool {
		isIt := func(at cursor) bool { return at.EventID == a.eventID }
		return slices.ContainsFunc(a.topic.Seen, isIt) || slices.ContainsFunc(a.topic.legacy.Seen, isIt)
	})
}

// dueAttempt is a retry that this process has made, and that nobody can claim yet.
type dueAttempt struct {
	at    time.Duration // on the monotonic clock
	topic *topicState
}

// dueIn says that an attempt of the topic becomes claimable after the duration, so that a retry
// need not wait for a poll.
func (n *news) dueIn(wait time.Duration, topic *topicState) {
	due := dueAttempt{n.host.Monotonic() + wait, topic}
	at, _ := slices.BinarySearchFunc(n.due, due, func(a, b dueAttempt) int { return cmp.Compare(a.at, b.at) })
	n.due = slices.Insert(n.due, at, due)
	n.due = n.due[:min(len(n.due), mostDue)]
	if at == 0 {
		n.signal.Broadcast()
	}
}

// mostDue is how many retries are remembered. Polling finds the others.
const mostDue = 10_000

// fallDue wakes the workers for what has become claimable by now, and asks for a scan that is due.
func (n *news) fallDue() {
	now := n.host.Monotonic()
	if n.retryAt != 0 && n.retryAt <= now {
		n.ready, n.retryAt = true, 0
	}
	for len(n.due) > 0 && n.due[0].at <= now {
		n.work.claimable(n.due[0].topic, 1)
		n.due = n.due[1:]
	}
}
