package enginejournal

// What a process says of its engine and its handlers, or what its commands show of them.

import (
	"cmp"
	"math"
	"reflect"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Report records a reported event. A subscription is backdated to its last database reply,
// because the engine may start work on it before the report arrives.
func (r *Recorder) Report(a *Actor, event journal.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if event.Kind == journal.EngineOpened || event.Kind == journal.Subscribed {
		a.setupEvents = append(a.setupEvents, event)
	}
	if event.Kind == journal.Subscribed && a.subscribeIndex > 0 {
		r.entries[a.subscribeIndex].event = event
		return
	}
	r.add(event)
	a.closed = a.closed || event.Kind == journal.ProcessClosed
}

// closeLater moves ProcessClosed to the end of the record when a command arrives that the process
// sent, and abandoned, before closing. The caller holds the lock.
func (r *Recorder) closeLater(a *Actor) {
	for i, entry := range slices.Backward(r.entries) {
		if entry.event.Kind == journal.ProcessClosed && entry.event.Process == a.Index {
			r.entries[i].event = journal.Event{}
			r.add(entry.event)
			return
		}
	}
}

// Published counts the acknowledged publications of each topic.
func (r *Recorder) Published(topics []scenarios.TopicLoad) []int {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := make([]int, len(topics))
	for _, entry := range r.entries {
		publication, ok := entry.event.Data.(*journal.Publication)
		if !ok || publication.Error != "" {
			continue
		}
		if i := slices.IndexFunc(topics, func(t scenarios.TopicLoad) bool { return t.Name == publication.Topic }); i >= 0 {
			counts[i]++
		}
	}
	return counts
}

// inferEvents derives, from a reply to an opaque process, the reports that it would have sent:
// publications and subscriptions. The caller holds the lock.
func (r *Recorder) inferEvents(c *Call, reply bson.D) {
	switch store.Point(c.point) {
	case protocol.Publish, protocol.PublishVerify:
		body, _ := c.request.Body()
		for _, id := range publishedIDs(body) {
			r.add(journal.Event{Kind: journal.Published, Process: c.actor.Index, Data: &journal.Publication{
				Event: id, InTransaction: mongocmd.Parse(body).InTransaction(),
			}})
		}
	case protocol.SubscriptionFind:
		body, _ := c.request.Body()
		r.opened(c.actor, document.Text(mongocmd.Parse(body).Filter, "consumerGroup"))
		cursor, _ := document.Get(reply, "cursor").(bson.D)
		if found := mongocmd.First(cursor, "firstBatch"); found != nil {
			r.subscribed(c.actor, found)
		}
	case protocol.SubscriptionCreate:
		if !c.actor.namesSteps { // the engine reads its subscription back, and Pulse does not
			body, _ := c.request.Body()
			r.subscribed(c.actor, mongocmd.First(body, "documents"))
		}
	}
}

// publishedIDs returns the event IDs in the command of a Publish or PublishAll.
func publishedIDs(body bson.D) (ids []string) {
	inserted, _ := document.Get(body, "documents").(bson.A)
	for _, event := range inserted {
		event, _ := event.(bson.D)
		ids = append(ids, document.Text(event, "_id"))
	}
	if len(ids) > 0 {
		return ids
	}
	statements, several := document.Get(body, "updates").(bson.A)
	if !several {
		return []string{document.Text(mongocmd.Parse(body).Filter, "_id")}
	}
	for _, statement := range statements {
		statement, _ := statement.(bson.D)
		filter, _ := document.Get(statement, "q").(bson.D)
		among, _ := document.Get(filter, "_id").(bson.D)
		if all, ok := document.Get(among, "$in").(bson.A); ok {
			for _, id := range all {
				id, _ := id.(string)
				ids = append(ids, id)
			}
			continue
		}
		ids = append(ids, document.Text(filter, "_id"))
	}
	return ids
}

func (r *Recorder) opened(a *Actor, group string) {
	r.addSetupEvent(a, journal.Event{Kind: journal.EngineOpened, Process: a.Index, Data: &journal.Engine{Group: group}})
}

func (r *Recorder) subscribed(a *Actor, found bson.D) {
	limit := cmp.Or(a.Concurrency, math.MaxInt32)
	r.addSetupEvent(a, journal.Event{Kind: journal.Subscribed, Process: a.Index, Data: &journal.Subscription{
		Group: document.Text(found, "consumerGroup"), Topic: document.Text(found, "topic"),
		Latest: document.Text(found, "offsetReset") == "latest", Concurrency: limit,
	}})
}

// addSetupEvent records, once, an event that holds for the rest of the process.
func (r *Recorder) addSetupEvent(a *Actor, event journal.Event) {
	if !slices.ContainsFunc(a.setupEvents, func(known journal.Event) bool { return reflect.DeepEqual(known, event) }) {
		a.setupEvents = append(a.setupEvents, event)
		r.add(event)
	}
}

// HasSubscribed reports whether a process has opened its engine, and subscribed to that many
// topics.
func (r *Recorder) HasSubscribed(a *Actor, topics int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(a.setupEvents) > topics
}
