package engine

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// AttemptStatus is the state of an attempt.
type AttemptStatus string

const (
	// AttemptPending is queued, waiting for its retry, or running: see [LockState].
	AttemptPending AttemptStatus = "pending"
	// AttemptSuccess means that the handler succeeded, and its worker recorded that.
	AttemptSuccess AttemptStatus = "success"
	// AttemptError means that the handler failed, or its worker was lost: see Attempt.Error.
	AttemptError AttemptStatus = "error"
)

// LockState is the state of a pending attempt's lease, by the database's clock. It is empty for
// attempts that have ended.
type LockState string

const (
	// LockQueued has no lease.
	LockQueued LockState = "queued"
	// LockActive is leased to a worker.
	LockActive LockState = "active"
	// LockExpired has a lease that was not renewed in time. The attempt will be reaped.
	LockExpired LockState = "expired"
)

// HistoryQuery selects attempts. Zero values select everything.
//
// Only EventID has an index of its own. Other queries scan from the newest attempt on, so one that
// matches little reads much of a long history.
type HistoryQuery struct {
	Topic         string
	EventID       string
	ConsumerGroup string // any group, not only the engine's own
	Status        AttemptStatus
	LockState     LockState // selects pending attempts, whatever Status says
	From, To      time.Time // of the creation of the attempt, both inclusive, in whole milliseconds
	// After is the Next of the previous page.
	After string
	// Limit is the page size. Default 100, at most 500.
	Limit int
}

// HistoryPage is one page of attempts, newest first.
//
// They are ordered by ID, a UUIDv7 of the process that created them. With clock skew that order can
// differ from that of CreatedAt. Paging neither repeats nor omits an attempt that existed when it
// began.
type HistoryPage struct {
	Attempts []Attempt
	Next     string // for HistoryQuery.After; empty on the last page
}

// Attempt is one numbered try of a delivery. Times are by the database's clock, and zero until set.
type Attempt struct {
	ID            string
	DeliveryID    string
	EventID       string
	ConsumerGroup string
	Topic         string
	Number        int // from 1
	Status        AttemptStatus
	LockState     LockState
	CreatedAt     time.Time
	NextAttemptAt time.Time // when it is due

	// The lease. The fields stay when the attempt has ended.
	LockOwner   string
	LockToken   string
	StartedAt   time.Time
	LockedAt    time.Time
	LockedUntil time.Time
	HeartbeatAt time.Time

	EndedAt   time.Time
	Duration  time.Duration // in whole milliseconds
	Error     *AttemptFailure
	ExpiresAt time.Time // zero unless a TTL index deletes it, and not a replica
}

// AttemptFailure says why an attempt failed.
type AttemptFailure struct {
	Code    string // one of the Code constants, such as CodeHandlerError
	Name    string // the Go type of the error, or a name such as "panic"
	Message string
	Stack   string // of a panic: package, file and line
}

// History returns a page of the attempts that match the query. It reads majority-committed data
// from the primary. An invalid query returns a [*ConfigurationError].
func (e *Engine) History(ctx context.Context, query HistoryQuery) (page HistoryPage, err error) {
	e.process.Host.Enter(func() { page, err = e.history(ctx, query) })
	return page, err
}

const (
	defaultPageSize = 100
	maxPageSize     = 500
)

func (e *Engine) history(ctx context.Context, query HistoryQuery) (HistoryPage, error) {
	if e.process.Closing {
		return HistoryPage{}, ErrClosed
	}
	limit := cmp.Or(query.Limit, defaultPageSize)
	if limit < 1 || limit > maxPageSize {
		return HistoryPage{}, &ConfigurationError{"HistoryQuery.Limit", query.Limit, fmt.Sprintf("1 to %d", maxPageSize)}
	}
	filter, err := query.filter()
	if err != nil {
		return HistoryPage{}, err
	}
	reply, err := e.process.Run(ctx, store.Command{
		Point: protocol.HistoryFind, Kind: store.Find, Collection: e.process.Commands.History,
		Filter: filter, Projection: attemptFields,
		Sort:  bson.D{is("_id", int32(-1))},
		Limit: int64(limit) + 1,
	})
	if err != nil {
		return HistoryPage{}, err
	}
	var page HistoryPage
	for _, found := range reply.Documents[:min(limit, len(reply.Documents))] {
		page.Attempts = append(page.Attempts, decodeAttempt(found))
	}
	if len(reply.Documents) > limit {
		page.Next = page.Attempts[limit-1].ID
	}
	return page, nil
}

func (q HistoryQuery) filter() (filter bson.D, err error) {
	for _, field := range []bson.E{
		is("topic", q.Topic), is("eventId", q.EventID), is("consumerGroup", q.ConsumerGroup), is("status", string(q.Status)),
	} {
		if field.Value != "" && (field.Key != "status" || q.LockState == "") {
			filter = append(filter, field)
		}
	}
	switch q.Status {
	case "", AttemptPending, AttemptSuccess, AttemptError:
	default:
		return nil, &ConfigurationError{"HistoryQuery.Status", q.Status, `"pending", "success" or "error"`}
	}
	pending := is("status", lifecycle.Pending)
	switch q.LockState {
	case "":
	case LockQueued:
		filter = append(filter, pending, is("lockedUntil", bson.D{is("$exists", false)}))
	case LockActive:
		filter = append(filter, pending, is("$expr", bson.D{is("$gt", bson.A{"$lockedUntil", "$$NOW"})}))
	case LockExpired:
		filter = append(filter, pending, is("lockedUntil", bson.D{is("$exists", true)}), lifecycle.LeaseExpired)
	default:
		return nil, &ConfigurationError{"HistoryQuery.LockState", q.LockState, `"queued", "active" or "expired"`}
	}
	var created bson.D
	if !q.From.IsZero() {
		created = append(created, is("$gte", bson.NewDateTimeFromTime(q.From)))
	}
	if !q.To.IsZero() {
		created = append(created, is("$lte", bson.NewDateTimeFromTime(q.To)))
	}
	if created != nil {
		filter = append(filter, is("createdAt", created))
	}
	if q.After != "" {
		filter = append(filter, is("_id", bson.D{is("$lt", q.After)}))
	}
	return filter, nil
}

// attemptFields includes the database's time, which is needed to derive the lock state.
var attemptFields = append(bson.D{is("now", "$$NOW")}, lifecycle.Ascending(
	"deliveryId", "eventId", "consumerGroup", "topic", "attempt", "status", "createdAt", "nextAttemptAt", "lockOwner",
	"lockToken", "startedAt", "lockedAt", "lockedUntil", "heartbeatAt", "endedAt", "durationMs", "error", "expiresAt")...)

func decodeAttempt(found bson.D) Attempt {
	text := func(key string) string { return document.Text(found, key) }
	date := func(key string) time.Time {
		if at, ok := document.Get(found, key).(bson.DateTime); ok {
			return at.Time()
		}
		return time.Time{}
	}
	integer := func(key string) int64 { return document.Integer(document.Get(found, key)) }
	attempt := Attempt{
		ID: text("_id"), DeliveryID: text("deliveryId"), EventID: text("eventId"), ConsumerGroup: text("consumerGroup"),
		Topic: text("topic"), Number: int(integer("attempt")), Status: AttemptStatus(text("status")),
		CreatedAt: date("createdAt"), NextAttemptAt: date("nextAttemptAt"),
		LockOwner: text("lockOwner"), LockToken: text("lockToken"), StartedAt: date("startedAt"),
		LockedAt: date("lockedAt"), LockedUntil: date("lockedUntil"), HeartbeatAt: date("heartbeatAt"),
		EndedAt: date("endedAt"), Duration: time.Duration(integer("durationMs")) * time.Millisecond, ExpiresAt: date("expiresAt"),
	}
	if failure, ok := document.Get(found, "error").(bson.D); ok {
		attempt.Error = &AttemptFailure{
			Code: document.Text(failure, "code"), Name: document.Text(failure, "name"),
			Message: document.Text(failure, "message"), Stack: document.Text(failure, "stack"),
		}
	}
	switch {
	case attempt.Status != AttemptPending:
	case attempt.LockedUntil.IsZero():
		attempt.LockState = LockQueued
	case attempt.LockedUntil.After(date("now")):
		attempt.LockState = LockActive
	default:
		attempt.LockState = LockExpired
	}
	return attempt
}
