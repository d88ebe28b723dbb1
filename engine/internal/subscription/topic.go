// Package subscription holds the topics to which a process is subscribed, and keeps each in
// agreement with the subscription that its consumer group has stored.
package subscription

import (
	"context"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
)

// Handler calls the user's handler.
type Handler func(ctx context.Context, event lifecycle.Event, attempt lifecycle.Attempt) error

// Topic is a process's state for one topic. It outlives Unsubscribe, so that handlers that still
// run keep counting against MaxConcurrency. Times are monotonic.
type Topic struct {
	Name               string
	Subscribed         bool
	Unordered          bool
	MaxConcurrency     int
	DefaultConcurrency bool          // the user has not chosen MaxConcurrency
	Timeout            time.Duration // of a handler; zero for none
	DefaultTimeout     bool          // the user has not chosen it, so it is no ordinary failure
	Handler            Handler

	// The group's subscription, as last read.
	ID           string
	CreatedAt    bson.DateTime
	Policy       lifecycle.Policy
	Paused       bool
	Predecessors []lifecycle.Predecessor
	DueDates     lifecycle.DueDates
	Audited      lifecycle.Position

	// What this process has asked for. The stored policy may have a higher version.
	Wanted  lifecycle.Policy
	Replica lifecycle.ReplicaOptions

	Stamped, Legacy discovery.Feed
	Running         int      // slots of MaxConcurrency that are taken
	Completing      []string // prefetched deliveries that have succeeded, and are not ended yet

	Scans  Scans
	Timers Timers

	subscribing bool
	skipped     []lifecycle.Position // from Subscription.Skipped; the cursors have not passed them
	nextCheck   time.Duration        // when to check that the subscription still exists
}

// Scans is what the poller notes to spare queries; a wrong note never affects correctness.
type Scans struct {
	QuietSince    bson.Timestamp // the topic had no event between its cursor and this stamp
	QuietUntil    time.Duration  // the topic is only probed until this time
	LegacyScanned bool           // legacy events were scanned since Subscribe
	LegacyBlocked bool           // a legacy scan found the discovery lease taken
	RepairedUntil bson.DateTime  // a scan has checked all deliveries that had changed by then
	FreedUntil    bson.DateTime  // the keys that operators had freed by then have their heads
	Auditing      bool           // the topic is queued for the audit
}

// Timers pace periodic work on a topic.
type Timers struct {
	CheckFleet time.Duration
	Overrule   time.Duration // see Registry.ReviewKeeping; zero while there is nothing to overrule
	RepairHead time.Duration
	LastHead   string // the delivery that RepairHead is for
}

// NewTopic returns a topic that is not subscribed yet.
func NewTopic(name string) *Topic { return &Topic{Name: name, Legacy: discovery.Feed{Legacy: true}} }

// HistoryRetention is for how long the group keeps history. It is negative if that is for ever.
func (t *Topic) HistoryRetention() time.Duration {
	replica := lifecycle.ReplicaOptions{Keeping: t.Replica.AtLeast(t.Policy.Keeping)}
	kept, _ := lifecycle.Subscription{Policy: t.Policy, Replica: replica}.HistoryRetention()
	return kept
}

// RetryPolicy returns the policy that decides about failures in this process. That is the group's,
// except that a higher version does not make this replica pass the head of an ordered topic: the
// replicas that asked for that may have been rolled back.
func (t *Topic) RetryPolicy() lifecycle.Policy {
	policy := t.Policy.InForce()
	if t.Wanted.Version < policy.Version && t.Wanted.HoldsHead() {
		policy.MaxRetries = lifecycle.NoRetryLimit
	}
	return policy
}

// Feed returns the feed of stamped or of legacy events.
func (t *Topic) Feed(legacy bool) *discovery.Feed {
	if legacy {
		return &t.Legacy
	}
	return &t.Stamped
}

// FeedOf returns the feed of the event at the position.
func (t *Topic) FeedOf(event lifecycle.Position) *discovery.Feed {
	return t.Feed(event.Sequence.IsZero())
}

// Knows reports whether the event at the position needs no delivery any more.
func (t *Topic) Knows(event lifecycle.Position) bool { return t.FeedOf(event).Knows(event) }

// Learn adopts a stored policy if it is newer, and this process can follow it.
func (t *Topic) Learn(stored lifecycle.Policy) {
	isExtended := stored.Version == t.Policy.Version && stored.Extension != (lifecycle.Extension{})
	if (stored.Version > t.Policy.Version || isExtended) && stored.Compatible(t.Policy) {
		t.Policy = stored
	}
}

// Follow adopts what other processes may have changed in the subscription.
func (t *Topic) Follow(stored lifecycle.Subscription) {
	t.Learn(stored.Policy)
	t.Audited = stored.Audited
	t.DueDates = stored.DueDates
	if stored.Predecessors != nil {
		t.Predecessors = stored.Predecessors
	}
}

// Skip treats events that predate the group as seen. They are listed newest first.
func (t *Topic) Skip(events []lifecycle.Position) {
	t.skipped = nil
	for _, event := range slices.Backward(events) {
		if feed := t.FeedOf(event); !feed.Cursor.Passed(event) {
			feed.Remember(event, 0)
			feed.Owned = true // this process moves the cursor past them
			t.skipped = append(t.skipped, event)
		}
	}
}

// CursorMove describes a move of the feed's cursor.
func (t *Topic) CursorMove(feed *discovery.Feed, to lifecycle.Position) lifecycle.CursorMove {
	remains := func(event lifecycle.Position) bool {
		own := t.FeedOf(event)
		return !own.Cursor.Passed(event) && !(own == feed && to.Passed(event))
	}
	return lifecycle.CursorMove{
		Subscription: t.ID, Legacy: feed.Legacy, To: to,
		DropSkipped:  len(t.skipped) > 0 && !slices.ContainsFunc(t.skipped, remains),
		DropDueDates: len(t.DueDates) > 0 && !slices.ContainsFunc(t.DueDates.Events(), remains),
	}
}
