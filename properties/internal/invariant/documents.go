package invariant

// The database's documents as the journal shows them, decoded once for all properties.

import (
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Change is a document before and after a write. Before is nil if it was inserted.
type Change[T any] struct {
	Before *T
	After  *T
}

// Event is a published event.
type Event struct {
	ID               string
	Topic            string
	Position         Position
	First            Position // before any restamp
	Stored           time.Duration
	visible          time.Duration // Stored, by cluster time
	lateBy           time.Duration // the longest that one of its stamps took to become visible
	created          time.Duration // by its publisher's clock
	Expires          bson.DateTime // the end of its retention, as it was published
	keptUntil        time.Duration // as it is stored now
	hasTTL           bool          // now
	formerlyUntil    time.Duration // its keptUntil before prolongedAt, or zero
	prolongedAt      time.Duration
	hadTTL           bool // when it was published
	orderingKey      string
	collected        bool // it is Gone by a collector
	wasDeleted       bool // and then stored again
	marked           bool // every scan finds it
	delay, notBefore time.Duration
	waitEnded        bool   // by an operator, in some group
	key              string // of its publication, if a workload gave it one
	number           int64  // of a workload's order
	isTick           bool   // of a workload's periodic job
	hasCodec         bool   // the order has a field that a workload's codec stores
	prefix           string // of its collections' names
	author           Claimer
	publishing       time.Duration // when its publisher last wrote it, or Publish returned
	step             int           // at which it was stored
	markedLate       int           // step of its first update, which marks it as having become visible late
	restampedAt      time.Duration // when its publisher last gave it a new stamp, or zero
	Acknowledged     bool
	Gone             bool // deleted by the TTL monitor or a collector
	goneAt           time.Duration
}

// Subscription is a group's policy and position for a topic.
type Subscription struct {
	ID           string
	Group, Topic string
	Ordered      bool
	ByKey        bool
	AtMostOnce   bool
	Policy
	version        int64         // of the policy
	versionBy      Claimer       // who has stored that version, unless it is zero
	timeout        time.Duration // of its handlers: zero for the default, and negative for none
	keepsHistory   int64         // in milliseconds, as stored; not positive if for ever or unknown
	keepsSince     time.Duration // when that last changed
	former         Policy        // the previous policy
	replaced       time.Duration // when the previous policy was replaced
	subscribedStep int           // step at which Subscribe first returned it
	since          time.Duration
	created        time.Duration
	latest         bool // it starts with the events that are stored after the step owedFrom
	owedFrom       int
	byDefault      bool // it has no OffsetReset
	sharesStart    bool // it may start where an earlier group has, or has ended
	cursorMoved    time.Duration
	Cursors        Cursors
	Skipped        []Position // events that already existed when the group started at the latest
	Order          Lease      // the right to run the topic's head
	Discovery      Lease      // the right to move the cursor
	paused         bool
	pauseChanged   time.Duration // when it was last paused or resumed
	gone           bool          // deleted by an operator, and not yet recreated
	createdAt      time.Duration // as recorded, which is earlier if the write has waited for replication
	removing       bool          // Remove has begun, so it is owed nothing any more
	removed        bool          // that deletion was by Remove, and not by hand
	goneAt         time.Duration
	recreated      recreation
	audit          audit
	successor      string        // the group that replaces this one
	predecessor    *Subscription // that this one has replaced
}

// recreation records when a subscription was recreated after an operator deleted it. It is zero if
// that never happened.
type recreation struct {
	step, task int
	at         time.Duration
}

// Lease is held by the writer of its token. The zero value is free.
type Lease struct {
	Token string
	Until time.Duration // true virtual time by the database's clock
}

// Delivery is a delivery document.
type Delivery struct {
	ID           string
	EventID      string
	Group, Topic string
	Status       string
	Expires      bson.DateTime
	Created      time.Duration
	CreatedAt    time.Duration // as recorded
	Ended        time.Duration // when its status became terminal
	EndedAt      bson.DateTime // as recorded
	Gone         bool
	retry        retry
	finalAttempt int64
	orderKey     bson.Timestamp // as recorded, like notBefore
	notBefore    time.Duration
	kept         bool          // its expiry is protocol.Never, and Expires is zero
	skipped      bool          // by an operator
	dismissedAt  bson.DateTime // by an operator, or zero
	freedKey     time.Duration // when it last ceased to hold its ordering key
	place        Position      // of its event, which it keeps if that is deleted and stored again
	lastWrite    lastWrite     // to it or to one of its attempts
}

// failed reports whether the delivery has failed, and no operator has given up on it.
func (d *Delivery) failed() bool { return d.Status == "error" && !d.skipped && d.dismissedAt == 0 }

// holdsKey reports whether later events of its ordering key must wait for the delivery.
func (d *Delivery) holdsKey() bool { return !d.Gone && (!d.Terminal() || d.failed()) }

// Terminal reports whether the delivery has completed.
func (d *Delivery) Terminal() bool { return d != nil && d.Status != "pending" }

// Attempt is a history document.
type Attempt struct {
	ID           string
	DeliveryID   string
	EventID      string
	Group, Topic string
	Number       int64
	Status       string
	Code         string
	Token        string
	LockedUntil  time.Duration // true virtual time by the database's clock
	Due          time.Duration
	CreatedAt    time.Duration // as recorded, like the four below
	StartedAt    time.Duration
	LockedAt     time.Duration
	HeartbeatAt  time.Duration
	EndedAt      time.Duration
	advice       advice
	message      string        // of its error
	dueSince     time.Duration // when Due was last written
	// asked and askedSince are Due and dueSince without the times that it has given way in its key.
	asked, askedSince time.Duration
	snoozed           bool
	snoozes           int64
	firstSnooze       time.Duration // when it was written
	suspect           bool          // a process runs only one such attempt at a time
	skipRequested     bool          // an operator has skipped it while it ran
	lapsed            bool          // expiredInTakeover was true before one of its writes
	Took              time.Duration
	Expires           bson.DateTime
	Gone              bool
}

// EventOf returns the event with the ID, or nil.
func (s *State) EventOf(id string) *Event { return s.events[id] }

// DeliveryOf returns the delivery with the ID, or nil if there never was one.
func (s *State) DeliveryOf(id string) *Delivery { return s.deliveries[id] }

// AttemptsOf returns the attempts of a delivery in the order of their insertion.
func (s *State) AttemptsOf(delivery string) []*Attempt { return s.byDelivery[delivery] }

// SubscriptionOf returns the group's subscription to the topic, or nil.
func (s *State) SubscriptionOf(group, topic string) *Subscription {
	for _, subscription := range s.Subscriptions {
		if subscription.Group == group && subscription.Topic == topic {
			return subscription
		}
	}
	return nil
}

func (s *State) delivered(group, event string) bool {
	return slices.ContainsFunc(s.deliveriesOfEvent[event], func(d *Delivery) bool { return d.Group == group && d.Terminal() })
}

// Deserves reports whether the subscription's group must get the event. That depends on the start
// position that its first member requested, on when Subscribe returned, and on what a group that
// it replaces has finished.
func (s *State) Deserves(subscription *Subscription, event *Event) bool {
	if event.Topic != subscription.Topic || subscription.subscribedStep == 0 {
		return false
	}
	if event.Gone && event.Expires != 0 && s.virtual(event.Expires) <= s.latest(subscription.since) && subscription.predecessor == nil {
		return false // its retention had ended before the group asked for it
	}
	if subscription.predecessor != nil {
		return s.inherits(subscription, event)
	}
	return !subscription.latest || event.step > subscription.owedFrom
}

// virtual converts a database date to virtual time.
func (s *State) virtual(date any) time.Duration {
	d, ok := date.(bson.DateTime)
	if !ok {
		return 0
	}
	return time.Duration(int64(d)-s.start.UnixMilli()) * time.Millisecond
}

func integer(stored bson.D, key string) int64 {
	switch n := document.Get(stored, key).(type) {
	case int32:
		return int64(n)
	case int64:
		return n
	}
	return 0
}
