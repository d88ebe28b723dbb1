package engine

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/control"
	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// States of deliveries and attempts, as stored.
const (
	statusPending = "pending"
	statusSuccess = "success"
	statusError   = "error"
)

// is makes one field of a document.
func is(key string, value any) bson.E { return bson.E{Key: key, Value: value} }

var (
	absent  any = bson.D{is("$exists", false)}
	present any = bson.D{is("$exists", true)}

	byID = bson.D{is("_id", int32(1))}
)

func decodeEvent(document bson.D) (event eventDocument) {
	for _, field := range document {
		switch field.Key {
		case "_id":
			event.ID, _ = field.Value.(string)
		case "topic":
			event.Topic, _ = field.Value.(string)
		case "data":
			event.Data = field.Value
		case "encoding":
			event.Encoding, _ = field.Value.(string)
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
		}
	}
	return event
}

func decodeEvents(documents []bson.D) []eventDocument {
	events := make([]eventDocument, len(documents))
	for i, document := range documents {
		events[i] = decodeEvent(document)
	}
	return events
}

// subscriptionDocument is a row of the subscriptions collection: one for each consumer group and
// topic, kept for ever.
type subscriptionDocument struct {
	id     string
	policy policy
	paused bool

	cursor       cursor
	legacyCursor cursor
	skipped      []cursor        // that were there when the group began with the latest: see latest.go
	moved        discovery.Moved // how far the group has looked for events that were stamped anew
}

func decodeSubscription(stored bson.D) (s subscriptionDocument) {
	for _, field := range stored {
		switch field.Key {
		case "_id":
			s.id, _ = field.Value.(string)
		case control.Paused:
			s.paused, _ = field.Value.(bool)
		case "ordered":
			s.policy.ordered, _ = field.Value.(bool)
		case "offsetReset":
			s.policy.offsetReset, _ = field.Value.(string)
		case "delivery":
			s.policy.delivery, _ = field.Value.(string)
		case "configVersion":
			s.policy.version = document.Integer(field.Value)
		case "historyRetentionMs":
			s.policy.retention = document.Integer(field.Value)
		case "maxRetries":
			s.policy.maxRetries = document.Integer(field.Value)
		case "retryDelayMs":
			s.policy.retryDelay = document.Integer(field.Value)
		case "maxRetryDelayMs":
			if number(document.Get(stored, "maxRetryDelayVersion")) == number(document.Get(stored, "configVersion")) {
				s.policy.maxDelay = document.Integer(field.Value)
			}
		case "retryBackoffMultiplier":
			s.policy.multiplier = number(field.Value)
		case "cursorSequence":
			s.cursor.Sequence, _ = field.Value.(bson.Timestamp)
		case "cursorSequenceEventId":
			s.cursor.EventID, _ = field.Value.(string)
		case "cursorCreatedAt":
			s.legacyCursor.CreatedAt, _ = field.Value.(bson.DateTime)
		case "cursorEventId":
			s.legacyCursor.EventID, _ = field.Value.(string)
		case "movedPlace":
			s.moved.Key, _ = field.Value.(bson.Timestamp)
		case "movedAt":
			s.moved.At, _ = field.Value.(bson.Timestamp)
		case "skipped":
			s.skipped = decodeSkipped(field.Value)
		}
	}
	return s
}

// cursorIn is where the group stands in the feed.
func (s subscriptionDocument) cursorIn(feed *feed) cursor {
	if feed.Legacy {
		return s.legacyCursor
	}
	return s.cursor
}

// deliveryDocument is a row of the deliveries collection: one for each consumer group and event.
type deliveryDocument struct {
	id        string
	eventID   string
	topic     string
	status    string
	createdAt bson.DateTime
	updatedAt bson.DateTime
	endedAt   bson.DateTime
	// the event's stamp, where that is another than its place: the cursor must pass it, too
	restamped bson.Timestamp
	// of the event in the order of its topic; zero if a Pulse replica materialized it
	place        bson.Timestamp
	legacy       bool // the event has no sequence
	eventCreated bson.DateTime
	retriedAfter int64 // see package control
}

// ended is when the delivery ended; those of early Pulse versions do not say.
func (d deliveryDocument) ended() bson.DateTime {
	if d.endedAt == 0 {
		return d.updatedAt
	}
	return d.endedAt
}

func decodeDelivery(document bson.D) (d deliveryDocument) {
	for _, field := range document {
		switch field.Key {
		case "_id":
			d.id, _ = field.Value.(string)
		case "eventId":
			d.eventID, _ = field.Value.(string)
		case "topic":
			d.topic, _ = field.Value.(string)
		case "status":
			d.status, _ = field.Value.(string)
		case "createdAt":
			d.createdAt, _ = field.Value.(bson.DateTime)
		case "updatedAt":
			d.updatedAt, _ = field.Value.(bson.DateTime)
		case "endedAt":
			d.endedAt, _ = field.Value.(bson.DateTime)
		case "eventRestamped":
			d.restamped, _ = field.Value.(bson.Timestamp)
		case "eventSequence":
			d.place, _ = field.Value.(bson.Timestamp)
		case control.RetriedAfter:
			d.retriedAfter = int64(number(field.Value))
		case "eventLegacy":
			d.legacy, _ = field.Value.(bool)
		case "eventCreatedAt":
			d.eventCreated, _ = field.Value.(bson.DateTime)
		}
	}
	return d
}

// attemptDocument is a row of the history collection: one for each delivery and attempt number.
type attemptDocument struct {
	id         string
	deliveryID string
	eventID    string
	topic      string
	number     int64
	status     string
	lockToken  string
	createdAt  bson.DateTime
	dueAt      bson.DateTime
	startedAt  bson.DateTime
	endedAt    bson.DateTime
	errorCode  string
	failure    bson.D

	retriedAfter int64 // see package control
}

func decodeAttempt(stored bson.D) (a attemptDocument) {
	for _, field := range stored {
		switch field.Key {
		case "_id":
			a.id, _ = field.Value.(string)
		case "deliveryId":
			a.deliveryID, _ = field.Value.(string)
		case "eventId":
			a.eventID, _ = field.Value.(string)
		case "topic":
			a.topic, _ = field.Value.(string)
		case "attempt":
			a.number = document.Integer(field.Value)
		case "status":
			a.status, _ = field.Value.(string)
		case control.RetriedAfter:
			a.retriedAfter = document.Integer(field.Value)
		case "lockToken":
			a.lockToken, _ = field.Value.(string)
		case "createdAt":
			a.createdAt, _ = field.Value.(bson.DateTime)
		case "nextAttemptAt":
			a.dueAt, _ = field.Value.(bson.DateTime)
		case "startedAt":
			a.startedAt, _ = field.Value.(bson.DateTime)
		case "endedAt":
			a.endedAt, _ = field.Value.(bson.DateTime)
		case "error":
			a.failure, _ = field.Value.(bson.D)
			a.errorCode = document.Text(a.failure, "code")
		}
	}
	return a
}

func decodeAttempts(documents []bson.D) []attemptDocument {
	attempts := make([]attemptDocument, len(documents))
	for i, document := range documents {
		attempts[i] = decodeAttempt(document)
	}
	return attempts
}

// list makes an array of one value of each item, for $in and $nin.
func list[T any](items []T, value func(T) string) bson.A {
	values := make(bson.A, len(items))
	for i, item := range items {
		values[i] = value(item)
	}
	return values
}

func number(value any) float64 {
	switch n := value.(type) {
	case int32:
		return float64(n)
	case int64:
		return float64(n)
	case float64:
		return n
	}
	return 0
}

func milliseconds(d time.Duration) int64 { return d.Milliseconds() }

func after(date bson.DateTime, d time.Duration) bson.DateTime {
	return date + bson.DateTime(d.Milliseconds())
}
