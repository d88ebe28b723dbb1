package chaos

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

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// change is a document that has changed.
type change struct {
	seen  moment         // when the change stream told of it
	time  bson.Timestamp // the database's
	kind  journal.Kind
	write journal.Write
	by    *call // nil if nobody who comes through a gate did it
	// fields are those that an update has changed, held the tokens that were in them, and given
	// those that are, or the ID of a new document.
	fields, held, given []string
}

func (c *change) event() journal.Event {
	write := c.write
	if c.by == nil {
		return journal.Event{Kind: c.kind, Data: &write}
	}
	write.Point = c.by.point
	return c.by.event(c.kind, &write)
}

// feed is what the change stream has told so far about events and their deliveries.
type feed struct {
	documents map[string]bson.D // as they are now
	events    []published
	settled   int // so many of the first events have ended in all groups
	groups    []group
	ended     map[string]bool // by group and event
	lease     time.Duration   // the longest that was taken
	marks     chan struct{}   // has one item when a mark was seen
	news      chan struct{}   // has one item when something has changed
}

// published is an event; place is how many documents had changed before.
type published struct {
	id, topic string
	place     int
}

// group is a consumer group of a topic.
type group struct {
	name, topic string
	latest      bool
	place       int
}

func newFeed() feed {
	return feed{documents: map[string]bson.D{}, ended: map[string]bool{}, marks: make(chan struct{}, 1), news: make(chan struct{}, 1)}
}

// markCollection gets a document when a round is over: then the stream has told everything that
// was before.
const markCollection = "fencepost.mark"

// ofEngines are the changes of an engine's collections, whatever their prefix.
var ofEngines = mongo.Pipeline{{{Key: "$match", Value: bson.D{{Key: "ns.coll", Value: bson.D{
	{Key: "$regex", Value: `\.(events|subscriptions|deliveries|history|mark)$`},
}}}}}}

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

// follow takes in what the stream tells until the context is done.
func (r *record) follow(ctx context.Context, stream *mongo.ChangeStream) error {
	for stream.Next(ctx) {
		var n notification
		if err := stream.Decode(&n); err != nil {
			return fmt.Errorf("chaos: decode a change: %w", err)
		}
		if n.Namespace.Coll != markCollection {
			r.take(&n)
		} else if n.Operation == "insert" {
			r.marks <- struct{}{}
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return inconclusive(fmt.Errorf("the change stream ended: %w", cmp.Or(stream.Err(), io.EOF)))
}

func (r *record) take(n *notification) {
	key := fmt.Sprint(n.Key.ID)
	r.mu.Lock()
	defer r.mu.Unlock()
	c := change{
		seen: moment{len(r.entries), r.now()}, time: n.Time, kind: journal.Wrote, write: journal.Write{Collection: n.Namespace.Coll, Key: key},
	}
	place := n.Namespace.Coll + " " + key
	before, known := r.documents[place]
	switch {
	case n.Operation == "insert":
		c.write.Document, c.given = n.Document, []string{key}
	case !known:
		return // of an earlier round, or of a collection
	case n.Operation == "replace":
		c.write.Document = n.Document
	case n.Operation == "update":
		c.write.Document = updated(before, n.Update.Set, n.Update.Unset)
		c.fields = n.Update.Unset
		for _, field := range n.Update.Set {
			c.fields = append(c.fields, field.Key)
			if token, is := field.Value.(string); is && strings.HasSuffix(field.Key, "Token") {
				c.given = append(c.given, token)
			}
		}
		for _, field := range c.fields {
			if token := document.Text(before, field); strings.HasSuffix(field, "Token") && token != "" {
				c.held = append(c.held, token)
			}
		}
	case n.Operation == "delete":
		c.kind = journal.Expired // engines delete nothing
	}
	r.documents[place] = c.write.Document
	r.changes = append(r.changes, c)
	r.learn(&c.write, !known)
	select {
	case r.news <- struct{}{}:
	default:
	}
}

// updated is a document after an update. Fields of embedded documents have dotted names; lists are
// only ever replaced as a whole by engines.
func updated(d, set bson.D, unset []string) bson.D {
	for _, field := range set {
		d = with(d, strings.Split(field.Key, "."), field.Value, false)
	}
	for _, name := range unset {
		d = with(d, strings.Split(name, "."), nil, true)
	}
	return d
}

func with(d bson.D, path []string, value any, gone bool) bson.D {
	at := slices.IndexFunc(d, func(e bson.E) bool { return e.Key == path[0] })
	if len(path) > 1 {
		inner, _ := document.Get(d, path[0]).(bson.D)
		value, gone = with(inner, path[1:], value, gone), false
	}
	d = slices.Clone(d) // others hold the old one
	switch {
	case gone && at >= 0:
		return slices.Delete(d, at, at+1)
	case gone:
		return d
	case at < 0:
		return append(d, bson.E{Key: path[0], Value: value})
	}
	d[at].Value = value
	return d
}

// learn looks at what a document means for what is still to be done. The caller holds the lock.
func (r *record) learn(w *journal.Write, isNew bool) {
	d := w.Document
	switch topic := document.Text(d, "topic"); {
	case isNew && strings.HasSuffix(w.Collection, ".events"):
		r.events = append(r.events, published{w.Key, topic, len(r.changes)})
	case isNew && strings.HasSuffix(w.Collection, ".subscriptions"):
		r.groups = append(r.groups, group{document.Text(d, "consumerGroup"), topic, document.Text(d, "offsetReset") == "latest", len(r.changes)})
		r.settled = 0 // it may want all of them
	case strings.HasSuffix(w.Collection, ".history"):
		from, _ := document.Get(d, "lockedAt").(bson.DateTime)
		if until, locked := document.Get(d, "lockedUntil").(bson.DateTime); locked && !document.Has(d, "heartbeatAt") {
			r.lease = max(r.lease, until.Time().Sub(from.Time()))
		}
	case strings.HasSuffix(w.Collection, ".deliveries") && d != nil && document.Text(d, "status") != "pending":
		r.ended[document.Text(d, "consumerGroup")+" "+document.Text(d, "eventId")] = true
	}
}

// open counts the events that a group must still get, or to which nobody has subscribed yet.
func (r *record) open() (count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.settled < len(r.events) && !r.isOpen(r.events[r.settled]) {
		r.settled++
	}
	for _, e := range r.events[r.settled:] {
		if r.isOpen(e) {
			count++
		}
	}
	return count
}

func (r *record) isOpen(e published) bool {
	isOpen := true
	for _, g := range r.groups {
		if e.topic != g.topic {
			continue
		}
		if isOpen = (!g.latest || e.place > g.place) && !r.ended[g.name+" "+e.id]; isOpen {
			break
		}
	}
	return isOpen
}

// forget drops what has ended. The caller holds the lock.
func (r *record) forget() {
	r.events, r.settled, r.ended = nil, 0, map[string]bool{}
	for i := range r.groups {
		r.groups[i].place = 0
	}
	maps.DeleteFunc(r.documents, func(place string, _ bson.D) bool { return !strings.Contains(place, ".subscriptions ") })
}
