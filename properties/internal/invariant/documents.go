package invariant

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// The database's documents as the journal shows them, decoded once for all properties.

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
	hadTTL           bool          // when it was published
	orderingKey      string
	collected        bool // it is Gone by a collector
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

// Policy is a group's retry policy.
type Policy struct {
	MaxRetries int64
	RetryDelay time.Duration
	Multiplier float64
	MaxDelay   time.Duration
}

// policies lists the policies that the process may apply now. That includes the previous one if the
// process may have read it before it was replaced.
func (s *State) policies(subscription *Subscription, process int) []Policy {
	all := []Policy{subscription.Policy}
	if subscription.former != (Policy{}) &&
		(s.Now == subscription.replaced || s.mayActLate(process, subscription.replaced) ||
			s.faultedSince(process, max(subscription.replaced, s.Now-s.longestLease()))) {
		all = append(all, subscription.former)
	}
	// A lower version adopts no limit that lets an ordered topic pass a failure.
	holdsHead := func(e *Engine) bool {
		return e.Group == subscription.Group && e.Life == s.Life(e.Process) && slices.Contains(e.endless, subscription.Topic)
	}
	if subscription.Ordered && subscription.MaxRetries != noRetryLimit && slices.ContainsFunc(s.Engines, holdsHead) {
		endless := subscription.Policy
		endless.MaxRetries = noRetryLimit
		all = append(all, endless)
	}
	return all
}

const noRetryLimit = engine.NoRetryLimit

// finalAttempt returns the attempt by which the process ends a delivery, or nil if there is none.
func (s *State) finalAttempt(delivery *Delivery, process int) *Attempt {
	attempts := s.AttemptsOf(delivery.ID)
	if len(attempts) == 0 {
		return nil
	}
	last := attempts[len(attempts)-1]
	subscription := s.SubscriptionOf(delivery.Group, delivery.Topic)
	isDisputed := subscription != nil && len(s.policies(subscription, process)) > 1
	if isDisputed && len(attempts) > 1 && last.Status == "pending" {
		return attempts[len(attempts)-2] // the last one under the previous policy
	}
	return last
}

// Position is a position in a topic, either among sequenced events or among legacy events, which
// have no sequence.
type Position struct {
	Sequence  bson.Timestamp
	CreatedAt bson.DateTime // of a legacy event
	EventID   string
}

// Legacy reports whether the position is among the legacy events.
func (p Position) Legacy() bool { return p.Sequence.IsZero() }

// Before reports whether p is guaranteed to precede other. Equal sequences have no guaranteed
// order.
func (p Position) Before(other Position) bool {
	if p.Legacy() != other.Legacy() {
		return false
	}
	if !p.Legacy() {
		return p.Sequence.Before(other.Sequence)
	}
	return cmp.Or(cmp.Compare(p.CreatedAt, other.CreatedAt), cmp.Compare(p.EventID, other.EventID)) < 0
}

// Cursors are a group's positions in a topic. A zero cursor precedes every event.
type Cursors struct{ Sequenced, Legacy Position }

// passed reports whether the group's cursor is at or beyond the position.
func (c Cursors) passed(position Position) bool {
	if position.Legacy() {
		return cmp.Or(cmp.Compare(c.Legacy.CreatedAt, position.CreatedAt), cmp.Compare(c.Legacy.EventID, position.EventID)) >= 0
	}
	return cmp.Or(c.Sequenced.Sequence.Compare(position.Sequence), cmp.Compare(c.Sequenced.EventID, position.EventID)) >= 0
}

func skippedBy(subscription bson.D) (positions []Position) {
	named, _ := document.Get(subscription, "skipped").(bson.A)
	for _, entry := range named {
		event, _ := entry.(bson.D)
		position := Position{EventID: document.Text(event, "_id")}
		position.Sequence, _ = document.Get(event, "sequence").(bson.Timestamp)
		position.CreatedAt, _ = document.Get(event, "createdAt").(bson.DateTime)
		positions = append(positions, position)
	}
	return positions
}

func cursorsOf(subscription bson.D) (c Cursors) {
	c.Sequenced.Sequence, _ = document.Get(subscription, "cursorSequence").(bson.Timestamp)
	c.Sequenced.EventID = document.Text(subscription, "cursorSequenceEventId")
	c.Legacy.CreatedAt, _ = document.Get(subscription, "cursorCreatedAt").(bson.DateTime)
	c.Legacy.EventID = document.Text(subscription, "cursorEventId")
	return c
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
	lapsed            bool          // expiredInTakeover was true before one of its writes
	Took              time.Duration
	Expires           bson.DateTime
	Gone              bool
}

func (s *State) wrote(event *journal.Event, write *journal.Write) {
	switch {
	case !s.ofEngine(write):
	case strings.HasSuffix(write.Collection, ".events"):
		s.wroteEvent(event, write)
	case strings.HasSuffix(write.Collection, ".subscriptions"):
		s.wroteSubscription(event, write)
	case strings.HasSuffix(write.Collection, ".deliveries"):
		s.wroteDelivery(event, write)
	case strings.HasSuffix(write.Collection, ".history"):
		s.wroteAttempt(event, write)
	}
	s.applyOperatorAction(event, write)
	s.trackPartialStates(lastWrite{write.Point, event.Process, event.Time})
}

func (s *State) wroteEvent(event *journal.Event, write *journal.Write) {
	stored := s.events[write.Key]
	if stored != nil && stored.Gone { // its key is free again, and this is a new publication
		s.removeEvent(stored)
		stored = nil
	}
	if stored == nil {
		stored = &Event{
			ID: write.Key, Topic: document.Text(write.Document, "topic"), Stored: event.Time,
			visible: max(event.Time, s.jumpedTo), step: event.Step, Acknowledged: s.inTransaction[write.Key],
			prefix: strings.TrimSuffix(write.Collection, ".events"), author: s.Author(event),
		}
		stored.Expires, _ = cmp.Or(document.Get(write.Document, "expiresAt"), document.Get(write.Document, "keptUntil")).(bson.DateTime)
		headers, _ := document.Get(write.Document, "headers").(bson.D)
		stored.key = document.Text(headers, protocol.KeyHeader)
		data, _ := document.Get(write.Document, "data").(bson.D)
		stored.number = integer(data, "number")
		stored.isTick = integer(data, "generation") < 0 && len(s.asked.opening) > 0
		stored.hasCodec = document.Has(data, "wait")
		stored.hadTTL = document.Has(write.Document, "expiresAt")
		stored.orderingKey = cmp.Or(document.Text(headers, protocol.OrderingKeyHeader), document.Text(write.Document, "orderingKey"))
		stored.created = s.virtual(document.Get(write.Document, "createdAt"))
		stored.delay, stored.notBefore = s.delayOf(write.Document)
		s.addEvent(stored)
	} else if stored.markedLate == 0 && !isKeeping(write) {
		stored.markedLate = event.Step
	}
	if s.Author(event) == stored.author && !isKeeping(write) {
		stored.publishing = event.Time
	}
	if s.Author(event) == stored.author && write.Point == string(protocol.EventRestamp) {
		stored.restampedAt = event.Time
	}
	stored.keptUntil = s.virtual(document.Get(write.Document, "keptUntil"))
	stored.hasTTL = document.Has(write.Document, "expiresAt")
	stored.marked = document.Has(write.Document, "unsettled")
	if stamp, ok := document.Get(write.Document, "sequence").(bson.Timestamp); ok && stamp != stored.Position.Sequence {
		stored.lateBy = max(stored.lateBy, max(event.Time, s.jumpedTo)-s.stampedAt(stamp))
	}
	stored.Position.EventID = write.Key // it may have been restamped
	if stored.Position.Sequence, _ = document.Get(write.Document, "sequence").(bson.Timestamp); stored.Position.Legacy() {
		stored.Position.CreatedAt, _ = document.Get(write.Document, "createdAt").(bson.DateTime)
	}
	if stored.First == (Position{}) {
		stored.First = stored.Position
	}
}

// isKeeping reports whether a write to an event only moves the end of its retention.
func isKeeping(write *journal.Write) bool {
	return slices.Contains([]store.Point{protocol.EventKeep, protocol.DiscoveryKeep, protocol.RetryEvents}, store.Point(write.Point))
}

func (s *State) wroteSubscription(event *journal.Event, write *journal.Write) {
	group, topic := document.Text(write.Document, "consumerGroup"), document.Text(write.Document, "topic")
	if group == "" { // the record of a removal
		return
	}
	i := slices.IndexFunc(s.Subscriptions, func(known *Subscription) bool {
		return known.ID == write.Key || known.gone && known.Group == group && known.Topic == topic
	})
	s.Subscription = &Change[Subscription]{}
	switch {
	case i >= 0 && s.Subscriptions[i].gone: // the group's guarantees survive the deletion
		s.Subscription.After = s.Subscriptions[i]
		s.Subscription.After.ID, s.Subscription.After.gone = write.Key, false
		s.Subscription.After.recreated = recreation{event.Step, event.Task, event.Time}
	case i >= 0:
		before := *s.Subscriptions[i]
		s.Subscription.Before, s.Subscription.After = &before, s.Subscriptions[i]
	default:
		s.Subscription.After = &Subscription{
			ID: write.Key, Group: group, Topic: topic,
			createdAt: s.virtual(document.Get(write.Document, "createdAt")),
			created:   event.Time, ByKey: strings.HasSuffix(document.Text(write.Document, "delivery"), "-by-key"),
			Ordered:    document.Get(write.Document, "ordered") == true,
			AtMostOnce: strings.HasPrefix(document.Text(write.Document, "delivery"), "at-most-once"),
		}
		s.Subscriptions = append(s.Subscriptions, s.Subscription.After)
	}
	s.linkSuccessor(s.Subscription, write.Document)
	if write.Point == string(protocol.SubscriptionCreate) || write.Point == string(protocol.SubscriptionReplace) {
		for _, e := range s.enginesOf(event.Process) {
			if e.Group == group {
				e.storedOptions = true
			}
		}
	}
	now := s.Subscription.After
	now.removing = write.Point == string(protocol.RemoveBegin) || (now.removing && s.Subscription.Before != nil)
	policy := Policy{
		MaxRetries: integer(write.Document, "maxRetries"),
		RetryDelay: time.Duration(integer(write.Document, "retryDelayMs")) * time.Millisecond,
	}
	policy.Multiplier = float64(integer(write.Document, "retryBackoffMultiplier")) // as JavaScript stores a whole number
	if multiplier, ok := document.Get(write.Document, "retryBackoffMultiplier").(float64); ok {
		policy.Multiplier = multiplier
	}
	if integer(write.Document, "maxRetryDelayVersion") == integer(write.Document, "configVersion") {
		policy.MaxDelay = time.Duration(integer(write.Document, "maxRetryDelayMs")) * time.Millisecond
	}
	extension, _ := document.Get(write.Document, "extendedRetries").(bson.D)
	if extension != nil && integer(extension, "configVersion") == integer(write.Document, "configVersion") {
		policy.MaxRetries = integer(extension, "maxRetries")
		if now.Ordered { // the user has chosen no number
			policy.MaxRetries = engine.NoRetryLimit
		}
		policy.MaxDelay = time.Duration(integer(extension, "maxRetryDelayMs")) * time.Millisecond
	}
	policy.MaxDelay = cmp.Or(policy.MaxDelay, max(time.Hour, policy.RetryDelay))
	if policy != now.Policy {
		now.former, now.replaced, now.Policy = now.Policy, event.Time, policy
	}
	if integer(write.Document, "configVersion") > now.version {
		now.versionBy = s.Author(event)
	}
	now.timeout = time.Duration(integer(write.Document, "timeoutMs")) * time.Millisecond
	now.version = integer(write.Document, "configVersion")
	// A replica with a lower version may have stored a longer retention beside the policy's.
	ofPolicy, ofReplica := integer(write.Document, "historyRetentionMs"), integer(write.Document, "replicaRetentionMs")
	keeps := max(ofPolicy, ofReplica)
	if min(ofPolicy, ofReplica) < 0 {
		keeps = -1
	}
	if keeps != now.keepsHistory {
		now.keepsHistory = keeps
		now.keepsSince = event.Time
	}
	now.audit = s.auditOf(s.Subscription, write.Document)
	if cursorsOf(write.Document) != now.Cursors {
		now.cursorMoved = event.Time
	}
	now.Cursors, now.Skipped = cursorsOf(write.Document), skippedBy(write.Document)
	now.Order = Lease{document.Text(write.Document, "orderedLockToken"), s.virtual(document.Get(write.Document, "orderedLockedUntil"))}
	now.Discovery = Lease{
		document.Text(write.Document, "discoveryLockToken"),
		s.virtual(document.Get(write.Document, "discoveryLockedUntil")),
	}
	s.recordClaimer(now.Order.Token, event)
	s.recordClaimer(now.Discovery.Token, event)
}

// recordClaimer records the first writer of a token.
func (s *State) recordClaimer(token string, event *journal.Event) {
	if token != "" && s.claimers[token] == (Claimer{}) {
		s.claimers[token] = s.Author(event)
	}
}

func (s *State) wroteDelivery(event *journal.Event, write *journal.Write) {
	known := s.deliveries[write.Key]
	now := Delivery{
		ID: write.Key, EventID: document.Text(write.Document, "eventId"), Group: document.Text(write.Document, "consumerGroup"),
		Topic: document.Text(write.Document, "topic"), Status: document.Text(write.Document, "status"), Created: event.Time,
	}
	now.Expires, _ = document.Get(write.Document, "expiresAt").(bson.DateTime)
	if now.Expires == protocol.Never {
		now.Expires = 0
		now.kept = true
	}
	failure, _ := document.Get(write.Document, "error").(bson.D)
	now.skipped = document.Text(failure, "code") == "skipped"
	now.dismissedAt, _ = document.Get(failure, "dismissedAt").(bson.DateTime)
	now.EndedAt, _ = document.Get(write.Document, "endedAt").(bson.DateTime)
	now.CreatedAt = s.virtual(document.Get(write.Document, "createdAt"))
	now.orderKey, _ = document.Get(write.Document, "eventSequence").(bson.Timestamp)
	now.notBefore = s.virtual(document.Get(write.Document, "notBefore"))
	now.finalAttempt = integer(write.Document, "finalAttempt")
	s.Delivery = &Change[Delivery]{}
	if known == nil {
		known = new(now)
		s.addDelivery(known)
	} else {
		before := *known
		s.Delivery.Before = &before
		now.Created, now.Ended, now.freedKey = before.Created, before.Ended, before.freedKey
		if before.holdsKey() && !now.holdsKey() {
			now.freedKey = event.Time
		}
	}
	if now.Terminal() && !s.Delivery.Before.Terminal() {
		now.Ended = event.Time
	}
	*known = now
	s.Delivery.After = known
}

func (s *State) wroteAttempt(event *journal.Event, write *journal.Write) {
	known := s.attempts[write.Key]
	d := write.Document
	now := Attempt{
		ID: write.Key, DeliveryID: document.Text(d, "deliveryId"), EventID: document.Text(d, "eventId"),
		Group: document.Text(d, "consumerGroup"),
		Topic: document.Text(d, "topic"), Number: integer(d, "attempt"), Status: document.Text(d, "status"),
		Token:       document.Text(d, "lockToken"),
		LockedUntil: s.virtual(document.Get(d, "lockedUntil")), Due: s.virtual(document.Get(d, "nextAttemptAt")),
		CreatedAt: s.virtual(document.Get(d, "createdAt")), StartedAt: s.virtual(document.Get(d, "startedAt")),
		LockedAt:    s.virtual(document.Get(d, "lockedAt")),
		HeartbeatAt: s.virtual(document.Get(d, "heartbeatAt")), EndedAt: s.virtual(document.Get(d, "endedAt")),
		Took: time.Duration(integer(d, "durationMs")) * time.Millisecond,
	}
	now.Expires, _ = document.Get(d, "expiresAt").(bson.DateTime)
	now.suspect, now.snoozed = document.Has(d, "suspect"), document.Has(d, "snoozes")
	if failure, ok := document.Get(d, "error").(bson.D); ok {
		now.Code, now.advice = document.Text(failure, "code"), storedAdvice(failure)
		now.message = document.Text(failure, "message")
	}
	s.Attempt = &Change[Attempt]{}
	if known == nil {
		known = &Attempt{}
		s.attempts[write.Key] = known
		s.Attempts = append(s.Attempts, known)
		s.byDelivery[now.DeliveryID] = append(s.byDelivery[now.DeliveryID], known)
	} else {
		before := *known
		s.Attempt.Before = &before
	}
	s.recordClaimer(now.Token, event)
	now.lapsed = known.lapsed || s.expiredInTakeover(known)
	if now.dueSince = known.dueSince; s.Attempt.Before == nil || now.Due != known.Due {
		now.dueSince = event.Time
	}
	now.snoozes = integer(d, "snoozes")
	now.firstSnooze = known.firstSnooze
	if now.snoozed && !known.snoozed {
		now.firstSnooze = event.Time
	}
	now.asked, now.askedSince = known.asked, known.askedSince
	if s.Attempt.Before == nil || (now.Due != known.Due && write.Point != string(protocol.KeyYield)) {
		now.asked, now.askedSince = now.Due, event.Time
	}
	*known = now
	s.Attempt.After = known
}

func (s *State) deleted(write *journal.Write) {
	key := write.Key
	if known := s.events[key]; known != nil {
		known.Gone, known.goneAt = true, s.Now
		known.collected = write.Point == string(protocol.EventDelete)
	}
	if known := s.deliveries[key]; known != nil {
		if known.holdsKey() {
			known.freedKey = s.Now
		}
		known.Gone = true
	}
	if known := s.attempts[key]; known != nil {
		known.Gone = true
	}
	for _, known := range s.Subscriptions {
		if known.ID == key {
			known.gone, known.removed = true, write.Point == string(protocol.RemoveEnd)
		}
	}
}

// forgotten reports whether the group can take a delivery's event for a new one. Retention has
// removed the delivery, and the cursor no longer stands in for it: the publication has outlasted
// the delivery, or the subscription was deleted and recreated after the given time.
func (s *State) forgotten(delivery string, at time.Duration) bool {
	known := s.deliveries[delivery]
	if known == nil || !known.Gone {
		return false
	}
	subscription := s.SubscriptionOf(known.Group, known.Topic)
	wasDeleted := subscription != nil && subscription.recreated.step != 0 && at < subscription.recreated.at
	return s.excused(byLongPublish, s.outlasted(delivery)) || s.excused(byHand, wasDeleted)
}

// outlasted reports whether a delivery has expired while its event was still being published. The
// engine's options rule that out: HistoryRetention must exceed the longest publication.
func (s *State) outlasted(delivery string) bool {
	known := s.deliveries[delivery]
	if known == nil || !known.Gone {
		return false
	}
	at, ends := s.endOfRetention(known)
	event := s.events[known.EventID]
	return ends && event != nil && event.publishing >= at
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
