package operate

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// Scope selects subscriptions. An empty field selects all.
type Scope struct {
	Group string `json:"group" bson:"consumerGroup"`
	Topic string `json:"topic" bson:"topic"`
}

// match returns a filter for the scope and further conditions.
func (s Scope) match(conditions ...bson.E) bson.D {
	filter := bson.D{}
	if s.Group != "" {
		filter = append(filter, is("consumerGroup", s.Group))
	}
	if s.Topic != "" {
		filter = append(filter, is("topic", s.Topic))
	}
	return append(filter, conditions...)
}

func (s Scope) compare(other Scope) int {
	return cmp.Or(cmp.Compare(s.Group, other.Group), cmp.Compare(s.Topic, other.Topic))
}

func (s Scope) describe() string {
	switch {
	case s.Topic == "":
		return fmt.Sprintf("group %q", s.Group)
	case s.Group == "":
		return fmt.Sprintf("topic %q", s.Topic)
	}
	return fmt.Sprintf("topic %q of group %q", s.Topic, s.Group)
}

type subscription struct {
	Scope     `bson:",inline"`
	ID        string `bson:"_id"`
	Ordered   bool   `bson:"ordered"`
	Guarantee string `bson:"delivery"`
	Paused    bool   `bson:"paused"`
	Revision  int64  `bson:"pauseRevision"`
	PollMs    int64  `bson:"pollIntervalMs"`
	// RetentionMs is the EventRetention of its replicas: negative for ever, zero if unknown.
	RetentionMs      int64          `bson:"eventRetentionMs"`
	ExpireUnfinished bool           `bson:"expireUnfinished"`
	Removing         bool           `bson:"removing"`
	Successor        Scope          `bson:"successor"` // without a topic
	UpdatedAt        time.Time      `bson:"updatedAt"`
	Actions          []Action       `bson:"actions"`
	Cursor           bson.Timestamp `bson:"cursorSequence"`
	Now              time.Time      `bson:"now"`
	// Excluded events predate a group that subscribed at Latest, or its predecessor has finished
	// them.
	Excluded []struct {
		ID string `bson:"_id"`
	} `bson:"skipped"`
}

func (s subscription) atMostOnce() bool { return strings.HasPrefix(s.Guarantee, lifecycle.AtMostOnce) }

func (s subscription) byKey() bool { return strings.HasSuffix(s.Guarantee, lifecycle.ByKeySuffix) }

// subscriptionsIn returns at least one, sorted by group and topic. None is an error, because a
// misspelt name or database must not look like a healthy queue.
func (c *Client) subscriptionsIn(ctx context.Context, scope Scope) ([]subscription, error) {
	found, err := c.readSubscriptions(ctx, scope)
	if err == nil {
		err = c.addOwnPauses(ctx, found)
	}
	switch {
	case err != nil || len(found) > 0:
		return found, err
	case scope == Scope{}:
		return nil, fmt.Errorf("%w: collection %s has no subscriptions; "+
			"start a consumer, or check the database name and the collection prefix", ErrNotFound, c.subscriptions)
	}
	return nil, fmt.Errorf("%w: no subscription for %s", ErrNotFound, scope.describe())
}

// isOfAGroup leaves out what lifecycle.RecordLastRemoval stores among the subscriptions.
var isOfAGroup = is("removedAt", doc("$exists", false))

func (c *Client) readSubscriptions(ctx context.Context, scope Scope) ([]subscription, error) {
	return read[subscription](ctx, c, store.Command{
		Collection: c.subscriptions,
		Pipeline: []bson.D{
			doc("$match", append(scope.match(), isOfAGroup)), doc("$sort", ascending("consumerGroup", "topic")), withNow,
		},
	})
}

func (c *Client) subscription(ctx context.Context, scope Scope) (subscription, error) {
	if scope.Group == "" || scope.Topic == "" {
		return subscription{}, fmt.Errorf("%w: both a group and a topic are required", ErrInvalid)
	}
	found, err := c.subscriptionsIn(ctx, scope)
	if err != nil {
		return subscription{}, err
	}
	return found[0], nil
}

// head returns the event ID of the first pending delivery, or "".
func (c *Client) head(ctx context.Context, scope Scope) (string, error) {
	found, err := read[position](ctx, c, store.Command{
		Collection: c.deliveries, Filter: scope.match(is("status", statusPending)),
		Sort: topicOrder, Hint: lifecycle.IndexHead, Limit: 1,
	})
	if len(found) == 0 {
		return "", err
	}
	return found[0].EventID, nil
}

var topicOrder = ascending("eventSequence", "eventId")
