package operate

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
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

	// Last, if not nil, is the sequence of the scan's last match.
	Last *bson.Timestamp `json:"l,omitempty" bson:"-"`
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
	bounded := !f.Since.IsZero() || !f.Until.IsZero()
	if f.ErrorKey != "" || f.queuesByKey(s) || (f.State == Retrying && (f.ErrorContains != "" || bounded)) {
		return c.scanErrors(ctx, s, f, after, limit)
	}
	return c.scanIndex(ctx, s, f, after, limit)
}

// scanErrors is scan for positions with their errors. It checks here what the server cannot: the
// group of an error, the failure of a retrying delivery, which is in an earlier attempt, and
// whether a pending delivery is queued.
func (c *Client) scanErrors(
	ctx context.Context, s subscription, f Filter, after position, limit int,
) (found []position, err error) {
	for {
		batch, err := c.scanIndex(ctx, s, f, after, errorBatch)
		if err != nil || len(batch) == 0 {
			return found, err
		}
		after = batch[len(batch)-1]
		isLast := len(batch) < errorBatch
		matches, err := c.matchErrors(ctx, f, batch)
		found = append(found, matches[:min(len(matches), limit-len(found))]...)
		if err != nil || len(found) == limit || isLast {
			return found, err
		}
	}
}

// matchErrors returns the positions whose errors match the filter, each with its error.
func (c *Client) matchErrors(ctx context.Context, f Filter, batch []position) (matches []position, err error) {
	if f.State != Retrying && f.State != Queued {
		return slices.DeleteFunc(batch, func(p position) bool { return !f.selects(p.Error) }), nil
	}
	stored, err := c.load(ctx, f, batch)
	failures := map[string]*Failure{} // by the ID of the delivery, and of its waiting attempt
	for _, d := range stored {
		failures[d.ID] = d.summary().Error
		failures[d.last().ID] = d.summary().Error
	}
	for _, p := range batch {
		if failure, ok := failures[p.ID]; ok {
			p.Error = failure
			matches = append(matches, p)
		}
	}
	return matches, err
}

// scanIndex is scan without the conditions that scanErrors checks.
func (c *Client) scanIndex(
	ctx context.Context, s subscription, f Filter, after position, limit int,
) (found []position, err error) {
	if waiting := waitingRanges(f.State, s.Now); waiting != nil && !f.queuesByKey(s) {
		return c.scanAttempts(ctx, s, f.narrow(waiting), after, limit)
	}
	index := lifecycle.IndexHead
	if len(f.keys()) > 0 && f.keyField() == fieldQueuedKey {
		index = lifecycle.IndexKeys
	}
	fields := positionFields
	if f.State.Retryable() {
		fields = errorFields
	}
	ranges, last, err := c.rangesAfter(ctx, s, f, after)
	for _, bounds := range ranges {
		if err != nil || len(found) == limit {
			break
		}
		var more []position
		more, err = read[position](ctx, c, store.Command{
			Collection: c.deliveries, Filter: append(s.match(bounds...), f.conditions()...),
			Sort: topicOrder, Hint: index, Projection: fields, Limit: int64(limit - len(found)),
		})
		found = append(found, more...)
	}
	for i := range found {
		found[i].Last = last
	}
	return found, err
}

// narrow adds the filter's ordering keys to each range.
func (f Filter) narrow(ranges []attemptRange) []attemptRange {
	for i, r := range ranges {
		ranges[i].filter = append(r.filter, f.ofKeys(fieldOrderingKey)...)
	}
	return ranges
}

// scanAttempts merges the next attempts of each range.
func (c *Client) scanAttempts(
	ctx context.Context, s subscription, ranges []attemptRange, after position, limit int,
) (found []position, err error) {
	for _, r := range ranges {
		more, err := read[position](ctx, c, store.Command{
			Collection: c.history, Filter: append(s.match(r.filter...), is("_id", doc("$gt", after.ID))),
			Sort: ascending("_id"), Hint: r.index, Projection: positionFields, Limit: int64(limit),
		})
		if err != nil {
			return nil, err
		}
		found = append(found, more...)
	}
	slices.SortFunc(found, func(a, b position) int { return cmp.Compare(a.ID, b.ID) })
	return found[:min(len(found), limit)], nil
}

// rangesAfter returns the ranges of the topic's order that can have a match after a position, and
// the Last of their positions. Deliveries without a sequence come first.
func (c *Client) rangesAfter(
	ctx context.Context, s subscription, f Filter, after position,
) (ranges []bson.D, last *bson.Timestamp, err error) {
	same, later := bson.D{is("eventSequence", nil)}, doc("$gte", bson.Timestamp{})
	switch {
	case after.ID != "":
		same, last = append(same, is("eventId", doc("$gt", after.EventID))), after.Last
		if after.Sequence != nil {
			same[0].Value, later = *after.Sequence, doc("$gt", *after.Sequence)
		}
	case !f.Since.IsZero() || f.State == Skipped || f.State == Dismissed:
		first, end, err := c.spanOf(ctx, s, f)
		if first == nil {
			return []bson.D{same}, nil, err
		}
		later, last = doc("$gte", *first), end
	default:
		return []bson.D{nil}, nil, nil
	}
	if last != nil {
		later = append(later, is("$lte", *last))
	}
	return []bson.D{same, {is("eventSequence", later)}}, last, nil
}

// spanOf returns the first and the last sequence of the matches, or nil. They may be few among
// the topic's ended deliveries, and the index of those tells where they lie in its order.
func (c *Client) spanOf(ctx context.Context, s subscription, f Filter) (first, last *bson.Timestamp, err error) {
	type span struct{ First, Last *bson.Timestamp }
	found, err := read[span](ctx, c, store.Command{Collection: c.deliveries, Pipeline: []bson.D{
		doc("$match", s.match(f.indexed()...)),
		doc("$group", bson.D{is("_id", nil), is("first", doc("$min", "$eventSequence")), is("last", doc("$max", "$eventSequence"))}),
	}})
	if len(found) == 0 {
		return nil, nil, err
	}
	return found[0].First, found[0].Last, nil
}
