package sim

import (
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Ended tracks which deliveries have ended, including those that retention has since removed, and
// which events are newer than a group's subscription. The zero value is ready for use with one
// world.
type Ended struct {
	read  int             // journal events processed so far
	ended map[string]bool // by group and event
	// the step of the first subscription, by group and topic
	subscribed map[string]int
	stored     map[string]int    // the step at which each event was stored
	firstGroup map[string]string // by topic
	// deployEnds is when the deploy of a topic's first groups ends, or a group was removed.
	deployEnds map[string]time.Duration
	queued     []bson.D        // the unfinished deliveries of groups that order by key
	attempted  map[string]bool // those with a pending attempt, by ID
	getsAll    map[string]bool // by group and topic
}

// Has reports whether the group's delivery of the event has ended.
func (d *Ended) Has(w *World, group, event string) bool {
	d.catchUp(w)
	return d.ended[group+" "+event]
}

// Held reports whether the group's delivery of the event waits for an operator, because an earlier
// delivery of its ordering key has failed.
func (d *Ended) Held(w *World, group, event string) bool {
	d.catchUp(w)
	i := slices.IndexFunc(d.queued, func(delivery bson.D) bool {
		return document.Text(delivery, "consumerGroup") == group && document.Text(delivery, "eventId") == event
	})
	if i < 0 || document.Text(d.queued[i], "status") != "pending" || d.attempted[document.Text(d.queued[i], "_id")] {
		return false
	}
	return slices.ContainsFunc(d.queued, func(head bson.D) bool { return holds(head, d.queued[i]) })
}

// codeSkipped is operate.CodeSkipped.
const codeSkipped = "skipped"

// holds reports whether the delivery head blocks the other one: it comes earlier in the same key's
// queue, has failed, and was neither skipped nor dismissed.
func holds(head, other bson.D) bool {
	for _, field := range []string{"consumerGroup", "topic", "queuedKey"} {
		if document.Text(head, field) != document.Text(other, field) {
			return false
		}
	}
	failure, _ := document.Get(head, "error").(bson.D)
	isGivenUp := document.Text(failure, "code") == codeSkipped || document.Has(failure, "dismissedAt")
	order := bson.D{{Key: "eventSequence", Value: int32(1)}, {Key: "eventId", Value: int32(1)}}
	return document.Text(head, "status") == "error" && !isGivenUp && mongosim.CompareBy(order, head, other) < 0
}

// Newer reports whether the event was stored after the group's first subscription to the topic had
// returned. For a topic's first groups with the default start, every event counts as newer.
func (d *Ended) Newer(w *World, group, topic, event string) bool {
	d.catchUp(w)
	since, subscribed := d.subscribed[group+" "+topic]
	return subscribed && (d.stored[event] > since || d.getsAll[group+" "+topic])
}

// Subscribed reports whether the group has a subscription to the topic.
func (d *Ended) Subscribed(w *World, group, topic string) bool {
	d.catchUp(w)
	return d.subscribed[group+" "+topic] > 0
}

func (d *Ended) catchUp(w *World) {
	if d.ended == nil {
		d.ended, d.subscribed, d.stored = map[string]bool{}, map[string]int{}, map[string]int{}
		d.firstGroup, d.getsAll = map[string]string{}, map[string]bool{}
		d.deployEnds, d.attempted = map[string]time.Duration{}, map[string]bool{}
	}
	for ; d.read < len(w.journal.Events); d.read++ {
		d.observe(&w.journal.Events[d.read])
	}
}

func (d *Ended) observe(event *journal.Event) {
	switch event.Kind {
	case journal.Subscribed:
		subscription := event.Data.(*journal.Subscription)
		if key := subscription.Group + " " + subscription.Topic; d.subscribed[key] == 0 {
			d.subscribed[key] = event.Step
			isFirst := d.firstGroup[subscription.Topic] == subscription.Group || event.Time < d.deployEnds[subscription.Topic]
			d.getsAll[key] = subscription.FirstGetsAll && isFirst
		}
	case journal.Wrote:
		d.observeWrite(event, event.Data.(*journal.Write))
		d.observeQueues(event.Data.(*journal.Write))
	case journal.Deleted, journal.Expired:
		d.observeQueues(event.Data.(*journal.Write))
	}
}

func (d *Ended) observeQueues(write *journal.Write) {
	switch {
	case strings.HasSuffix(write.Collection, ".deliveries"):
		d.queued = slices.DeleteFunc(d.queued, func(delivery bson.D) bool { return document.Text(delivery, "_id") == write.Key })
		if document.Has(write.Document, "queuedKey") {
			d.queued = append(d.queued, write.Document)
		}
	case strings.HasSuffix(write.Collection, ".history") && document.Has(write.Document, "orderingKey"):
		d.attempted[document.Text(write.Document, "deliveryId")] = document.Text(write.Document, "status") == "pending"
	}
}

func (d *Ended) observeWrite(event *journal.Event, write *journal.Write) {
	switch {
	case strings.HasSuffix(write.Collection, ".events"):
		if d.stored[write.Key] == 0 {
			d.stored[write.Key] = event.Step
		}
	case strings.HasSuffix(write.Collection, ".subscriptions"):
		topic := document.Text(write.Document, "topic")
		switch group := document.Text(write.Document, "consumerGroup"); {
		case group == "": // the mark of a removal
			d.deployEnds[topic] = event.Time
		case d.firstGroup[topic] == "":
			d.firstGroup[topic] = group
			d.deployEnds[topic] = event.Time + protocol.DeployWindow
		}
	case strings.HasSuffix(write.Collection, ".deliveries") && document.Text(write.Document, "status") != "pending":
		d.ended[document.Text(write.Document, "consumerGroup")+" "+document.Text(write.Document, "eventId")] = true
	}
}
