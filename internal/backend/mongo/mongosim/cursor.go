package mongosim

import (
	"cmp"
	"math"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Cursor is a find that continues where its last batch ended. Like a server's, it sees writes made
// between two batches, so it can miss a document or return one twice.
type Cursor struct {
	server   *Server
	database string
	request  *Request
	majority bool

	open      bool
	size      int    // of the current batch
	remaining int    // documents until the limit
	access    access // without its index, which may belong to another copy of the collection
	index     string
	natural   int
	last      *record         // used only for its sort position
	key       string          // of last in the index
	seen      map[string]bool // encoded _ids, where a document has several keys
}

// Find returns the first size documents of a find and a cursor for the others. If the cursor is
// nil, the documents are the whole result, and may be more: a sort in memory reads all at once.
func (s *Server) Find(
	caller Caller, database string, request *Request, size int,
) ([]bson.D, *Cursor, error) {
	c := &Cursor{server: s, database: database, request: request, majority: caller.Majority}
	return c.Next(caller, size)
}

// Next returns the next batch, and the cursor again unless it is exhausted.
func (cur *Cursor) Next(caller Caller, size int) ([]bson.D, *Cursor, error) {
	caller.Majority, caller.SecondaryOK = cur.majority, caller.SecondaryOK || cur.open
	cur.size, cur.server.cursor = size, cur
	found, err := cur.server.Execute(caller, cur.database, cur.request)
	cur.server.cursor = nil
	if err != nil || !cur.open || len(found.Documents) < size || cur.remaining == 0 {
		return found.Documents, nil, err
	}
	return found.Documents, cur, nil
}

// scan returns the records of one batch, or all of them if there is no cursor.
func (cur *Cursor) scan(c *collection, q *query, skip int) ([]*record, error) {
	if cur != nil && cur.open {
		return cur.resume(c, q)
	}
	q.resumable = cur != nil && cur.size <= c.size
	found, err := c.find(q, nil)
	skip = min(skip, len(found))
	if err != nil || q.streamed == nil || len(found)-skip < cur.size {
		return found[skip:], err
	}
	cur.open, cur.access, cur.natural = true, *q.streamed, q.natural
	cur.remaining = cmp.Or(q.limit, math.MaxInt)
	if x := cur.access.index; x != nil {
		cur.index, cur.access.index = x.Name, nil
		if x.multikey {
			cur.seen = map[string]bool{}
		}
	}
	found = found[:skip+cur.size]
	cur.advance(c, found)
	return found[skip:], nil
}

func (cur *Cursor) indexIn(c *collection) int {
	return slices.IndexFunc(c.indexes, func(x *index) bool { return x.Name == cur.index })
}

func (cur *Cursor) advance(c *collection, returned []*record) {
	cur.remaining -= len(returned)
	for _, r := range returned {
		if cur.last = r; cur.seen != nil {
			cur.seen[r.keys[0].first] = true
		}
	}
	if i := cur.indexIn(c); i >= 0 && len(returned) > 0 {
		cur.key = cur.last.keys[i].first
	}
}

func (cur *Cursor) resume(c *collection, q *query) ([]*record, error) {
	a, i := cur.access, cur.indexIn(c)
	if cur.index != "" {
		if i < 0 {
			return nil, mongoerr.New(mongoerr.QueryPlanKilled,
				"query plan killed :: index '%s' dropped", cur.index)
		}
		a.index = c.indexes[i]
	}
	if cur.last != nil && cur.seen == nil {
		for j := range a.intervals {
			if in := &a.intervals[j]; a.backward {
				in.End = min(in.End, cur.key+bsonval.MaxSuffix)
			} else {
				in.Start = max(in.Start, cur.key)
			}
		}
	}
	if a.index != nil && a.index.multikey && cur.seen == nil { // since the last batch
		cur.seen = map[string]bool{}
		if cur.last != nil {
			cur.seen[cur.last.keys[0].first] = true
		}
	}
	q.limit, q.natural = min(cur.size, cur.remaining), cur.natural
	q.alreadyScanned = func(r *record) bool { return cur.alreadyScanned(r, i) }
	found, err := c.collect(q, a, &Plan{})
	cur.advance(c, found)
	return found, err
}

// alreadyScanned reports whether the scan has passed the record's current position.
func (cur *Cursor) alreadyScanned(r *record, index int) bool {
	switch {
	case cur.last == nil || cur.seen != nil:
		return cur.seen[r.keys[0].first]
	case index >= 0 && r.keys[index].first != cur.key:
		return false // the intervals start at the key
	case r.keys[0].first == cur.last.keys[0].first:
		return true
	case cur.natural != 0:
		return r.sequence < cur.last.sequence != cur.access.backward
	}
	return r.before(cur.last) != cur.access.backward
}
