package invariant

// How each write and deletion of the journal changes the decoded documents.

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
	wasDeleted := stored != nil && stored.Gone
	if wasDeleted { // its key is free again, and this is a new publication
		s.removeEvent(stored)
		stored = nil
	}
	if stored == nil {
		stored = &Event{
			ID: write.Key, Topic: document.Text(write.Document, "topic"), Stored: event.Time,
			visible: max(event.Time, s.jumpedTo), step: event.Step, Acknowledged: s.inTransaction[write.Key],
			prefix: strings.TrimSuffix(write.Collection, ".events"), author: s.Author(event), wasDeleted: wasDeleted,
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
	if until := s.virtual(document.Get(write.Document, "keptUntil")); until != stored.keptUntil {
		stored.formerlyUntil, stored.keptUntil, stored.prolongedAt = stored.keptUntil, until, event.Time
	}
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
		if stored := s.EventOf(now.EventID); stored != nil {
			now.place = stored.First
		}
		known = new(now)
		s.addDelivery(known)
	} else {
		before := *known
		s.Delivery.Before = &before
		now.Created, now.Ended, now.freedKey, now.place = before.Created, before.Ended, before.freedKey, before.place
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
	now.skipRequested = document.Has(d, "skipRequest")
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
			known.goneAt = s.Now
		}
	}
}
