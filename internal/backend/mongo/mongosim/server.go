package mongosim

import (
	"cmp"
	"encoding/binary"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/updates"
)

// Options configures a Server. The zero value is the primary of a replica set "rs0" with one
// member.
type Options struct {
	// Seed decides what MongoDB leaves unspecified: the order of documents with equal sort keys,
	// and the order of a collection scan. Zero keeps insertion order.
	Seed uint64
	// Standalone makes a server outside a replica set: it has no change streams, transactions and
	// retryable writes.
	Standalone bool
	// Name is the name of the replica set; empty is "rs0".
	Name string
	// Version is the MongoDB release to model; empty is the newest. ParseVersion must accept it.
	Version Version
}

// Server is one MongoDB server. It is not safe for concurrent use.
type Server struct {
	options      Options
	older        bool // than the newest version
	before50     bool // than MongoDB 5.0
	catalog      catalog
	oplog        oplog
	request      Request // reused by Run to avoid an allocation
	historyStart int     // change streams cannot read earlier oplog entries
	idCounter    uint64
	sessions     map[string]*sessionState
	open         []*Transaction // in progress
	lifetime     time.Duration  // of transactions; 0 is the default

	set          *ReplicaSet // nil for a standalone
	member       int
	role         role
	term         int64
	committed    int // number of majority-committed oplog entries
	stateChanges int64
	majority     *view // cached for majority reads

	now         time.Time     // of the running command
	routerSkew  time.Duration // Caller.Router
	clusterTime bson.Timestamp
	noop        bson.Timestamp // time of the latest idle no-op; see writeIdleNoop
	// The caller's context for the running command.
	view        *view
	statement   *Statement
	transaction *Transaction
	part        Part // of an upsert
	progress    *Progress
	cursor      *Cursor

	bypassValidation bool // Caller.BypassValidation

	// Compilation state, reused between commands.
	query          query
	leadingRequest Request // reused by leadingQuery
	modifiers      updates.Modifiers
	at             expr.Env
	consulted      bool // the command's result depends on more than the data
	prepared       preparedByPoint
	lastPrepared   *prepared // last result of preparedFor
	results        resultCache
}

// New returns an empty server.
func New(options Options) *Server {
	options.Version = cmp.Or(options.Version, Versions[len(Versions)-1])
	s := &Server{options: options, term: 1, older: options.Version.Before(V80), before50: options.Version.Before(V50)}
	s.modifiers.Stamp, s.modifiers.Before50 = s.tick, s.before50
	s.modifiers.Before80 = s.older
	if !options.Standalone {
		s.set = &ReplicaSet{name: cmp.Or(options.Name, replicaSetName), term: 1, members: []*Server{s}, isolated: make([]bool, 1)}
	}
	return s
}

// Standalone reports whether the server is outside of a replica set.
func (s *Server) Standalone() bool { return s.options.Standalone }

// SetName is the name of the server's replica set, or empty.
func (s *Server) SetName() string {
	if s.set == nil {
		return ""
	}
	return s.set.name
}

// tick advances the logical clock, which follows the wall clock but never goes back. Source:
// manual, "BSON Types", "Timestamps"; src/mongo/db/vector_clock_mutable.cpp.
func (s *Server) tick() bson.Timestamp {
	seconds := uint32(max(s.now.Unix(), 0))
	if seconds > s.clusterTime.T {
		s.clusterTime = bson.Timestamp{T: seconds, I: 1}
	} else {
		s.clusterTime.I++
	}
	return s.clusterTime
}

func (s *Server) moment() *expr.Env {
	s.at = expr.Env{
		Now: bson.NewDateTimeFromTime(s.now.Add(s.routerSkew)), ClusterTime: s.clusterTime,
		Replicated: !s.options.Standalone, Before50: s.before50, Stack: s.at.Stack, Volatile: &s.consulted,
	}
	s.at.RandomState = s.options.Seed ^ uint64(s.at.Now)<<20 ^ uint64(s.oplog.length)
	return &s.at
}

// ClusterTime is the newest time of the logical clock.
func (s *Server) ClusterTime() bson.Timestamp { return s.clusterTime }

// Gossip advances the logical clock to a cluster time received from a client or another server.
func (s *Server) Gossip(received bson.Timestamp) {
	if received.After(s.clusterTime) {
		s.clusterTime = received
	}
}

// lookup returns the collection as the running command sees it, or nil.
func (s *Server) lookup(name, collection string) *collection {
	if s.view != nil {
		return s.view.lookup(name, collection)
	}
	return s.catalog.lookup(name, collection)
}

// create returns the collection, creating it if necessary. Since MongoDB 7.0, creating an existing
// collection with the same options succeeds (manual, "create").
func (s *Server) create(name, collection string) *collection {
	if c := s.lookup(name, collection); c != nil {
		return c
	}
	return s.createWith(name, collection, settings{})
}

func (s *Server) createWith(name, collection string, options settings) *collection {
	c := newCollection(name, collection, s.options.Seed)
	c.configure(options)
	if s.view != nil {
		s.view.copies.add(c)
	} else {
		s.catalog.add(c)
	}
	e := Entry{Operation: Create, Database: name, Collection: collection}
	if options.document != nil {
		e.Detail = &Detail{Settings: options}
	}
	s.log(e)
	return c
}

// newID makes an ObjectID as a server does, but from the seed and a counter.
func (s *Server) newID() bson.ObjectID {
	var id bson.ObjectID
	s.idCounter++
	binary.BigEndian.PutUint32(id[:4], uint32(s.now.Unix()))
	random := bsonval.Hash(s.options.Seed, "ObjectId")
	binary.BigEndian.PutUint64(id[4:], random<<24|s.idCounter&0xffffff)
	return id
}

// Documents returns the documents of a collection in natural order. They must not be changed.
func (s *Server) Documents(database, collection string) []bson.D {
	c := s.catalog.lookup(database, collection)
	if c == nil {
		return nil
	}
	return c.documents()
}

func (c *collection) documents() []bson.D {
	documents := make([]bson.D, 0, c.size)
	for r := c.first; r != nil; r = r.next {
		documents = append(documents, r.document)
	}
	return documents
}

// MajorityDocuments returns the majority-committed documents, which cannot be rolled back. They
// must not be modified.
func (s *Server) MajorityDocuments(database, collection string) ([]bson.D, error) {
	snapshot, err := s.snapshot(&Caller{Majority: true})
	if err != nil || snapshot == nil {
		return s.Documents(database, collection), err
	}
	c := snapshot.lookup(database, collection)
	if snapshot.failure != nil || c == nil {
		return nil, snapshot.failure
	}
	return c.documents(), nil
}

// find runs a find command.
func (s *Server) find(database string, request *Request) (store.Reply, error) {
	q, err := s.compile(request)
	if err != nil {
		return store.Reply{}, err
	}
	projection, err := s.preparedFor(request.Point).compileProjection(request.Projection)
	if err != nil {
		return store.Reply{}, err
	}
	// A negative limit asks for one batch: manual, "cursor.limit()".
	q.limit = int(max(request.Limit, -request.Limit))
	if q.limit > 0 {
		q.limit += int(request.Skip)
	}
	reply := store.Reply{Documents: []bson.D{}}
	c := s.lookup(database, request.Collection)
	if c == nil {
		return reply, nil
	}
	if c.settings.view != nil {
		return s.findInView(database, request)
	}
	found, err := s.cursor.scan(c, q, int(request.Skip))
	if err != nil {
		return store.Reply{}, err
	}
	q.at.Filter = &q.filter
	reply.Documents = make([]bson.D, len(found))
	budget := bsonval.Budget(bsonval.MaxStageSize)
	for i, r := range found {
		reply.Documents[i] = r.document
		if projection != nil {
			if reply.Documents[i], err = projection.Apply(r.document, q.at); err == nil && projection.Computed != nil {
				err = budget.Spend(reply.Documents[i])
			}
			if err != nil {
				return store.Reply{}, err
			}
		}
	}
	return reply, nil
}

// compile builds the query of a request. The result is valid until the next call.
func (s *Server) compile(request *Request) (*query, error) {
	q := &s.query
	*q = query{hint: request.Hint, at: s.moment(), filter: matcher.Node{Op: matcher.OpAnd}, predicates: q.predicates[:0]}
	if err := q.let(request.Let); err != nil {
		return q, err
	}
	var err error
	if len(request.Collation) > 0 {
		if err = q.collate(request); err != nil {
			return q, err
		}
	}
	if q.hintKeys, err = bsonval.NormalizeDocument(request.HintKeys); err != nil {
		return q, err
	}
	p := s.preparedFor(request.Point)
	if q.filter.Children, err = p.compileFilter(request.Filter); err != nil {
		return q, err
	}
	if request.Upsert && q.filter.UsesExpr() {
		return q, mongoerr.New(mongoerr.QueryFeatureNotAllowed,
			"$expr is not allowed in the query predicate for an upsert")
	}
	return q, p.compileSort(q, request.Sort)
}

// let binds the variables of a command. Source: manual, "find", let.
func (q *query) let(variables bson.D) error {
	if len(variables) == 0 {
		return nil
	}
	canonical, err := bsonval.NormalizeDocument(variables)
	if err != nil {
		return err
	}
	q.at.Variables, err = expr.Bind(canonical, nil, q.at)
	return err
}

// Explain returns the query plan of a find, update, findAndModify or delete.
func (s *Server) Explain(database string, command store.Command) (Plan, error) {
	return s.explain(database, &Request{Command: command})
}

func (s *Server) explain(database string, request *Request) (Plan, error) {
	var plan Plan
	request.Collation = s.effectiveCollation(database, request.Collection, request.Collation)
	q, err := s.compile(request)
	if err != nil {
		return plan, err
	}
	q.limit = int(max(request.Limit, -request.Limit))
	if request.Kind == store.FindAndModify || request.Kind != store.Find && !request.Multi {
		q.limit = 1
	}
	c := s.lookup(database, request.Collection)
	if c == nil {
		return plan, nil
	}
	_, err = c.find(q, &plan)
	return plan, err
}

// ExplainRequest is like Explain, but takes a Caller and a full Request.
func (s *Server) ExplainRequest(caller Caller, database string, request *Request) (plan Plan, err error) {
	err = s.runAs(caller, false, func() error {
		plan, err = s.explain(database, request)
		return err
	})
	return plan, err
}
