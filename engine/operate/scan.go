package operate

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"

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
}

var positionFields = ascending("consumerGroup", "topic", "deliveryId", "eventId", "eventSequence")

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

func (c *Client) scan(
	ctx context.Context, s subscription, f Filter, after position, limit int,
) (found []position, err error) {
	for _, query := range c.ranges(s, f, after) {
		query.Projection, query.Limit = positionFields, int64(limit-len(found))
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
