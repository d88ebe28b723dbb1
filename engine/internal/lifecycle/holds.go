package lifecycle

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Which events the collector may delete. This depends only on stored documents, so every process
// decides alike.

// Review is the collector's decision about a page of one topic's due events.
type Review struct {
	Finished []Event // to be deleted
	Held     []Event // by a delivery of their own, or for a first group; to be reviewed again later
	// Stopped says that the review has ended at an event whose successors must stay too. They are
	// neither read nor rewritten, so a group that is away costs one read.
	Stopped bool
	// Holders has a group's name for each event that it holds.
	Holders []string
	// Missed has the Finished events that a group with ExpireUnfinished has not discovered.
	Missed map[string][]Event
}

// ReviewEvents decides about due events at the time now. found is the result of
// DeliveriesToAllGroups. The groups must have been read before it, so that a cursor which has
// passed an event without a delivery shows that the group does not need the event. removed is when
// a group of the topic was last removed.
func ReviewEvents(events []Event, groups []Subscription, removed bson.Timestamp, found []bson.D, now bson.DateTime) Review {
	groups = slices.DeleteFunc(slices.Clone(groups), func(s Subscription) bool { return s.Removing })
	deliveries := deliveriesByEvent(found)
	r := Review{Missed: map[string][]Event{}}
	for _, event := range events {
		if slices.ContainsFunc(groups, func(s Subscription) bool { return s.wants(event, now) }) {
			r.Stopped = true
			return r
		}
		// It says nothing about the later events, whose publishers may let them go.
		awaitsGroup := len(groups) == 0 && !event.MayExpire && !event.PublishedBy(removed)
		h := holdsOf(event, groups, deliveries[event.ID])
		r.Holders = append(r.Holders, h.groups...)
		switch {
		case h.alsoLater:
			r.Stopped = true
			return r
		case len(h.groups) > 0, awaitsGroup, h.keepsKey:
			r.Held = append(r.Held, event)
		default:
			r.Finished = append(r.Finished, event)
			for _, group := range h.missedBy {
				r.Missed[group] = append(r.Missed[group], event)
			}
		}
	}
	return r
}

// groupDelivery is a delivery with the name of its group.
type groupDelivery struct {
	group string
	Delivery
}

func deliveriesByEvent(found []bson.D) map[string][]groupDelivery {
	byEvent := map[string][]groupDelivery{}
	for _, stored := range found {
		d := groupDelivery{document.Text(stored, "consumerGroup"), DecodeDelivery(stored)}
		for _, id := range append(decodeTexts(document.Get(stored, "eventIds")), d.EventID) {
			byEvent[id] = append(byEvent[id], d)
		}
	}
	return byEvent
}

// holds is who has yet to finish an event.
type holds struct {
	groups    []string
	alsoLater bool     // one of them has not finished the topic's later events either
	missedBy  []string // groups that have not discovered it, and let it expire
	keepsKey  bool     // see Subscription.keepsKey
}

func holdsOf(event Event, groups []Subscription, deliveries []groupDelivery) (h holds) {
	for _, d := range deliveries {
		var s Subscription // a group that is taking over has none yet
		if i := slices.IndexFunc(groups, func(s Subscription) bool { return s.Group == d.group }); i >= 0 {
			s = groups[i]
		}
		h.keepsKey = h.keepsKey || s.keepsKey(d.Delivery, event)
		if d.holdsEvent() && !s.Replica.ExpireUnfinished {
			h.groups = append(h.groups, d.group)
			h.alsoLater = h.alsoLater || (d.Status == Pending && (s.Paused || s.Policy.Ordered))
		}
	}
	for _, s := range groups {
		isDelivered := slices.ContainsFunc(deliveries, func(d groupDelivery) bool { return d.group == s.Group })
		switch {
		case isDelivered || !s.willDiscover(event):
		case s.Replica.ExpireUnfinished:
			h.missedBy = append(h.missedBy, s.Group)
		default:
			h.groups = append(h.groups, s.Group)
			h.alsoLater = true
		}
	}
	return h
}

// keepsKey reports whether an event with a Key must stay until its delivery is deleted. A new event
// with that key has the same ID, so the delivery would hide it from the group. The event does not
// wait for history that the group keeps longer than events, or that can only go after it.
func (s Subscription) keepsKey(d Delivery, event Event) bool {
	kept, ends := s.HistoryRetention()
	return IsOfKey(event.ID) && ends && kept.Milliseconds() <= s.Replica.EventRetention && s.MayForget(d, &event, Never)
}

// IsOfKey reports whether an event's ID is the UUIDv8 of a publication's Key.
func IsOfKey(id string) bool { return len(id) == 36 && strings.HasPrefix(id, "00") && id[14] == '8' }

func (d Delivery) holdsEvent() bool {
	return d.Status == Pending || d.Failed() || slices.Contains(unfinishedInNewerPulse, d.Status)
}

// wants reports whether the group's own EventRetention still covers the event. A stamp has whole
// seconds, so the retention counts from the end of that second.
func (s Subscription) wants(event Event, now bson.DateTime) bool {
	kept := s.Replica.EventRetention
	return kept == KeepForever || (kept > 0 && max(event.Published()+999, event.NotBefore)+bson.DateTime(kept) > now)
}

// willDiscover reports whether a scan of the group has yet to find the event.
func (s Subscription) willDiscover(event Event) bool {
	if event.Marked && s.HasEngine() {
		return true
	}
	return !s.cursorOver(event.Position()).Passed(event.Position()) && !slices.Contains(s.Skipped, event.Position())
}

func (s Subscription) cursorOver(event Position) Position {
	if event.Sequence.IsZero() {
		return s.LegacyCursor
	}
	return s.Cursor
}
