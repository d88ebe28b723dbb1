package sim

import (
	"cmp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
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
	getsAll    map[string]bool   // by group and topic
}

// Has reports whether the group's delivery of the event has ended.
func (d *Ended) Has(w *World, group, event string) bool {
	d.catchUp(w)
	return d.ended[group+" "+event]
}

// Newer reports whether the event was stored after the group's first subscription to the topic had
// returned. For a topic's first group with the default start, every event counts as newer.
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
			d.getsAll[key] = subscription.FirstGetsAll && d.firstGroup[subscription.Topic] == subscription.Group
		}
	case journal.Wrote:
		d.observeWrite(event.Step, event.Data.(*journal.Write))
	}
}

func (d *Ended) observeWrite(step int, write *journal.Write) {
	switch {
	case strings.HasSuffix(write.Collection, ".events"):
		if d.stored[write.Key] == 0 {
			d.stored[write.Key] = step
		}
	case strings.HasSuffix(write.Collection, ".subscriptions"):
		topic := document.Text(write.Document, "topic")
		d.firstGroup[topic] = cmp.Or(d.firstGroup[topic], document.Text(write.Document, "consumerGroup"))
	case strings.HasSuffix(write.Collection, ".deliveries") && document.Text(write.Document, "status") != "pending":
		d.ended[document.Text(write.Document, "consumerGroup")+" "+document.Text(write.Document, "eventId")] = true
	}
}
