package collector

import (
	"log/slog"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/inspect"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

const (
	// firstPage is the size of the page after a topic that has stopped. The next topic may stop at
	// its first event too, so pages grow only while they are used.
	firstPage = 4
	// warnEvery is how often a process repeats a warning.
	warnEvery = time.Hour
)

// deleteEvents visits the events whose keptUntil is over, topic by topic.
func (p *pass) deleteEvents() error {
	from, size := "", firstPage
	for {
		limit := p.Sizes.Of(sizes.CollectPage, size)
		reply, err := p.send(p.Commands.DueEvents(from, p.now, limit))
		if err != nil {
			return err
		}
		size = min(4*size, page)
		byTopic := lifecycle.GroupBy(lifecycle.DecodeEvents(reply.Documents), func(e lifecycle.Event) string { return e.Topic })
		for _, events := range byTopic {
			goesOn, err := p.review(events)
			if err != nil {
				return err
			}
			from = events[0].Topic
			if !goesOn {
				from += "\x00" // the next possible name
				size = firstPage
			}
		}
		if len(reply.Documents) < limit {
			return nil
		}
		p.Sizes.CrossedIf(sizes.CollectPage, true)
	}
}

// review deletes those of a topic's events that no group holds, and postpones the others. It
// reports whether the topic's later events are worth a visit.
func (p *pass) review(events []lifecycle.Event) (goesOn bool, err error) {
	topic := events[0].Topic
	reply, err := p.send(p.Commands.GroupsOf([]string{topic}, p.asOf))
	if err != nil {
		return false, err
	}
	groups, removed := lifecycle.DecodeGroups(reply.Documents)
	reply, err = p.send(p.Commands.DeliveriesToAllGroups(events, groups))
	if err != nil {
		return false, err
	}
	r := lifecycle.ReviewEvents(events, groups, removed, reply.Documents, p.now)
	for _, group := range r.Holders {
		p.Telemetry.Held(p.Context, topic, group)
		p.warn(topic, group, "fencepost: a group holds events beyond their retention; "+
			"let it handle them, retry or dismiss its failures, or remove it", slog.String("holder", group))
	}
	var changed int64
	for _, write := range p.writesOf(r, groups) {
		reply, err := p.send(write)
		if err != nil {
			return false, err
		}
		changed += reply.Matched
	}
	return changed > 0 && !r.Stopped, nil
}

// writesOf returns the writes that carry out a review. A loss is recorded before it happens.
func (p *pass) writesOf(r lifecycle.Review, groups []lifecycle.Subscription) (writes []store.Command) {
	for _, s := range groups {
		if published := lifecycle.Map(r.Missed[s.Group], lifecycle.Event.Published); len(published) > 0 {
			gap := lifecycle.Gap{From: slices.Min(published), Until: lifecycle.After(slices.Max(published), time.Second)}
			writes = append(writes, p.Commands.RecordGap(s, gap))
		}
	}
	for _, alike := range lifecycle.GroupBy(r.Finished, func(e lifecycle.Event) bool { return e.Marked }) {
		writes = append(writes, p.Commands.DeleteEvents(alike, p.now))
	}
	if len(r.Held) > 0 {
		age := p.now.Time().Sub(slices.Max(lifecycle.Map(r.Held, lifecycle.Event.Published)).Time())
		wait := min(max(age/2, time.Second), protocol.MaxReviewWait)
		writes = append(writes, p.Commands.KeepEvents(protocol.EventKeep, lifecycle.EventIDs(r.Held), lifecycle.After(p.now, wait)))
	}
	return writes
}

// warnOfTopicsWithoutGroup gives a topic's first group the time of a deploy to appear.
func (p *pass) warnOfTopicsWithoutGroup(subscriptions []bson.D) error {
	oldest, err := inspect.EventsWithoutGroup(p.send, p.Commands, subscriptions)
	for _, event := range oldest {
		if lifecycle.After(event.Published(), protocol.DeployWindow) <= p.now {
			p.warn(event.Topic, "", "fencepost: a topic has events and no group; subscribe to it, or check its name",
				slog.Time("since", event.Published().Time()))
		}
	}
	return err
}

func (p *pass) warn(topic, group, message string, detail slog.Attr) {
	key := [2]string{topic, group}
	if last, ok := p.warned[key]; !ok || p.Now()-last >= warnEvery {
		p.warned[key] = p.Now()
		p.Log(slog.LevelWarn, message, slog.String("topic", topic), detail)
	}
}
