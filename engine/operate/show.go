package operate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// Ref names one delivery.
type Ref struct {
	// Group may be empty if only one group has the event.
	Group   string
	EventID string
	// Attempt, unless zero, fences an action: it is the [Delivery.Attempt] that the operator saw.
	// Set it so that a repeated retry does nothing, even if the first one has failed again by then.
	Attempt int
}

// Event is a published event. Data and Headers are relaxed Extended JSON.
type Event struct {
	Topic       string          `json:"topic"`
	OrderingKey string          `json:"orderingKey,omitempty"`
	PublishedAt time.Time       `json:"publishedAt"`
	Data        json.RawMessage `json:"data,omitempty"`
	Headers     json.RawMessage `json:"headers,omitempty"`
	ExpiresAt   time.Time       `json:"expiresAt,omitzero"`
}

// Detail is a delivery with its event and history.
type Detail struct {
	Delivery
	Paused bool `json:"paused"`
	// ReplacedBy is the group that has replaced this one, or is taking over.
	ReplacedBy string `json:"replacedBy,omitempty"`
	// Head is the event that its topic handles next, if that is ordered and the delivery is
	// pending.
	Head     string    `json:"head,omitempty"`
	Event    *Event    `json:"event,omitempty"`   // nil if it has expired
	Attempts []Attempt `json:"attempts"`          // the latest 100, oldest first
	Actions  []Action  `json:"actions,omitempty"` // retries, skips and dismissals, oldest first
}

const detailAttempts = 100

// Show returns one delivery.
func (c *Client) Show(ctx context.Context, ref Ref) (Detail, error) {
	d, s, err := c.resolve(ctx, ref, detailAttempts)
	if err != nil {
		return Detail{}, err
	}
	detail := Detail{Delivery: d.summary(), Paused: s.Paused, ReplacedBy: s.Successor.Group, Attempts: []Attempt{}}
	for _, attempt := range slices.Backward(d.Attempts) {
		attempt.State = attempt.state(d.Now)
		detail.Attempts = append(detail.Attempts, attempt.Attempt)
		detail.Actions = append(detail.Actions, attempt.Actions...)
	}
	detail.Actions = append(detail.Actions, d.Actions...)
	slices.SortStableFunc(detail.Actions, func(a, b Action) int { return a.At.Compare(b.At) })
	if s.Ordered && d.Status == statusPending {
		detail.Head, err = c.head(ctx, d.Scope)
		if err != nil {
			return Detail{}, err
		}
	}
	detail.Event, err = c.event(ctx, d.EventID)
	return detail, err
}

// Find returns the deliveries of an event to all groups: at least one, or [ErrNotFound].
func (c *Client) Find(ctx context.Context, eventID string) ([]Delivery, error) {
	stored, _, err := c.find(ctx, Ref{EventID: eventID}, summaryAttempts)
	var found []Delivery
	for _, d := range stored {
		found = append(found, d.summary())
	}
	return found, err
}

// Event returns a stored event, or [ErrNotFound]. Unlike [Client.Show], it needs no delivery, so it
// also finds an event that is undiscovered.
func (c *Client) Event(ctx context.Context, eventID string) (*Event, error) {
	event, err := c.event(ctx, eventID)
	if err == nil && event == nil {
		err = fmt.Errorf("%w: no event %q; %s", ErrNotFound, eventID, whyMissing(eventID, "it may be past its retention"))
	}
	return event, err
}

// whyMissing returns the likely reason why nothing has an ID, unless the ID itself is the reason.
func whyMissing(eventID, likely string) string {
	if !storedID.MatchString(eventID) {
		return "the engine's IDs are UUIDs of 36 characters in lowercase"
	}
	return likely
}

var storedID = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

func (c *Client) find(ctx context.Context, ref Ref, attempts int32) ([]storedDelivery, []subscription, error) {
	switch {
	case ref.EventID == "":
		return nil, nil, fmt.Errorf("%w: an event ID is required", ErrInvalid)
	case ref.Attempt < 0:
		return nil, nil, fmt.Errorf("%w: attempt %d is negative", ErrInvalid, ref.Attempt)
	}
	all, err := c.subscriptionsIn(ctx, Scope{Group: ref.Group})
	if err != nil {
		return nil, nil, err
	}
	groups := among("consumerGroup", all, func(s subscription) string { return s.Group })
	query := c.joinAttempts(bson.D{groups, is("eventId", ref.EventID)}, attempts)
	found, err := read[storedDelivery](ctx, c, query)
	if err == nil && len(found) == 0 {
		err = fmt.Errorf("%w: no delivery of event %q; %s",
			ErrNotFound, ref.EventID, whyMissing(ref.EventID, "it may be undiscovered, or past its retention"))
	}
	slices.SortFunc(found, func(a, b storedDelivery) int { return a.compare(b.Scope) })
	return found, all, err
}

// resolve finds the one delivery that ref names, and its subscription.
func (c *Client) resolve(ctx context.Context, ref Ref, attempts int32) (d storedDelivery, s subscription, err error) {
	found, all, err := c.find(ctx, ref, attempts)
	if err != nil {
		return d, s, err
	}
	if len(found) > 1 {
		var groups []string
		for _, d := range found {
			groups = append(groups, d.Group)
		}
		return d, s, fmt.Errorf("%w: event %q went to the groups %q; name one",
			ErrInvalid, ref.EventID, groups)
	}
	for _, s := range all {
		if s.Scope == found[0].Scope {
			return found[0], s, nil
		}
	}
	return d, s, fmt.Errorf("%w: no subscription for %s", ErrNotFound, found[0].describe())
}

type storedEvent struct {
	ID          string        `bson:"_id"`
	Topic       string        `bson:"topic"`
	OrderingKey string        `bson:"orderingKey"`
	CreatedAt   time.Time     `bson:"createdAt"`
	Data        bson.RawValue `bson:"data"`
	Headers     bson.RawValue `bson:"headers"`
	ExpiresAt   time.Time     `bson:"expiresAt"`
}

func (c *Client) event(ctx context.Context, id string) (*Event, error) {
	found, err := read[storedEvent](ctx, c, store.Command{Collection: c.events, Filter: doc("_id", id)})
	if len(found) == 0 {
		return nil, err
	}
	data, dataErr := extendedJSON(found[0].Data)
	if found[0].Headers.Type == bson.TypeNull { // how Node's driver stores an undefined field
		found[0].Headers = bson.RawValue{}
	}
	headers, headersErr := extendedJSON(found[0].Headers)
	event := &Event{
		Topic: found[0].Topic, OrderingKey: found[0].OrderingKey, PublishedAt: found[0].CreatedAt,
		Data: data, Headers: headers, ExpiresAt: found[0].ExpiresAt,
	}
	return event, errors.Join(dataErr, headersErr)
}

func extendedJSON(value bson.RawValue) (json.RawMessage, error) {
	if value.IsZero() {
		return nil, nil
	}
	text, err := bson.MarshalExtJSON(doc("Value", value), false, false) // it takes only documents
	if err != nil {
		return nil, err
	}
	var wrapped struct{ Value json.RawMessage }
	err = json.Unmarshal(text, &wrapped)
	return wrapped.Value, err
}
