package mongosim

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/updates"
)

// upsert builds a document from the filter's equalities and the update, and inserts it.
// Source: manual, "db.collection.update()", "Upsert with Operator Expressions".
func (s *Server) upsert(database, name string, q *query, u updates.Updater) (bson.D, error) {
	if s.part == Search {
		return nil, ErrNothingFound
	}
	seed, err := updates.SeedDocument(&q.filter, u)
	if err != nil {
		return nil, err
	}
	d, _, err := u.Apply(seed, q.selection(), true)
	if err != nil {
		return nil, err
	}
	if id := bsonval.Get(seed, "_id"); !bsonval.IsMissing(id) && !bsonval.Equal(bsonval.Get(d, "_id"), id) {
		return nil, immutableID()
	}
	if bsonval.IsMissing(bsonval.Get(d, "_id")) {
		d = append(bson.D{{Key: "_id", Value: s.newID()}}, d...)
	}
	d = bsonval.WithIDFirst(d)
	if bsonval.Size(d) > bsonval.MaxDocumentSize {
		return nil, mongoerr.New(17420, "Document to upsert is larger than %d", bsonval.MaxDocumentSize)
	}
	if bsonval.TooDeep(d, bsonval.MaxDepth) {
		return nil, mongoerr.New(mongoerr.Overflow, "The document to upsert exceeds %d levels of nesting", bsonval.MaxDepth)
	}
	if s.before50 {
		if err := updates.CheckStorable(d, ""); err != nil {
			return nil, err
		}
	}
	if err := s.store(s.create(database, name), d); err != nil {
		return nil, err
	}
	return d, nil
}
