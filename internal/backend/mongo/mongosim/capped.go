package mongosim

import (
	"math"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/agg"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Capped collections keep the order of insertion, and make room for new documents by deleting the
// oldest. Source: manual, "Capped Collections".

// cappedLimits is the capacity of a capped collection.
type cappedLimits struct{ bytes, documents int64 } // 0 documents is no limit

// parseCapped parses the capped options of create. It also returns the options as listCollections
// shows them.
func parseCapped(options bson.D) (*cappedLimits, bson.D, error) {
	size, maxDocuments := bsonval.Get(options, "size"), bsonval.Get(options, "max")
	if !bsonval.Truthy(bsonval.Get(options, "capped")) {
		if !bsonval.IsMissing(size) || !bsonval.IsMissing(maxDocuments) {
			return nil, nil, mongoerr.New(mongoerr.InvalidOptions,
				"the 'capped' field needs to be true when either the 'size' or 'max' fields are present")
		}
		return nil, options, nil
	}
	bytes, ok := bsonval.WholeNumber(size)
	if !ok || bytes < 1 || bytes > 1<<50 {
		return nil, nil, mongoerr.New(mongoerr.InvalidOptions,
			"the 'size' field is required when 'capped' is true: a number from 1 to 2^50")
	}
	// Source: manual, "create", size.
	l := &cappedLimits{bytes: max(4096, (bytes+255)/256*256)}
	if !bsonval.IsMissing(maxDocuments) {
		if l.documents, ok = bsonval.WholeNumber(maxDocuments); !ok || l.documents > math.MaxInt32 {
			return nil, nil, mongoerr.New(mongoerr.BadValue, "max in a capped collection has to be < 2^31 or not set")
		}
		l.documents = max(0, l.documents)
	}
	listed := append(bson.D{}, options...)
	listed[bsonval.FieldIndex(listed, "size")].Value = bsonval.Narrow(l.bytes)
	return l, listed, nil
}

// evictOldest deletes the oldest documents until a capped collection is within its limits. Change
// streams do not report these deletes.
func (s *Server) evictOldest(c *collection) {
	l := c.settings.capped
	for c.first != c.last && (c.dataSize > l.bytes || l.documents > 0 && int64(c.size) > l.documents) {
		oldest := c.first
		c.remove(oldest)
		s.log(Entry{
			Operation: Delete, Database: c.database, Collection: c.name, ID: oldest.document[0].Value,
			Before: oldest.document, Overwritten: true,
		})
	}
}

// restoreEvicted reinserts an evicted document as the oldest.
func (c *collection) restoreEvicted(d bson.D) error {
	if err := c.insert(d); err != nil || c.first == c.last {
		return err
	}
	r, oldest := c.last, c.first
	c.last, r.previous.next = r.previous, nil
	r.previous, r.next, oldest.previous, c.first = nil, oldest, r, r
	r.sequence = oldest.sequence - 1
	r.tiebreak = r.sequence
	return nil
}

// Tail is a tailable cursor: it reads a capped collection in insertion order, then follows new
// inserts. Source: manual, "Tailable Cursors".
type Tail struct {
	server     *Server
	collection *collection
	last       *record // last scanned, or nil
	match      func(d bson.D, at *expr.Env) (bool, error)
	projection *agg.Projection
	let        bson.D
	skip       int64 // matching documents still to skip
}

// Tail opens a tailable cursor. It returns nil if there is no such collection.
func (s *Server) Tail(caller Caller, database string, request *Request) (t *Tail, err error) {
	err = s.runAs(caller, false, func() error {
		t, err = s.tail(database, request)
		return err
	})
	return t, err
}

func (s *Server) tail(database string, request *Request) (*Tail, error) {
	filter, err := bsonval.NormalizeDocument(request.Filter)
	if err != nil {
		return nil, err
	}
	t := &Tail{server: s, let: request.Let, skip: request.Skip}
	n, err := matcher.Parse(filter)
	if err != nil {
		return nil, err
	}
	rules, err := bsonval.ParseCollation(s.effectiveCollation(database, request.Collection, request.Collation))
	if err != nil {
		return nil, err
	}
	if rules != nil && textComparisonInFilter(filter) != "" {
		return nil, mongoerr.Unmodelled("$expr with a collation in a tailable cursor")
	}
	if t.match, err = n.Matcher(rules); err != nil {
		return nil, err
	}
	if len(request.Projection) > 0 {
		specification, err := bsonval.NormalizeDocument(request.Projection)
		if err != nil {
			return nil, err
		}
		if t.projection, err = agg.ParseProjection(specification); err != nil {
			return nil, err
		}
	}
	t.collection = s.catalog.lookup(database, request.Collection)
	switch sort := request.Sort; {
	case t.collection == nil:
		return nil, nil
	case t.collection.settings.capped == nil:
		return nil, mongoerr.New(mongoerr.BadValue,
			"error processing query: ns=%s: tailable cursor requested on non capped collection",
			t.collection.namespace())
	case len(sort) > 0 && (len(sort) != 1 || sort[0].Key != "$natural" || bsonval.IsDescending(sort[0].Value)):
		return nil, mongoerr.New(mongoerr.BadValue, "cannot use tailable option with a sort other than {$natural: 1}")
	}
	return t, nil
}

// Holds reports whether the collection has documents: a cursor on an empty one ends at once.
func (t *Tail) Holds() bool { return t.collection.size > 0 }

// NextEvent returns the next document that matches, or nil if there is none yet.
func (t *Tail) NextEvent() (bson.D, error) {
	next := t.collection.first
	if t.last != nil {
		if t.collection.byID(t.last.document[0].Value) != t.last {
			return nil, mongoerr.New(mongoerr.CappedPositionLost,
				"CollectionScan died due to failure to restore tailable cursor position. Last seen record id: RecordId(%d)",
				t.last.sequence)
		}
		next = t.last.next
	}
	q := &query{at: &expr.Env{}}
	*q.at = *t.server.moment()
	if err := q.let(t.let); err != nil {
		return nil, err
	}
	for ; next != nil; next = next.next {
		t.last = next
		if ok, err := t.match(next.document, q.at); err != nil {
			return nil, err
		} else if !ok {
			continue
		}
		if t.skip > 0 {
			t.skip--
			continue
		}
		if t.projection == nil {
			return next.document, nil
		}
		return t.projection.Apply(next.document, q.at)
	}
	return nil, nil
}

// Token returns nil: a tailable cursor has no resume tokens. Token and Invalidated let callers
// treat a Tail like a [Stream].
func (t *Tail) Token() bson.D { return nil }

// Invalidated is always false.
func (t *Tail) Invalidated() bool { return false }

// checkNotCapped rejects a transaction's write to a capped collection. Source: manual, "Capped
// Collections", "Restrictions".
func (s *Server) checkNotCapped(c *collection) error {
	if c.settings.capped == nil {
		return nil
	}
	return transient(mongoerr.New(codeNotInTransaction,
		"Collection '%s' is a capped collection. Writes in transactions are not allowed on capped collections.", c.namespace()))
}
