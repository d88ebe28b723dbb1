package operate

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// position is the key of a delivery or an attempt in a scan. The zero value precedes all.
type position struct {
	Scope      `bson:",inline"`
	ID         string          `json:"i" bson:"_id"`
	DeliveryID string          `json:"-" bson:"deliveryId"` // of an attempt
	EventID    string          `json:"e" bson:"eventId"`
	Sequence   *bson.Timestamp `json:"s" bson:"eventSequence"` // Pulse 4.4 stores none
	Error      *Failure        `json:"-" bson:"error"`         // only its code and message
}

var positionFields = ascending("consumerGroup", "topic", "deliveryId", "eventId", "eventSequence")

var errorFields = slices.Concat(positionFields, ascending("error.code", "error.message"))

// errorBatch is how many errors are read at once, to be grouped.
const errorBatch = 1000

func (p position) token() string {
	text, _ := json.Marshal(p) // strings and integers always encode
	return base64.RawURLEncoding.EncodeToString(text)
}

func parsePosition(token string) (p position, err error) {
	if token == "" {
		return p, nil
	}
	text, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || json.Unmarshal(text, &p) != nil || p.ID == "" {
		return p, fmt.Errorf("%w: %q is not a page token", ErrInvalid, token)
	}
	return p, nil
}

// scanAll scans one subscription after the other, so that an index provides the order.
func (c *Client) scanAll(ctx context.Context, f Filter, after position, limit int) ([]position, error) {
	all, err := c.subscriptionsIn(ctx, f.Scope)
	var found []position
	for _, s := range all {
		if s.compare(after.Scope) < 0 {
			continue
		}
		if s.Scope != after.Scope {
			after = position{}
		}
		more, err := c.scan(ctx, s, f, after, limit-len(found))
		found = append(found, more...)
		if err != nil || len(found) == limit {
			return found, err
		}
	}
	return found, err
}

// scan returns the next matches. There are fewer than limit only at the end.
func (c *Client) scan(
	ctx context.Context, s subscription, f Filter, after position, limit int,
) (found []position, err error) {
	if f.ErrorKey == "" {
		return c.scanIndex(ctx, s, f, after, limit)
	}
	for { // the server does not know the groups of errors
		batch, err := c.scanIndex(ctx, s, f, after, errorBatch)
		for _, p := range batch {
			if len(found) < limit && f.selects(p.Error) {
				found = append(found, p)
			}
			after = p
		}
		if err != nil || len(found) == limit || len(batch) < errorBatch {
			return found, err
		}
	}
}

// scanIndex is scan without the filter's ErrorKey.
func (c *Client) scanIndex(
	ctx context.Context, s subscription, f Filter, after position, limit int,
) (found []position, err error) {
	fields := positionFields
	if f.State.Retryable() {
		fields = errorFields
	}
	for _, query := range c.ranges(s, f, after) {
		query.Projection, query.Limit = fields, int64(limit-len(found))
		more, err := read[position](ctx, c, query)
		found = append(found, more...)
		if err != nil || len(found) == limit {
			return found, err
		}
	}
	return found, nil
}

// ranges are the index ranges after a position, in order.
func (c *Client) ranges(s subscription, f Filter, after position) []store.Command {
	if waiting := waitingFilter(f.State, s.Now); waiting != nil {
		index := indexPending
		if f.State == Running || f.State == Abandoned {
			index = indexLeased // there are few, so the server may sort them
		}
		return []store.Command{{
			Collection: c.history, Filter: append(s.match(waiting...), is("_id", doc("$gt", after.ID))),
			Sort: ascending("_id"), Hint: index,
		}}
	}
	within := func(bounds ...bson.E) store.Command {
		return store.Command{
			Collection: c.deliveries, Filter: append(s.match(bounds...), f.conditions()...),
			Sort: topicOrder, Hint: indexOrder,
		}
	}
	if after.ID == "" {
		return []store.Command{within()}
	}
	same, later := is("eventSequence", nil), doc("$gte", bson.Timestamp{})
	if after.Sequence != nil {
		same.Value, later = *after.Sequence, doc("$gt", *after.Sequence)
	}
	return []store.Command{
		within(same, is("eventId", doc("$gt", after.EventID))),
		within(is("eventSequence", later)),
	}
}
