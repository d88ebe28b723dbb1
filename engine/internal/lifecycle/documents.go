package lifecycle

import (
	"cmp"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// The statuses of deliveries and attempts.
const (
	Pending = "pending"
	Success = "success"
	Error   = "error"
)

type (
	// Event is a document of the events collection.
	Event = discovery.Event
	// Position is an event's position in a feed, or a cursor.
	Position = discovery.Position
)

// decodeTexts never returns nil, which stands for an absent field.
func decodeTexts(value any) []string {
	elements, _ := value.(bson.A)
	texts := make([]string, len(elements))
	for i, element := range elements {
		texts[i], _ = element.(string)
	}
	return texts
}

// DecodeEvent, like the other decoders, returns the zero value for nil.
func DecodeEvent(stored bson.D) (event Event) {
	var delayedAt, delay bson.DateTime
	for _, field := range stored {
		switch field.Key {
		case "_id":
			event.ID, _ = field.Value.(string)
		case "topic":
			event.Topic, _ = field.Value.(string)
		case "data":
			event.Data = field.Value
		case "encoding":
			event.Encoding, _ = field.Value.(string)
		case "codecs":
			event.Codecs = decodeTexts(field.Value)
			event.Registry = new(len(event.Codecs) > 0)
		case "uncoded":
			event.Uncoded = decodeTexts(field.Value)
		case "protobuf":
			event.Protobuf = decodeTexts(field.Value)
		case "omitted":
			event.Omitted = decodeTexts(field.Value)
		case "registry":
			event.Registry = new(field.Value == true)
		case "headers":
			event.Headers, _ = field.Value.(bson.D)
		case "createdAt":
			event.CreatedAt, _ = field.Value.(bson.DateTime)
		case "sequence":
			event.Sequence, _ = field.Value.(bson.Timestamp)
		case "firstSequence":
			event.First, _ = field.Value.(bson.Timestamp)
		case "unsettled":
			event.Marked, _ = field.Value.(bool)
		case keptUntilField, "expiresAt":
			date, _ := field.Value.(bson.DateTime)
			event.KeptUntil = min(date, cmp.Or(event.KeptUntil, date))
			event.HasTTL = event.HasTTL || field.Key == "expiresAt"
		case "expireUnfinished":
			event.MayExpire, _ = field.Value.(bool)
		case OrderingKey:
			event.OrderingKey, _ = field.Value.(string)
		case "delayedAt":
			delayedAt, _ = field.Value.(bson.DateTime)
		case "delayMs":
			delay = bson.DateTime(document.Integer(field.Value))
		}
	}
	if delay > 0 {
		event.NotBefore = cmp.Or(delayedAt, event.CreatedAt) + delay
	}
	return event
}

// DecodeEvents decodes the result of a query.
func DecodeEvents(stored []bson.D) []Event { return Map(stored, DecodeEvent) }

// EventIDs lists the IDs of events.
func EventIDs(events []Event) []string { return Map(events, func(e Event) string { return e.ID }) }

// Subscription is a consumer group's state for one topic. It never expires.
type Subscription struct {
	ID, Group, Topic string
	Policy           Policy
	Paused           bool

	PauseRevision int64
	Removing      bool // an operator has begun to remove it
	Successor     Successor
	Predecessors  []Predecessor // newest first
	PollInterval  time.Duration // zero if no replica has recorded one
	Replica       ReplicaOptions

	CreatedAt    bson.DateTime
	ResumedAt    bson.DateTime // when an operator last ended a pause, or zero
	DiscoveredAt bson.DateTime // when a replica of an earlier release last scanned, or zero
	Gap          Gap
	Expiry       Expiry

	Cursor       Position
	LegacyCursor Position
	Skipped      []Position // events after the cursors that predate the group, or that its predecessor has finished
	DueDates     DueDates
	Moved        discovery.Moved
	Audited      Position       // how far the audit has come; zero if it has yet to start under this policy
	AuditedFrom  bson.Timestamp // where it has started under this policy, or a later stamp
}

// DecodeSubscription decodes a document of the subscriptions collection.
func DecodeSubscription(stored bson.D) Subscription {
	s := Subscription{Policy: decodePolicy(stored)}
	s.Replica = decodeReplicaOptions(stored, s.Policy)
	s.Audited, s.AuditedFrom = decodeAudit(stored, s.Policy.Version)
	for _, field := range stored {
		switch field.Key {
		case "_id":
			s.ID, _ = field.Value.(string)
		case "consumerGroup":
			s.Group, _ = field.Value.(string)
		case "topic":
			s.Topic, _ = field.Value.(string)
		case Paused:
			s.Paused, _ = field.Value.(bool)
		case PauseRevision:
			s.PauseRevision = document.Integer(field.Value)
		case Removing:
			s.Removing, _ = field.Value.(bool)
		case SuccessorField:
			s.Successor = decodeSuccessor(field.Value)
		case PollIntervalField:
			s.PollInterval = time.Duration(document.Integer(field.Value)) * time.Millisecond
		case "createdAt":
			s.CreatedAt, _ = field.Value.(bson.DateTime)
		case "actions":
			s.ResumedAt = lastAction(field.Value, "resume")
		case "discoveredAt":
			s.DiscoveredAt, _ = field.Value.(bson.DateTime)
		case "undiscovered":
			s.Gap = decodeGap(field.Value)
		case "expiringAt":
			s.Expiry.SeenAt, _ = field.Value.(bson.DateTime)
		case "expiringAfterMs":
			s.Expiry.After = document.Integer(field.Value)
		case PredecessorsField:
			s.Predecessors = decodePredecessors(field.Value)
		case dueDatesField:
			s.DueDates = decodeDueDates(field.Value)
		case "cursorSequence":
			s.Cursor.Sequence, _ = field.Value.(bson.Timestamp)
		case "cursorSequenceEventId":
			s.Cursor.EventID, _ = field.Value.(string)
		case "cursorCreatedAt":
			s.LegacyCursor.CreatedAt, _ = field.Value.(bson.DateTime)
		case "cursorEventId":
			s.LegacyCursor.EventID, _ = field.Value.(string)
		case "movedPlace":
			s.Moved.Key, _ = field.Value.(bson.Timestamp)
		case "movedAt":
			s.Moved.At, _ = field.Value.(bson.Timestamp)
		case "skipped":
			entries, _ := field.Value.(bson.A)
			for _, entry := range entries {
				event, _ := entry.(bson.D)
				s.Skipped = append(s.Skipped, DecodeEvent(event).Position())
			}
		}
	}
	return s
}

// CursorOf returns the group's cursor in the feed.
func (s Subscription) CursorOf(feed *discovery.Feed) Position {
	if feed.Legacy {
		return s.LegacyCursor
	}
	return s.Cursor
}

// Delivery tracks one consumer group's handling of one event.
type Delivery struct {
	ID, EventID, Topic, Status    string
	CreatedAt, UpdatedAt, EndedAt bson.DateTime
	ExpiresAt                     bson.DateTime
	RetriedAfter                  int64
	Skipped                       bool          // an operator has ended it
	DismissedAt                   bson.DateTime // when an operator gave up on its failure, or zero

	OrderKey       bson.Timestamp // zero if the legacy Pulse library created it
	Restamped      bson.Timestamp // the event's stamp, if that differs from OrderKey
	Legacy         bool           // the event has no stamp
	EventCreatedAt bson.DateTime
	NotBefore      bson.DateTime // when its first attempt is due, or zero for at once
	InheritedAt    bson.DateTime // when a takeover last copied it, or zero
	KeyGroup       string        // see RecordKeyGroup
	Inherited      bson.D        // see InheritedFailure
	Key            Key
}

// DecodeDelivery decodes a document of the deliveries collection.
func DecodeDelivery(stored bson.D) (d Delivery) {
	for _, field := range stored {
		switch field.Key {
		case "_id":
			d.ID, _ = field.Value.(string)
		case "eventId":
			d.EventID, _ = field.Value.(string)
		case "topic":
			d.Topic, _ = field.Value.(string)
		case "status":
			d.Status, _ = field.Value.(string)
		case "createdAt":
			d.CreatedAt, _ = field.Value.(bson.DateTime)
		case "updatedAt":
			d.UpdatedAt, _ = field.Value.(bson.DateTime)
		case "endedAt":
			d.EndedAt, _ = field.Value.(bson.DateTime)
		case "expiresAt":
			d.ExpiresAt, _ = field.Value.(bson.DateTime)
		case "error":
			failure, _ := field.Value.(bson.D)
			d.Skipped = document.Text(failure, "code") == CodeSkipped
			d.DismissedAt, _ = document.Get(failure, "dismissedAt").(bson.DateTime)
		case "eventRestamped":
			d.Restamped, _ = field.Value.(bson.Timestamp)
		case "eventSequence":
			d.OrderKey, _ = field.Value.(bson.Timestamp)
		case RetriedAfter:
			d.RetriedAfter = document.Integer(field.Value)
		case "eventLegacy":
			d.Legacy, _ = field.Value.(bool)
		case "eventCreatedAt":
			d.EventCreatedAt, _ = field.Value.(bson.DateTime)
		case Inherited:
			d.Inherited, _ = field.Value.(bson.D)
		case keyGroupField:
			d.KeyGroup, _ = field.Value.(string)
		case OrderingKey:
			d.Key = decodeKey(field.Value)
		case "inheritedAt":
			d.InheritedAt, _ = field.Value.(bson.DateTime)
		case "notBefore":
			d.NotBefore, _ = field.Value.(bson.DateTime)
		}
	}
	return d
}

// DecodeDeliveries decodes the result of a query.
func DecodeDeliveries(stored []bson.D) []Delivery { return Map(stored, DecodeDelivery) }

// DeliveryIDs lists the IDs of deliveries.
func DeliveryIDs(deliveries []Delivery) []string { return Map(deliveries, deliveryID) }

func deliveryID(d Delivery) string { return d.ID }

// Ended is when the delivery ended. Early versions of the legacy Pulse library stored no endedAt.
func (d Delivery) Ended() bson.DateTime { return cmp.Or(d.EndedAt, d.UpdatedAt) }

// Failed reports whether the delivery waits for an operator, who may retry or dismiss it.
func (d Delivery) Failed() bool { return d.Status == Error && !d.Skipped && d.DismissedAt == 0 }

// FirstDue is roughly when the delivery could first run.
func (d Delivery) FirstDue() bson.DateTime {
	return max(d.NotBefore, d.Published())
}

// Published is when its event was stored: to the second by its stamp, or else by its publisher's
// clock.
func (d Delivery) Published() bson.DateTime {
	return cmp.Or(bson.DateTime(d.OrderKey.T)*1000, d.EventCreatedAt)
}

// EventPosition is the position of the delivery's event when it was discovered.
func (d Delivery) EventPosition() Position {
	if d.Legacy {
		return Position{CreatedAt: d.EventCreatedAt, EventID: d.EventID}
	}
	return Position{Sequence: cmp.Or(d.Restamped, d.OrderKey), EventID: d.EventID}
}

// Attempt is one numbered try of a delivery.
type Attempt struct {
	ID, DeliveryID, EventID, Topic       string
	Number                               int64
	Status, LockToken                    string
	CreatedAt, DueAt, StartedAt, EndedAt bson.DateTime
	ErrorCode                            string
	Error                                bson.D // a stored Failure
	SkipRequest                          bson.D // see the constant
	RetriedAfter                         int64
	Suspect                              bool // see suspectField
	Key                                  Key
	IsInherited                          bool // see Inherited
	Snoozes                              int64
	SnoozedAt                            bson.DateTime // its first snooze, or zero if an earlier release has stored that
	LockedUntil, HeartbeatAt             bson.DateTime
}

// DecodeAttempt decodes a document of the history collection.
func DecodeAttempt(stored bson.D) (a Attempt) {
	for _, field := range stored {
		switch field.Key {
		case "_id":
			a.ID, _ = field.Value.(string)
		case "deliveryId":
			a.DeliveryID, _ = field.Value.(string)
		case "eventId":
			a.EventID, _ = field.Value.(string)
		case "topic":
			a.Topic, _ = field.Value.(string)
		case "attempt":
			a.Number = document.Integer(field.Value)
		case "status":
			a.Status, _ = field.Value.(string)
		case RetriedAfter:
			a.RetriedAfter = document.Integer(field.Value)
		case SkipRequest:
			a.SkipRequest, _ = field.Value.(bson.D)
		case suspectField:
			a.Suspect, _ = field.Value.(bool)
		case OrderingKey:
			a.Key = decodeKey(field.Value)
		case "snoozes":
			a.Snoozes = document.Integer(field.Value)
		case Inherited:
			a.IsInherited = true
		case snoozedAtField:
			a.SnoozedAt, _ = field.Value.(bson.DateTime)
		case "lockedUntil":
			a.LockedUntil, _ = field.Value.(bson.DateTime)
		case "heartbeatAt":
			a.HeartbeatAt, _ = field.Value.(bson.DateTime)
		case "lockToken":
			a.LockToken, _ = field.Value.(string)
		case "createdAt":
			a.CreatedAt, _ = field.Value.(bson.DateTime)
		case "nextAttemptAt":
			a.DueAt, _ = field.Value.(bson.DateTime)
		case "startedAt":
			a.StartedAt, _ = field.Value.(bson.DateTime)
		case "endedAt":
			a.EndedAt, _ = field.Value.(bson.DateTime)
		case "error":
			a.Error, _ = field.Value.(bson.D)
			a.ErrorCode = document.Text(a.Error, "code")
		}
	}
	return a
}

// DecodeAttempts decodes the result of a query.
func DecodeAttempts(stored []bson.D) []Attempt { return Map(stored, DecodeAttempt) }

func attemptID(a Attempt) string { return a.ID }

func attemptDeliveryID(a Attempt) string { return a.DeliveryID }
