package mongosim

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/updates"
)

// batch applies the documents or statements of a request one by one.
func (s *Server) batch(database string, request *Request, one func(string, *Request) (store.Reply, error)) (store.Reply, error) {
	if n := len(request.Documents) + len(request.Statements); n > maxWriteBatchSize || request.Kind == store.Insert && n == 0 {
		return store.Reply{}, mongoerr.New(mongoerr.InvalidLength,
			"Write batch sizes must be between 1 and %d. Got %d operations.", maxWriteBatchSize, n)
	}
	if len(request.Documents) < 2 && len(request.Statements) == 0 { // a single write needs no copy
		return one(database, request)
	}
	return request.Gather(func(command store.Command) (store.Reply, error) {
		part := *request
		part.Command = command
		return one(database, &part)
	})
}

func (s *Server) insert(database string, request *Request) (store.Reply, error) {
	if err := s.insertOne(database, request.Collection, request.Documents[0]); err != nil {
		return store.Reply{}, err
	}
	return store.Reply{Inserted: 1}, nil
}

func (s *Server) insertOne(database, name string, d bson.D) error {
	d, err := bsonval.NormalizeDocument(d)
	if err != nil {
		return err
	}
	if s.before50 {
		if err := updates.CheckInsertable(d); err != nil {
			return err
		}
	}
	if n := bsonval.Size(d); n > bsonval.MaxDocumentSize {
		return mongoerr.New(mongoerr.BadValue, "object to insert too large. size in bytes: %d, max size: %d", n, bsonval.MaxDocumentSize)
	}
	if bsonval.TooDeep(d, bsonval.MaxDepth) {
		return mongoerr.New(mongoerr.Overflow, "cannot insert document because it exceeds %d levels of nesting", bsonval.MaxDepth)
	}
	if bsonval.IsMissing(bsonval.Get(d, "_id")) {
		d = append(bson.D{{Key: "_id", Value: s.newID()}}, d...)
	}
	d = updates.FillEmptyTimestamps(bsonval.WithIDFirst(d), s.modifiers.Stamp)
	return s.store(s.create(database, name), d)
}

// store puts a finished document into the collection.
func (s *Server) store(c *collection, d bson.D) error {
	if err := bsonval.CheckID(d[0].Value); err != nil {
		return err
	}
	if err := c.checkTextID(d[0].Value); err != nil {
		return err
	}
	if err := s.checkWrite(c, nil, d); err != nil {
		return err
	}
	if err := c.insert(d); err != nil {
		return err
	}
	s.log(Entry{Operation: Insert, Database: c.database, Collection: c.name, ID: d[0].Value, After: d, Images: c.settings.recordPreImages})
	if c.settings.capped != nil {
		s.evictOldest(c)
	}
	return nil
}

// updater compiles the command's update.
func (s *Server) updater(command *Request) (updates.Updater, error) {
	if len(command.Collation) > 0 {
		if err := checkCollatedUpdate(command); err != nil {
			return nil, err
		}
	}
	if command.Pipeline != nil {
		return s.preparedFor(command.Point).compileUpdatePipeline(command.Pipeline)
	}
	if command.Update == nil {
		return nil, mongoerr.New(mongoerr.FailedToParse, "Update argument must be either an object or an array")
	}
	update, err := bsonval.NormalizeDocument(command.Update)
	if err != nil {
		return nil, err
	}
	return s.modifiers.Parse(update, command.ArrayFilters, command.Multi)
}

// compileUpdate compiles the query and the update of a command.
func (s *Server) compileUpdate(command *Request) (*query, updates.Updater, error) {
	q, err := s.compile(command)
	if err != nil {
		return nil, nil, err
	}
	u, err := s.updater(command)
	return q, u, err
}

func (s *Server) update(database string, command *Request) (store.Reply, error) {
	var reply store.Reply
	q, u, err := s.compileUpdate(command)
	if err != nil {
		return reply, err
	}
	if !command.Multi {
		q.limit = 1
	}
	c := s.lookup(database, command.Collection)
	found, err := s.findTargets(c, q, command)
	if err != nil {
		return reply, err
	}
	reply, err = s.writeEach(c, found, Update, func(r *record) (bool, error) {
		return s.updateRecord(c, r, u, q)
	})
	if err != nil {
		return reply, err
	}
	if reply.Matched == 0 && command.Upsert {
		document, err := s.upsert(database, command.Collection, q, u)
		if err != nil {
			return reply, err
		}
		reply.Upserted = orNull(document[0].Value)
	}
	return reply, nil
}

func (s *Server) updateRecord(c *collection, r *record, u updates.Updater, q *query) (changed bool, err error) {
	before := r.document
	after, changed, err := u.Apply(before, q.selection(), false)
	if err != nil || !changed {
		return false, err
	}
	if len(after) == 0 || !bsonval.Equal(bsonval.Get(after, "_id"), before[0].Value) {
		return false, immutableID()
	}
	if n := bsonval.Size(after); n > bsonval.MaxDocumentSize {
		return false, mongoerr.New(17419, "Resulting document after update is larger than %d", bsonval.MaxDocumentSize)
	}
	if bsonval.TooDeep(after, bsonval.MaxDepth) {
		return false, mongoerr.New(mongoerr.Overflow, "The resulting document exceeds %d levels of nesting", bsonval.MaxDepth)
	}
	if _, operators := u.(*updates.Modifiers); s.before50 && !operators {
		if err := updates.CheckStorable(after, ""); err != nil {
			return false, err
		}
	}
	if err := s.checkWrite(c, r, after); err != nil {
		return false, err
	}
	if err := c.replace(r, after); err != nil {
		return false, err
	}
	entry := Entry{
		Operation: Update, Database: c.database, Collection: c.name, ID: after[0].Value, Before: before, After: after,
		Images: c.settings.recordPreImages,
	}
	switch u := u.(type) {
	case *updates.Replacement:
		entry.Operation = Replace
	case *updates.Modifiers:
		if len(u.Whole) > 0 {
			entry.Detail = &Detail{Whole: u.Whole}
		}
	default:
		entry.Piped = true
	}
	s.log(entry)
	return true, nil
}

func immutableID() error {
	return mongoerr.New(mongoerr.ImmutableField, "Performing an update on the path '_id' would modify the immutable field '_id'")
}

func (s *Server) findAndModify(database string, request *Request) (Outcome, error) {
	var outcome Outcome
	q, err := s.compile(request)
	if err != nil {
		return outcome, err
	}
	var u updates.Updater
	if !request.Remove {
		if u, err = s.updater(request); err != nil {
			return outcome, err
		}
	}
	projection, err := s.preparedFor(request.Point).compileProjection(request.Projection)
	if err != nil {
		return outcome, err
	}
	q.limit = 1
	if outcome, err = s.modifyOne(database, request, q, u); err != nil || outcome.Document == nil || projection == nil {
		return outcome, err
	}
	outcome.Document, err = projection.Apply(outcome.Document, q.at)
	return outcome, err
}

// modifyOne changes, deletes or inserts a document, and returns the version that the request asks
// for, if there is one.
func (s *Server) modifyOne(database string, request *Request, q *query, u updates.Updater) (Outcome, error) {
	c := s.lookup(database, request.Collection)
	found, err := s.findTargets(c, q, request)
	if err != nil {
		return Outcome{}, err
	}
	var outcome Outcome
	if len(found) == 0 {
		if !request.Upsert {
			return Outcome{}, nil
		}
		inserted, err := s.upsert(database, request.Collection, q, u)
		if err != nil {
			return Outcome{}, err
		}
		outcome.Created = inserted[0].Value
		if !request.ReturnBefore {
			outcome.Document = inserted
		}
		return outcome, nil
	}
	r := found[0]
	outcome.Existing, outcome.Document = true, r.document
	if request.Remove {
		return outcome, s.remove(c, r, false)
	}
	if _, err := s.updateRecord(c, r, u, q); err != nil {
		return Outcome{}, err
	}
	if !request.ReturnBefore {
		outcome.Document = r.document
	}
	return outcome, nil
}

func (s *Server) delete(database string, request *Request) (store.Reply, error) {
	var reply store.Reply
	q, err := s.compile(request)
	if err != nil {
		return reply, err
	}
	c := s.lookup(database, request.Collection)
	if c == nil {
		return reply, nil
	}
	if !request.Multi {
		q.limit = 1
	}
	found, err := c.find(q, nil)
	if err != nil {
		return reply, err
	}
	return s.writeEach(c, found, Delete, func(r *record) (bool, error) {
		return false, s.remove(c, r, false)
	})
}

func (s *Server) remove(c *collection, r *record, expired bool) error {
	if err := s.checkWriteConflict(c, r.document[0].Value, nil); err != nil {
		return err
	}
	c.remove(r)
	if t := s.transaction; t != nil {
		t.removed = append(t.removed, r)
	}
	s.log(Entry{
		Operation: Delete, Database: c.database, Collection: c.name, ID: r.document[0].Value, Before: r.document,
		Expired: expired, Images: c.settings.recordPreImages,
	})
	return nil
}

// orNull maps a nil _id to bson.Null, to distinguish a null _id from no _id.
func orNull(id any) any {
	if id == nil {
		return bson.Null{}
	}
	return id
}

// checkWrite checks a new version of a document against the validator and against open
// transactions. r is nil for an insert. A duplicate that the writer can see is reported at once,
// even if a transaction is changing the document that holds the key.
func (s *Server) checkWrite(c *collection, r *record, d bson.D) error {
	if err := s.validate(c, r, d); err != nil {
		return err
	}
	id := d[0].Value
	conflict := s.checkWriteConflict(c, id, d)
	if conflict == nil {
		return nil
	}
	for i, x := range c.indexes {
		if i == 1 && s.checkWriteConflict(c, id, nil) != nil {
			break // the document itself is written before its secondary keys
		}
		keys, err := x.keysOf(d)
		if err == nil {
			err = c.checkUnique(x, keys, r, d)
		}
		if err != nil {
			return err
		}
	}
	return conflict
}
