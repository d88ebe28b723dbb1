package engine

import (
	"context"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// A change stream tells every process of every event, and one of them is enough to discover it. So
// a process that was not needed the last time waits a moment before it does anything, longer each
// time, and then asks whether somebody was faster: one command, whatever the size of the fleet.
// Whoever was needed looks at once the next time. In the end one process discovers for the group,
// without having been elected, and the others take over when it is gone.

// How long a process waits after a notice that is for others, as a rule.
const (
	leastPatience = 10 * time.Millisecond
	mostPatience  = protocol.MaxDiscoveryDelay
)

// notice is an event that a change stream has shown, and that is left to others for a moment.
type notice struct {
	at    time.Duration // monotonic time at which to ask
	topic *topicState
	event eventDocument
}

// notice wakes the coordinator for an event that discovery has not seen, now or later.
func (d *discoverer) notice(topic *topicState, event eventDocument) {
	feed, at := topic.feedOf(event.Position()), event.Position()
	switch {
	case feed.Knows(at) && event.Marked: // every look finds it, wherever the cursor stands
		d.news.announce(topic, event.ID)
	case feed.Knows(at):
	case d.patience > 0 && !event.Marked && !feed.Legacy:
		d.notices = append(d.notices, notice{d.host.Monotonic() + d.patience, topic, event})
		d.news.signal.Broadcast()
	default:
		d.lookFor(topic, event)
	}
}

// lookFor has discovery look at once.
func (d *discoverer) lookFor(topic *topicState, event eventDocument) {
	feed := topic.feedOf(event.Position())
	feed.Notice(event.Position())
	if feed.Legacy {
		d.nextLegacy = 0
	}
	d.news.announce(topic, event.ID)
}

// wasNeeded learns from who has discovered an event.
func (d *discoverer) wasNeeded(needed bool) {
	if d.patience = min(mostPatience, max(leastPatience, 2*d.patience)); needed {
		d.patience = 0
	}
}

// noticesDue tells whether it is time to ask.
func (d *discoverer) noticesDue() bool {
	return len(d.notices) > 0 && d.notices[0].at <= d.host.Monotonic()
}

// askAround asks which of the noticed events others have discovered by now, and looks for the rest.
func (d *discoverer) askAround(ctx context.Context) error {
	notices := slices.DeleteFunc(d.notices, func(n notice) bool { // a poll may have come first
		return n.topic.feedOf(n.event.Position()).Knows(n.event.Position())
	})
	d.notices = nil
	if len(notices) == 0 {
		return nil
	}
	discovered, err := d.discovered(ctx, list(notices, func(n notice) string { return n.event.ID }))
	needed := false
	for _, notice := range notices {
		if discovered[notice.event.ID] {
			d.remember(notice.topic.feedOf(notice.event.Position()), notice.event)
			continue
		}
		needed = true
		d.lookFor(notice.topic, notice.event)
	}
	d.wasNeeded(needed)
	return err
}

func (d *discoverer) remember(feed *feed, event eventDocument) {
	feed.Remember(event.Position(), d.host.Monotonic()+d.options.PollInterval)
}

// discovered asks which of the events have attempts, and wakes the workers if there is one that
// nobody has claimed.
func (d *discoverer) discovered(ctx context.Context, ids bson.A) (map[string]bool, error) {
	reply, err := d.run(ctx, store.Command{
		Point: protocol.DiscoveryAsk, Kind: store.Find, Collection: d.collections.history,
		Filter:     bson.D{is("eventId", bson.D{is("$in", ids)}), d.ofGroup},
		Projection: up("eventId", "topic", "status", "lockToken"),
	})
	discovered := map[string]bool{} // looked up only
	for _, attempt := range reply.Documents {
		discovered[document.Text(attempt, "eventId")] = true
		topic := d.subscriptions.find(document.Text(attempt, "topic"))
		if topic != nil && document.Text(attempt, "status") == statusPending && !document.Has(attempt, "lockToken") {
			d.work.suspectIn(topic)
		}
	}
	return discovered, err
}
