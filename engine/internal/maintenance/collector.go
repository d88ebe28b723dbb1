package maintenance

import (
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

const (
	// collectPage is how many events one round of the collector's commands covers.
	collectPage = 1000
	// maxReviewWait bounds how long an event that a group has held stays after it is finished.
	maxReviewWait = 24 * time.Hour
)

// Collector deletes the events that are past their retention and that every group has finished. It
// does that for all topics, since a topic may have no consumer. For the same reason it reviews the
// history of all groups: see reviewHistory.
//
// In the topics of its process it also protects the events and the failed deliveries that Pulse and
// processes with ExpireUnfinished would let time delete.
type Collector struct {
	*process.Process
	topics *subscription.Registry

	next    time.Duration // monotonic time of the next pass
	running bool
}

// RunSoon makes the next Poll start a pass.
func (c *Collector) RunSoon() { c.next = 0 }

// Poll starts a pass in a task of its own, if one is due. A pass covers at least one page, so that
// short-lived publishers collect too.
func (c *Collector) Poll() {
	if c.running || c.Now() < c.next {
		return
	}
	c.running = true
	c.next = c.Now() + min(protocol.CollectInterval, c.reviewWait())
	c.Go("collector", func() {
		_ = c.Supervise(c.pass)
		c.running = false
	})
}

func (c *Collector) reviewWait() time.Duration {
	if c.EventRetention < 0 {
		return maxReviewWait
	}
	return max(c.PollInterval, min(c.EventRetention/protocol.ReviewsPerRetention, maxReviewWait))
}

func (c *Collector) pass() error {
	limit := c.Sizes.Of(sizes.CollectPage, collectPage)
	for {
		var protected []string
		if !c.ExpireUnfinished {
			protected = lifecycle.Map(c.topics.Subscribed(), func(topic *subscription.Topic) string { return topic.Name })
		}
		now := bson.NewDateTimeFromTime(c.ServerNow())
		reply, err := c.Run(c.Context, c.Commands.Collectable(now, protected, limit))
		work := lifecycle.DecodeCollectable(reply.Documents)
		if err == nil {
			err = errors.Join(c.protectEvents(work.Expiring), c.protectFailures(work.Failures), c.review(work.Due, now, reply.Time),
				c.reviewHistory(work.Unreviewed))
		}
		if err != nil || c.Closing || max(len(work.Due), len(work.Expiring), len(work.Failures), len(work.Unreviewed)) < limit {
			return err
		}
		c.Sizes.CrossedIf(sizes.CollectPage, true)
	}
}

func (c *Collector) protectEvents(events []lifecycle.Event) error {
	if len(events) == 0 {
		return nil
	}
	for _, event := range events {
		c.topics.Find(event.Topic).Scans.Expiring = true
	}
	_, err := c.Run(c.Context, c.Commands.ProtectEvents(events))
	return err
}

func (c *Collector) protectFailures(failed []lifecycle.Delivery) error {
	if len(failed) == 0 {
		return nil
	}
	_, err := c.Run(c.Context, c.Commands.KeepFailedAttempts(failed))
	if err == nil {
		_, err = c.Run(c.Context, c.Commands.KeepFailures(failed))
	}
	return err
}

// review deletes those of the events that no group holds, and postpones the others.
func (c *Collector) review(events []lifecycle.Event, now bson.DateTime, asOf bson.Timestamp) error {
	if len(events) == 0 {
		return nil
	}
	holders, err := c.holdersOf(events, asOf)
	if err != nil {
		return err
	}
	var held, finished []lifecycle.Event
	for _, event := range events {
		for _, group := range holders[event.ID] {
			c.Telemetry.Held(c.Context, event.Topic, group)
		}
		if len(holders[event.ID]) > 0 {
			held = append(held, event)
		} else {
			finished = append(finished, event)
		}
	}
	if len(finished) > 0 {
		_, err = c.Run(c.Context, c.Commands.DeleteEvents(finished))
	}
	if len(held) > 0 && err == nil {
		_, err = c.Run(c.Context, c.Commands.PostponeEvents(held, now, c.reviewWait()))
	}
	return err
}

func (c *Collector) holdersOf(events []lifecycle.Event, asOf bson.Timestamp) (map[string][]string, error) {
	topics := lifecycle.Map(events, func(event lifecycle.Event) string { return event.Topic })
	slices.Sort(topics)
	reply, err := c.Run(c.Context, c.Commands.GroupsOf(slices.Compact(topics), asOf))
	if err != nil {
		return nil, err
	}
	groups, _ := lifecycle.DecodeGroups(reply.Documents)
	reply, err = c.Run(c.Context, c.Commands.DeliveriesToAllGroups(events, groups, reply.Time))
	return lifecycle.Holders(events, groups, reply.Documents), err
}
