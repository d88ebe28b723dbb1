package enginejournal

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// change is one document change from the change stream.
type change struct {
	seen  moment         // when the change stream delivered it
	time  bson.Timestamp // its clusterTime
	kind  journal.Kind
	write journal.Write
	by    *Call // nil unless it came through a proxy
	// fields are the fields that an update changed; oldTokens and newTokens are the lease tokens in
	// them before and after. For an insert, newTokens holds the document ID.
	fields, oldTokens, newTokens []string
}

func (c *change) event() journal.Event {
	write := c.write
	if c.by == nil {
		return journal.Event{Kind: c.kind, Data: &write}
	}
	write.Point = c.by.point
	return c.by.event(c.kind, &write)
}

// feed is the state of events and deliveries according to the change stream.
type feed struct {
	documents map[string]bson.D // current versions
	events    []published
	settled   int // length of the prefix of events that all groups have finished
	groups    []group
	ended     map[string]bool // by group and event
	lease     time.Duration   // the longest lease seen
	marks     int             // that the change stream has delivered
}

// published is an event, with its position among the round's changes.
type published struct {
	id, topic   string
	changeIndex int
}

// group is a consumer group of a topic.
type group struct {
	name, topic string
	latest      bool
	changeIndex int
}

func newFeed() feed {
	return feed{documents: map[string]bson.D{}, ended: map[string]bool{}}
}

// MarkCollection receives marker documents. Once the change stream delivers a marker, it has
// delivered all earlier writes.
const MarkCollection = "fencepost.mark"

// Changes is the pipeline of the stream that Follow reads. It matches the engine's collections
// under any prefix.
var Changes = mongo.Pipeline{{{Key: "$match", Value: bson.D{{Key: "ns.coll", Value: bson.D{
	{Key: "$regex", Value: `\.(events|subscriptions|deliveries|history|mark)$`},
}}}}}}

// prefixOf returns a collection's name up to its last dot, or "" if it has none.
func prefixOf(collection string) string {
	return collection[:max(0, strings.LastIndex(collection, "."))]
}

// notification is an event of the change stream.
type notification struct {
	Operation string                `bson:"operationType"`
	Time      bson.Timestamp        `bson:"clusterTime"`
	Namespace struct{ Coll string } `bson:"ns"`
	Key       struct {
		ID any `bson:"_id"`
	} `bson:"documentKey"`
	Document bson.D `bson:"fullDocument"`
	Update   struct {
		Set   bson.D   `bson:"updatedFields"`
		Unset []string `bson:"removedFields"`
	} `bson:"updateDescription"`
}

// Follow records changes, and calls changed after each. It returns nil once ctx is done, or the
// workers have turned out to be foreign.
func (r *Recorder) Follow(ctx context.Context, stream *mongo.ChangeStream, changed func()) error {
	for r.Foreign() == "" && stream.Next(ctx) {
		var n notification
		if err := stream.Decode(&n); err != nil {
			return fmt.Errorf("decode a change: %w", err)
		}
		if n.Namespace.Coll != MarkCollection {
			r.recordChange(&n)
		} else if n.Operation == "insert" {
			r.mu.Lock()
			r.marks++
			r.mu.Unlock()
		}
		changed()
	}
	if ctx.Err() != nil || r.Foreign() != "" {
		return nil
	}
	return fmt.Errorf("the change stream ended: %w", cmp.Or(stream.Err(), io.EOF))
}

// Marks counts the documents of MarkCollection that the change stream has delivered.
func (r *Recorder) Marks() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.marks
}

// Events counts those of this round.
func (r *Recorder) Events() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.events)
}

// Lease returns the longest that a worker has taken, or zero.
func (r *Recorder) Lease() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lease
}

// HasLostAttempt reports whether an attempt of this round is recorded as worker_lost.
func (r *Recorder) HasLostAttempt() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lostAttempt
}

func (r *Recorder) recordChange(n *notification) {
	key := fmt.Sprint(n.Key.ID)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.foreign != "" {
		return
	}
	if len(r.prefixes) > 0 && !slices.Contains(r.prefixes, prefixOf(n.Namespace.Coll)) {
		return // the service's own collection, whose name only ends like an engine's
	}
	c := change{
		seen: moment{len(r.entries), r.now()}, time: n.Time, kind: journal.Wrote,
		write: journal.Write{Collection: n.Namespace.Coll, Key: key},
	}
	docKey := n.Namespace.Coll + " " + key
	before, known := r.documents[docKey]
	switch {
	case n.Operation == "insert":
		c.write.Document, c.newTokens = n.Document, []string{key}
	case !known:
		return // a document of an earlier round, or a collection-level event
	case n.Operation == "replace":
		c.write.Document = n.Document
	case n.Operation == "update":
		c.write.Document = updated(before, n.Update.Set, n.Update.Unset)
		c.fields = n.Update.Unset
		for _, field := range n.Update.Set {
			c.fields = append(c.fields, field.Key)
			if token, ok := field.Value.(string); ok && strings.HasSuffix(field.Key, "Token") {
				c.newTokens = append(c.newTokens, token)
			}
		}
		for _, field := range c.fields {
			if token := document.Text(before, field); strings.HasSuffix(field, "Token") && token != "" {
				c.oldTokens = append(c.oldTokens, token)
			}
		}
	case n.Operation == "delete":
		c.kind = journal.Expired // by a TTL index or by a replica, which the stream does not tell apart
	}
	r.documents[docKey] = c.write.Document
	r.changes = append(r.changes, c)
	r.trackProgress(&c.write, !known)
}

// updated applies an update description to a copy of d. Embedded fields have dotted names. Array
// paths need no support: the engine replaces arrays whole.
func updated(d, set bson.D, unset []string) bson.D {
	for _, field := range set {
		d = mongocmd.With(d, field.Value, strings.Split(field.Key, ".")...)
	}
	for _, name := range unset {
		d = mongocmd.Without(d, strings.Split(name, ".")...)
	}
	return d
}

// trackProgress updates the feed for a changed document. The caller holds the lock.
func (r *Recorder) trackProgress(w *journal.Write, isNew bool) {
	d := w.Document
	switch topic := document.Text(d, "topic"); {
	case isNew && strings.HasSuffix(w.Collection, ".events"):
		r.events = append(r.events, published{w.Key, topic, len(r.changes)})
	case isNew && strings.HasSuffix(w.Collection, ".subscriptions"):
		r.groups = append(r.groups, group{
			document.Text(d, "consumerGroup"), topic, document.Text(d, "offsetReset") == "latest", len(r.changes),
		})
		r.settled = 0 // the new group may need all earlier events
	case strings.HasSuffix(w.Collection, ".history"):
		r.lease = max(r.lease, leaseOf(d))
		r.lostAttempt = r.lostAttempt || errorCode(d) == engine.CodeWorkerLost
	case strings.HasSuffix(w.Collection, ".deliveries") && d != nil && document.Text(d, "status") != "pending":
		r.ended[document.Text(d, "consumerGroup")+" "+document.Text(d, "eventId")] = true
	}
}

// Unsettled counts the events that some group has not finished, or whose topic has no
// subscriber yet.
func (r *Recorder) Unsettled() (count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.foreign != "" {
		return 0 // their documents do not say what is pending
	}
	for r.settled < len(r.events) && !r.isUnsettled(r.events[r.settled]) {
		r.settled++
	}
	for _, e := range r.events[r.settled:] {
		if r.isUnsettled(e) {
			count++
		}
	}
	return count
}

func (r *Recorder) isUnsettled(e published) bool {
	unsettled := true
	for _, g := range r.groups {
		if e.topic != g.topic {
			continue
		}
		if unsettled = (!g.latest || e.changeIndex > g.changeIndex) && !r.ended[g.name+" "+e.id]; unsettled {
			break
		}
	}
	return unsettled
}

// resetFeed drops everything but the subscriptions. The caller holds the lock.
func (r *Recorder) resetFeed() {
	r.events, r.settled, r.ended = nil, 0, map[string]bool{}
	for i := range r.groups {
		r.groups[i].changeIndex = 0
	}
	maps.DeleteFunc(r.documents, func(docKey string, _ bson.D) bool { return !strings.Contains(docKey, ".subscriptions ") })
}
