package mongosim

import (
	"errors"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Request extends store.Command with the driver options that the engine does not use.
type Request struct {
	store.Command
	Skip         int64    // Find
	HintKeys     bson.D   // an index by key pattern, instead of Hint
	Let          bson.D   // variables for expressions
	ArrayFilters []bson.D // Update, FindAndModify: for $[identifier]
	Remove       bool     // FindAndModify: delete the document
	Collation    bson.D
}

// Outcome extends store.Reply with the results that only drivers use.
type Outcome struct {
	store.Reply
	// Existing reports that a FindAndModify matched an existing document.
	Existing bool
	// Created is the _id of the document that a FindAndModify inserted, or nil.
	Created any
}

// Caller is the client context of a request. With only Now set, it is a client without a session.
type Caller struct {
	Now time.Time // of the server's wall clock
	// Router is how far ahead the clock of the request's router (mongos) is, in a sharded cluster.
	// $$NOW is the router's time, since it resolves system variables before it sends commands to
	// the shards. Source: MongoDB's find_initialize_runtime_variables.js.
	Router time.Duration
	// Statement identifies a retryable write, so that the server recognises a retry. It is nil for
	// other requests.
	Statement *Statement
	// Transaction is the one that the request belongs to, or nil.
	Transaction *Transaction
	// At makes a read see the data of that time.
	At *ReadAt
	// Behind makes a read see the data of a lagging secondary.
	Behind *ReadBehind
	// Majority makes a read see only majority-committed data.
	Majority bool
	// SecondaryOK lets a member that is not primary answer a read.
	SecondaryOK bool
	// Part selects which step of an upsert runs.
	Part Part
	// Progress lets an updateMany or deleteMany stop halfway, and inserts share a cluster time.
	Progress *Progress
	// BypassValidation skips the validators of collections.
	BypassValidation bool
}

// ErrBlocked is returned for a write to a document that an open transaction has changed. The write
// had no effect. A real server would wait; here the caller retries after a transaction ends.
var ErrBlocked = errors.New("mongosim: a transaction that has not ended holds the document")

// Run applies one command atomically at the given time of the server's wall clock. An error is a
// *store.Error or ErrBlocked. With a *store.Error, the reply counts the writes made before it.
func (s *Server) Run(now time.Time, database string, command store.Command) (store.Reply, error) {
	s.request = Request{Command: command}
	outcome, err := s.Execute(Caller{Now: now, SecondaryOK: true}, database, &s.request)
	return outcome.Reply, err
}

// Execute is like Run, but takes a Caller and a full Request.
func (s *Server) Execute(caller Caller, database string, request *Request) (outcome Outcome, err error) {
	err = s.runAs(caller, request.Kind.Writes(), func() error {
		if caller.Part == Whole {
			outcome, err = s.execute(database, request)
		} else {
			outcome, err = s.executePart(caller.Part, database, request)
		}
		return err
	})
	return outcome, err
}

// runAs runs an operation in the caller's snapshot and transaction. A blocked operation is undone,
// unless the caller tracks its Progress.
func (s *Server) runAs(caller Caller, writes bool, run func() error) error {
	s.now, s.routerSkew = caller.Now, caller.Router
	if s.progress != nil && s.progress != caller.Progress {
		s.progress.end = 0
	}
	s.progress, s.bypassValidation = caller.Progress, caller.BypassValidation
	s.writeIdleNoop()
	if err := s.checkRole(writes, caller.SecondaryOK); err != nil {
		return err
	}
	if caller.Transaction == nil && caller.At == nil && caller.Behind == nil && !caller.Majority &&
		caller.Statement == nil && len(s.open) == 0 {
		return run()
	}
	view, err := s.snapshot(&caller)
	if err != nil {
		return err
	}
	mark := s.oplog.length
	s.view, s.statement, s.transaction = view, caller.Statement, caller.Transaction
	defer func() { s.view, s.statement, s.transaction = nil, nil, nil }()
	if t := caller.Transaction; t != nil {
		if s.view = &t.view; t.ended() {
			return t.endedError()
		}
	}
	err = run()
	if s.view != nil && s.view.failure != nil {
		err, s.view.failure = s.view.failure, nil
	}
	if errors.Is(err, ErrBlocked) && caller.Progress == nil {
		s.rewind(mark)
	}
	if err != nil && caller.Transaction != nil {
		s.abort(caller.Transaction)
	}
	return err
}

// rewind undoes the writes from oplog position mark on.
func (s *Server) rewind(mark int) {
	for s.oplog.length > mark {
		last := s.oplog.last()
		if err := s.catalog.undo(last); err != nil {
			panic("mongosim: a write cannot be taken back: " + err.Error())
		}
		s.oplog.truncate(s.oplog.length - 1)
	}
}

func (s *Server) execute(database string, request *Request) (Outcome, error) {
	if request.Kind == store.Hello {
		return reply(store.Reply{Document: s.hello()}, nil)
	}
	c := s.catalog.lookup(database, request.Collection)
	if c != nil && c.settings.view != nil && request.Kind != store.Find && request.Kind != store.Aggregate {
		return Outcome{}, viewNotSupported(c)
	}
	if c != nil && c.settings.collation != nil {
		request.Collation = s.effectiveCollation(database, request.Collection, request.Collation)
	}
	if request.Kind == store.ListCollections || c == nil { // an existing collection has a valid name
		if err := checkDatabase(database); err != nil {
			return Outcome{}, err
		}
		if request.Kind == store.ListCollections {
			return reply(s.listCollections(database, request))
		}
		if err := checkCollection(database, request.Collection); err != nil {
			return Outcome{}, err
		}
	}
	if s.older {
		if err := s.options.Version.checkRequest(request); err != nil {
			return Outcome{}, err
		}
	}
	if request.Kind.Writes() {
		if err := checkWritable(database, request.Collection); err != nil {
			return Outcome{}, err
		}
		if err := s.checkCatalogUnchanged(database, request.Collection); err != nil {
			return Outcome{}, err
		}
	}
	switch request.Kind {
	case store.Find:
		return reply(s.find(database, request))
	case store.Aggregate:
		documents, err := s.readAggregate(database, request)
		return reply(store.Reply{Documents: documents}, err)
	case store.Insert:
		return reply(s.batch(database, request, s.insert))
	case store.Update:
		return reply(s.batch(database, request, s.update))
	case store.FindAndModify:
		return s.findAndModify(database, request)
	case store.Delete:
		return reply(s.delete(database, request))
	case store.CreateCollection:
		if c != nil && s.isBefore(V70) {
			return Outcome{}, alreadyExists(c)
		}
		s.create(database, request.Collection)
		return Outcome{}, nil
	case store.CreateIndexes:
		if err := s.checkIndexBuildAllowed(database, request); err != nil {
			return Outcome{}, err
		}
		return Outcome{}, s.createIndexes(database, request)
	case store.ListIndexes:
		return reply(s.listIndexes(database, request))
	}
	return Outcome{}, mongoerr.New(mongoerr.CommandNotFound, "no such command: '%s'", string(request.Kind))
}

func reply(r store.Reply, err error) (Outcome, error) { return Outcome{Reply: r}, err }

func checkDatabase(name string) error {
	if name == "" || len(name) > 63 || strings.ContainsAny(name, "/\\. \"$\x00") {
		return mongoerr.New(mongoerr.InvalidNamespace, "Invalid database name: '%s'", name)
	}
	return nil
}

func checkCollection(database, name string) error {
	if name == "" || strings.HasPrefix(name, ".") || strings.HasSuffix(name, ".") || strings.ContainsAny(name, "$\x00") {
		return mongoerr.New(mongoerr.InvalidNamespace, "Invalid namespace specified '%s.%s'", database, name)
	}
	return nil
}

// checkWritable rejects writes to "system." collections, except the few that clients may write.
// Source: src/mongo/db/namespace_string.cpp, isLegalClientSystemNS.
func checkWritable(database, name string) error {
	switch suffix, ok := strings.CutPrefix(name, "system."); {
	case !ok, database == "admin", database == "config", database == "local":
		return nil
	case suffix == "js", suffix == "users":
		return nil
	case suffix == "views", strings.HasPrefix(suffix, "buckets."):
		return mongoerr.Unmodelled("the collection " + name)
	}
	return mongoerr.New(mongoerr.InvalidNamespace, "Invalid system namespace: %s.%s", database, name)
}
