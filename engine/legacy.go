package engine

import (
	"context"
	"slices"
	"time"
)

// Publishers of Pulse before 4.4 give their events no sequence: they carry only the time of the
// publisher's clock. Such legacy events are found by that time, as Pulse finds them, behind a
// cursor of their own in the same fields. Since clocks differ, the cursor keeps a distance to the
// present, the legacy window, and a look back finds what was stamped earlier and stored later:
// it is the same machinery as for late visibility.
//
// Little of this burdens those who have no such publishers: a process looks for legacy events when
// it subscribes, when a change stream opens or shows one, and every few lock timeouts; in every
// poll interval only while there are some within the window, or where there is no change stream.
//
// Between legacy events the order is theirs, by creation and then by id. Between them and others
// none is promised: a sequence and a publisher's clock do not compare. As far as both are waiting,
// the earlier one goes first.

// discoverLegacy materializes the legacy events of the topics when it is time to look for them.
func (d *discoverer) discoverLegacy(ctx context.Context, topics []*topicState) error {
	now := d.host.Monotonic()
	// one may have been subscribed since the last pass began
	isNew := func(topic *topicState) bool { return !topic.legacyLooked }
	if now < d.nextLegacy && !slices.ContainsFunc(topics, isNew) {
		return nil
	}
	d.nextLegacy = now + d.legacyPause()
	looks, err := d.scanTopics(ctx, topics, (*topicState).legacyEvents, false)
	if err != nil {
		d.nextLegacy = now + d.options.PollInterval
		return err
	}
	for i, topic := range topics {
		topic.legacyLooked = true
		more, err := d.discover(ctx, topic, &topic.legacy, looks[i])
		if more {
			d.news.ready = true
			d.nextLegacy = now
		}
		if err != nil || len(topic.legacy.Seen) > 0 {
			// after an error not before the next pass
			d.nextLegacy = min(d.nextLegacy, now+d.options.PollInterval)
		}
		d.report(err)
	}
	return nil
}

func (d *discoverer) legacyPause() time.Duration {
	if !d.listening {
		return d.options.PollInterval
	}
	return sweepEvery * d.options.LockTimeout
}

// One lease serves both feeds of a topic, so who holds it for one of them may have kept another
// worker from the other: leftToOther is what that worker does, and lookAtOther what the holder does
// afterwards.
func (d *discoverer) leftToOther(topic *topicState, feed *feed) {
	if feed.Legacy {
		topic.legacyLeft = true
		d.nextLegacy = min(d.nextLegacy, d.host.Monotonic()+d.options.PollInterval)
	}
}

func (d *discoverer) lookAtOther(topic *topicState, feed *feed) {
	switch {
	case feed.Legacy:
		topic.legacyLeft = false
		d.news.ready = true
	case topic.legacyLeft:
		topic.legacyLeft = false
		d.nextLegacy = d.host.Monotonic()
	}
}

// passed tells whether the group's cursor is at the delivery's event or behind it.
func (t *topicState) passed(delivery deliveryDocument) bool {
	feed, event := t.place(delivery)
	return feed.Cursor.Passed(event)
}

// place is where the delivery's event stands, or stood.
func (t *topicState) place(delivery deliveryDocument) (*feed, cursor) {
	if delivery.legacy {
		return &t.legacy, cursor{CreatedAt: delivery.eventCreated, EventID: delivery.eventID}
	}
	if !delivery.restamped.IsZero() {
		return &t.feed, cursor{Sequence: delivery.restamped, EventID: delivery.eventID}
	}
	return &t.feed, cursor{Sequence: delivery.place, EventID: delivery.eventID}
}
