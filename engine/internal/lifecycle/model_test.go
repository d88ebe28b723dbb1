package lifecycle

import (
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// A missing condition may matter only in a race that no run hits. So each command also runs alone
// on the MongoDB model: on the documents that it is meant for, and on near misses.

const (
	now         bson.DateTime = 1_800_000_000_000
	lockTimeout               = time.Minute
	leaseEnds                 = now + 60_000
)

var (
	commands = NewCommands("p", "group", lockTimeout)
	topics   = NewTopics([]string{"topic"})
	// serverStamp is what $currentDate writes first, and anyValue matches whatever is stored.
	serverStamp = stampAfter{stamp(1_799_999_999)}
	anyValue    = new(int)
)

type stampAfter struct{ bson.Timestamp }

func stamp(seconds uint32) bson.Timestamp { return bson.Timestamp{T: seconds, I: 1} }

// doc is a document, or changes to one. A nil value removes the field.
type doc map[string]any

func (d doc) with(changes ...doc) doc {
	changed := doc{}
	for _, one := range append([]doc{d}, changes...) {
		maps.Copy(changed, one)
	}
	maps.DeleteFunc(changed, func(_ string, value any) bool { return value == nil })
	return changed
}

func (d doc) ordered() bson.D {
	return Map(slices.Sorted(maps.Keys(d)), func(key string) bson.E { return is(key, d[key]) })
}

func (d doc) equals(stored bson.D) bool {
	return len(d) == len(stored) && !slices.ContainsFunc(stored, func(field bson.E) bool {
		if after, ok := d[field.Key].(stampAfter); ok {
			got, _ := field.Value.(bson.Timestamp)
			return !got.After(after.Timestamp)
		}
		return d[field.Key] != any(anyValue) && !reflect.DeepEqual(d[field.Key], field.Value)
	})
}

type database struct {
	t      *testing.T
	server *mongosim.Server
}

func newDatabase(t *testing.T) database { return database{t, mongosim.New(mongosim.Options{})} }

// try runs a command without its index, which must not change the result.
func (d database) try(c store.Command) (store.Reply, error) {
	c.Hint = ""
	return d.server.Run(now.Time(), "app", c)
}

func (d database) run(c store.Command) store.Reply {
	d.t.Helper()
	reply, err := d.try(c)
	if err != nil {
		d.t.Fatal(err)
	}
	return reply
}

func (d database) insert(collection string, documents ...doc) database {
	d.t.Helper()
	if len(documents) > 0 {
		d.run(store.Command{Kind: store.Insert, Collection: collection, Documents: Map(documents, doc.ordered)})
	}
	return d
}

// holds checks the whole collection, in the order of its IDs.
func (d database) holds(collection string, want ...doc) {
	d.t.Helper()
	got := d.run(store.Command{Kind: store.Find, Collection: collection, Sort: bson.D{is("_id", int32(1))}}).Documents
	if !slices.EqualFunc(want, got, doc.equals) {
		d.t.Errorf("%s holds\n%v, want\n%v", collection, got, Map(want, doc.ordered))
	}
}

// update says what a command does to a document. The other documents are changes to target.
type update struct {
	name    string
	command store.Command
	target  doc
	changes doc
	also    []doc // these change too
	misses  []doc // these stay as they are, even without the target
	later   []doc // these stay as they are beside the target
}

func checkUpdates(t *testing.T, all []update) {
	for _, u := range all {
		t.Run(u.name, func(t *testing.T) {
			collection, after := u.command.Collection, []doc{u.target.with(u.changes)}
			db := newDatabase(t)
			for _, other := range u.also {
				db.insert(collection, u.target.with(other))
				after = append(after, u.target.with(other, u.changes))
			}
			for _, other := range u.later {
				db.insert(collection, u.target.with(other))
				after = append(after, u.target.with(other))
			}
			db.insert(collection, u.target).run(u.command)
			db.holds(collection, after...)
			for _, miss := range u.misses {
				db := newDatabase(t).insert(collection, u.target.with(miss))
				db.run(u.command)
				db.holds(collection, u.target.with(miss))
			}
		})
	}
}

// checkDeletion checks that a command deletes the hits, and none of the misses. Both are changes to
// base.
func checkDeletion(t *testing.T, command store.Command, base doc, hits, misses []doc) {
	db := newDatabase(t).insert(command.Collection, Map(hits, func(d doc) doc { return base.with(d) })...)
	db.run(command)
	db.holds(command.Collection)
	for _, miss := range misses {
		db := newDatabase(t).insert(command.Collection, base.with(miss))
		db.run(command)
		db.holds(command.Collection, base.with(miss))
	}
}

// query says what a command finds. The documents are changes to base.
type query struct {
	name    string
	command store.Command
	base    doc
	hits    []doc    // in order
	misses  []doc    // not found, even without the hits
	beyond  []doc    // cut off by the limit
	fields  []string // of each hit; nil for all
}

func checkQueries(t *testing.T, all []query) {
	for _, q := range all {
		t.Run(q.name, func(t *testing.T) {
			stored := Map(slices.Concat(q.hits, q.beyond), func(d doc) doc { return q.base.with(d) })
			want := Map(stored[:len(q.hits)], func(d doc) doc {
				d = d.with()
				maps.DeleteFunc(d, func(key string, _ any) bool { return q.fields != nil && !slices.Contains(q.fields, key) })
				return d
			})
			if q.command.Sort != nil || len(q.beyond) > 0 {
				slices.Reverse(stored)
			}
			got := newDatabase(t).insert(q.command.Collection, stored...).run(q.command).Documents
			if !slices.EqualFunc(want, got, doc.equals) {
				t.Errorf("found\n%v, want\n%v", got, Map(want, doc.ordered))
			}
			for _, miss := range q.misses {
				if got := newDatabase(t).insert(q.command.Collection, q.base.with(miss)).run(q.command).Documents; len(got) > 0 {
					t.Errorf("found the near miss %v", miss)
				}
			}
		})
	}
}
