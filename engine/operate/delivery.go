package operate

import (
	"cmp"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// State is the state of a delivery or an attempt, by the database's clock.
type State string

const (
	Queued    State = "queued"    // waits for its first attempt, which may be delayed or snoozed
	Running   State = "running"   // a worker holds its lease
	Abandoned State = "abandoned" // its lease has expired, and no replica has reaped it yet
	Retrying  State = "retrying"  // waits after a failure, also one in a replaced group
	Failed    State = "failed"    // ended with an error, and is kept until an operator acts
	Dismissed State = "dismissed" // has failed, and an operator has given up on it
	Skipped   State = "skipped"   // ended by an operator
	Succeeded State = "succeeded"
	// Pending selects every delivery that has not ended. As a delivery's own state, it means that
	// it waits behind the head of its ordering key, or that the engine is between two writes.
	Pending State = "pending"
)

// States lists all states.
func States() []State {
	return []State{Failed, Retrying, Abandoned, Running, Queued, Pending, Skipped, Dismissed, Succeeded}
}

// Retryable reports whether a delivery in this state has ended without success.
func (s State) Retryable() bool { return s == Failed || s == Skipped || s == Dismissed }

// CodeSkipped is the [Failure.Code] of an attempt that an operator has skipped.
const CodeSkipped = lifecycle.CodeSkipped

// Failure is why an attempt failed.
type Failure struct {
	Code      string `json:"code" bson:"code"`
	Name      string `json:"name,omitempty" bson:"name"`
	Message   string `json:"message" bson:"message"`
	Stack     string `json:"stack,omitempty" bson:"stack"`
	Permanent bool   `json:"permanent,omitempty" bson:"permanent"`
	// DismissedAt is when an operator gave up on the delivery.
	DismissedAt time.Time `json:"dismissedAt,omitzero" bson:"dismissedAt"`
}

// Delivery is one group's work on one event.
type Delivery struct {
	Scope
	EventID     string `json:"eventId"`
	OrderingKey string `json:"orderingKey,omitempty"` // if the group orders by key
	// ByKey is set if the group orders by key. A failed delivery then holds its OrderingKey.
	ByKey       bool      `json:"byKey,omitempty"`
	State       State     `json:"state"`
	Attempt     int       `json:"attempt"` // the number of its latest attempt
	PublishedAt time.Time `json:"publishedAt"`
	DueAt       time.Time `json:"dueAt,omitzero"`   // while it is queued or retrying
	EndedAt     time.Time `json:"endedAt,omitzero"` // of a dismissed one, its dismissal
	Error       *Failure  `json:"error,omitempty"`  // the latest, unless it has succeeded
}

// Attempt is one run of a handler, or one that waits.
type Attempt struct {
	Number    int       `json:"number" bson:"attempt"`
	State     State     `json:"state" bson:"-"`
	Worker    string    `json:"worker,omitempty" bson:"lockOwner"`
	DueAt     time.Time `json:"dueAt" bson:"nextAttemptAt"`
	Snoozes   int       `json:"snoozes,omitempty" bson:"snoozes"`
	StartedAt time.Time `json:"startedAt,omitzero" bson:"startedAt"`
	EndedAt   time.Time `json:"endedAt,omitzero" bson:"endedAt"`
	Error     *Failure  `json:"error,omitempty" bson:"error"`
	// SkipRequest is a skip that has come while the attempt ran: see [Request.IfItFails].
	SkipRequest *Action `json:"skipRequest,omitempty" bson:"skipRequest"`
}

type storedAttempt struct {
	Attempt      `bson:",inline"`
	ID           string    `bson:"_id"`
	Status       string    `bson:"status"`
	Token        string    `bson:"lockToken"`
	LockedUntil  time.Time `bson:"lockedUntil"`
	RetriedAfter int       `bson:"retriedAfter"`
	Actions      []Action  `bson:"actions"`
	Inherited    bool      `bson:"inherited"`
}

func (a storedAttempt) state(now time.Time) State {
	switch {
	case a.Status != statusPending:
		return outcome(a.Status, a.Error)
	case a.Token != "" && a.LockedUntil.After(now):
		return Running
	case a.Token != "":
		return Abandoned
	case a.Number > 1 || a.Inherited:
		return Retrying
	}
	return Queued
}

func (a storedAttempt) isClaimed() bool { return a.Status == statusPending && a.Token != "" }

// unclaimed is the fence of an operator's write to an attempt. It races with a claim for the same
// document, so only one succeeds.
func (a storedAttempt) unclaimed() bson.D {
	return bson.D{is("_id", a.ID), is("status", statusPending), is("lockToken", doc("$exists", false))}
}

// attemptRange is a kind of pending attempts, with the index that separates them from the others.
type attemptRange struct {
	filter bson.D
	index  string
}

// waitingRanges hold the pending attempts that are in the state. Other states have none. There are
// few leased attempts, so the server may sort them.
func waitingRanges(state State, now time.Time) []attemptRange {
	pending := is("status", statusPending)
	leased, free := is("lockToken", doc("$gt", "")), is("lockToken", doc("$exists", false))
	switch state {
	case Running:
		return []attemptRange{{bson.D{pending, leased, is("lockedUntil", doc("$gt", now))}, lifecycle.IndexClaimable}}
	case Abandoned:
		return []attemptRange{{bson.D{pending, leased, is("lockedUntil", doc("$lte", now))}, lifecycle.IndexClaimable}}
	case Retrying:
		return []attemptRange{
			{append(bson.D{pending, free}, lifecycle.IsLaterAttempt...), lifecycle.IndexRetries},
			{append(bson.D{pending, free}, lifecycle.IsInheritedRetry...), lifecycle.IndexFirst},
		}
	case Queued:
		return []attemptRange{
			{bson.D{pending, free, is("attempt", int32(1)), is(lifecycle.Inherited, doc("$exists", false))}, lifecycle.IndexFirst},
		}
	}
	return nil
}

func outcome(status string, failure *Failure) State {
	switch {
	case status == statusSuccess:
		return Succeeded
	case status != statusError:
		return Pending
	case failure != nil && failure.Code == CodeSkipped:
		return Skipped
	case failure != nil && !failure.DismissedAt.IsZero():
		return Dismissed
	}
	return Failed
}

type storedDelivery struct {
	Scope        `bson:",inline"`
	ID           string          `bson:"_id"`
	EventID      string          `bson:"eventId"`
	OrderingKey  *string         `bson:"orderingKey"`
	Status       string          `bson:"status"`
	FinalAttempt int             `bson:"finalAttempt"`
	RetriedAfter int             `bson:"retriedAfter"`
	Error        *Failure        `bson:"error"`
	PublishedAt  time.Time       `bson:"eventCreatedAt"`
	UpdatedAt    bson.DateTime   `bson:"updatedAt"`
	EndedAt      time.Time       `bson:"endedAt"`
	ExpiresAt    time.Time       `bson:"expiresAt"`
	Actions      []Action        `bson:"actions"`
	Attempts     []storedAttempt `bson:"latestAttempts"` // newest first
	Now          time.Time       `bson:"now"`

	Inherited struct{ Error *Failure } `bson:"inherited"`
}

func (d storedDelivery) key() lifecycle.Key {
	if d.OrderingKey == nil {
		return lifecycle.Key{}
	}
	return lifecycle.Key{Name: *d.OrderingKey, Ordered: true}
}

func (d storedDelivery) last() storedAttempt {
	if len(d.Attempts) == 0 {
		return storedAttempt{}
	}
	return d.Attempts[0]
}

func (d storedDelivery) summary() Delivery {
	last := d.last()
	s := Delivery{
		Scope: d.Scope, EventID: d.EventID, OrderingKey: d.key().Name, ByKey: d.key().Ordered,
		State: outcome(d.Status, d.Error), Error: d.Error,
		Attempt: max(last.Number, d.FinalAttempt), PublishedAt: d.PublishedAt, EndedAt: d.EndedAt,
	}
	if s.State == Dismissed {
		s.EndedAt = d.Error.DismissedAt
	}
	if s.State != Pending {
		return s
	}
	if last.Status == statusPending {
		s.State = last.state(d.Now)
		if last.Token == "" {
			s.DueAt = last.DueAt
		}
	}
	for _, attempt := range d.Attempts {
		s.Error = cmp.Or(s.Error, attempt.Error)
	}
	s.Error = cmp.Or(s.Error, d.Inherited.Error)
	return s
}

// summaryAttempts is how many attempts a summary needs: the latest, and the failure before it.
const summaryAttempts = 2

// joinAttempts is the query for deliveries with their latest attempts, in topic order.
func (c *Client) joinAttempts(filter bson.D, attempts int32) store.Command {
	return store.Command{Collection: c.deliveries, Pipeline: []bson.D{
		doc("$match", filter),
		doc("$sort", topicOrder),
		doc("$lookup", bson.D{
			is("from", c.history), is("localField", "_id"), is("foreignField", "deliveryId"),
			is("pipeline", bson.A{doc("$sort", descending("attempt")), doc("$limit", attempts)}),
			is("as", "latestAttempts"),
		}),
		withNow,
	}}
}
