package invariant

// When each group has had a subscriber for a topic. Nothing is due while it has none.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// service records the subscribers of all groups.
type service struct {
	subscribers []subscriber
	periods     map[groupTopic]servicePeriod // the latest one
}

// servicePeriod is a time in which a group has had at least one subscriber for a topic.
type servicePeriod struct {
	from, to time.Duration
	ended    bool
}

func (v *service) observe(event *journal.Event) {
	switch event.Kind {
	case journal.Subscribed:
		given := event.Data.(*journal.Subscription)
		v.add(subscriber{event.Process, given.Group, given.Topic}, event.Time)
	case journal.Unsubscribed:
		left := event.Data.(*journal.Subscription)
		v.remove(func(sub subscriber) bool { return sub == subscriber{event.Process, left.Group, left.Topic} }, event.Time)
	case journal.EngineClosing:
		closing := event.Data.(*journal.Closing)
		for _, topic := range closing.Topics {
			// Another engine of the process may have the same subscription.
			if i := slices.Index(v.subscribers, subscriber{event.Process, closing.Group, topic}); i >= 0 {
				v.removeAt(i, event.Time)
			}
		}
	case journal.ProcessDied, journal.ProcessClosing:
		v.remove(func(sub subscriber) bool { return sub.process == event.Process }, event.Time)
	}
}

func (v *service) isServed(group, topic string) bool {
	return slices.ContainsFunc(v.subscribers, func(sub subscriber) bool { return sub.group == group && sub.topic == topic })
}

func (v *service) add(sub subscriber, now time.Duration) {
	if !v.isServed(sub.group, sub.topic) {
		v.periods[groupTopic{sub.group, sub.topic}] = servicePeriod{from: now}
	}
	v.subscribers = append(v.subscribers, sub)
}

func (v *service) remove(leaves func(subscriber) bool, now time.Duration) {
	for i := len(v.subscribers) - 1; i >= 0; i-- {
		if leaves(v.subscribers[i]) {
			v.removeAt(i, now)
		}
	}
}

func (v *service) removeAt(i int, now time.Duration) {
	sub := v.subscribers[i]
	v.subscribers = slices.Delete(v.subscribers, i, i+1)
	if !v.isServed(sub.group, sub.topic) {
		key := groupTopic{sub.group, sub.topic}
		v.periods[key] = servicePeriod{from: v.periods[key].from, to: now, ended: true}
	}
}

// servedSince returns when the group last got a subscriber for the topic after it had none.
func (s *State) servedSince(group, topic string) time.Duration {
	return s.service.periods[groupTopic{group, topic}].from
}

// servedUntil returns the latest time at which the group had a subscriber for the topic, or zero.
func (s *State) servedUntil(group, topic string) time.Duration {
	period, known := s.service.periods[groupTopic{group, topic}]
	if known && !period.ended {
		return s.Now
	}
	return period.to
}

// wasServedFor reports whether a subscription has had an undisturbed subscriber for a span of time
// after the given one.
func (s *State) wasServedFor(sub *Subscription, after, span time.Duration) bool {
	undisturbed, _ := s.undisturbedSince(sub.Group)
	since := max(after, undisturbed, s.servedSince(sub.Group, sub.Topic))
	span += s.slack + s.stallTime(allProcesses, since, s.Now) + 2*protocol.SkippedPolls(s.Now)
	return s.servedUntil(sub.Group, sub.Topic)-since > span
}
