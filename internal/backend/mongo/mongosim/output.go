package mongosim

import (
	"cmp"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/agg"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/updates"
)

func (h *pipelineHost) Replace(database, collection string, documents []bson.D) error {
	defer h.server.useLatestData()()
	return h.server.replaceCollection(cmp.Or(database, h.database), collection, documents)
}

// useLatestData leaves the read snapshot until restore is called. A pipeline may read at majority,
// but must write to the latest data.
func (s *Server) useLatestData() (restore func()) {
	saved := s.view
	if s.transaction == nil {
		s.view = nil
	}
	return func() { s.view = saved }
}

// replaceCollection replaces a collection's documents, keeping its settings and indexes. It fills a
// temporary collection first, so that a failure leaves the old one unchanged. Sources: manual,
// "$out", "Replace Existing Collection"; document_source_out.cpp in src/mongo/db/pipeline.
func (s *Server) replaceCollection(database, name string, documents []bson.D) error {
	var options settings
	var indexes []*index
	if old := s.lookup(database, name); old != nil {
		if old.settings.view != nil {
			return viewNotSupported(old)
		}
		if old.settings.capped != nil {
			return mongoerr.New(17152, "namespace '%s' is capped so it can't be used for $out", old.namespace())
		}
		if err := s.checkNotInUse(old); err != nil {
			return err
		}
		options, indexes = old.settings, old.indexes[1:]
	}
	c := s.createWith(database, "tmp.agg_out."+s.newID().Hex(), options)
	if err := s.fill(c, indexes, documents); err != nil {
		s.drop(c)
		return err
	}
	s.rename(c, database, name)
	return nil
}

// fill adds indexes and documents to a new collection.
func (s *Server) fill(c *collection, indexes []*index, documents []bson.D) error {
	definitions := make([]store.Index, len(indexes))
	for i, x := range indexes {
		definitions[i] = x.Index
		if err := c.buildIndex(newIndex(x.Index)); err != nil {
			return err
		}
	}
	if len(definitions) > 0 {
		s.log(Entry{Operation: CreateIndexes, Database: c.database, Collection: c.name, Detail: &Detail{Indexes: definitions}})
	}
	for _, d := range documents {
		if err := s.storeResult(c, d); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) storeResult(c *collection, d bson.D) error {
	if bsonval.IsMissing(bsonval.Get(d, "_id")) {
		d = append(bson.D{{Key: "_id", Value: s.newID()}}, d...)
	}
	return s.store(c, bsonval.WithIDFirst(d))
}

func (h *pipelineHost) Merge(m *agg.MergeStage, in []bson.D) error {
	s := h.server
	defer s.useLatestData()()
	c := s.create(cmp.Or(m.Database, h.database), m.Collection)
	if c.settings.view != nil {
		return viewNotSupported(c)
	}
	for _, d := range in {
		var existing *record
		if id := bsonval.Get(d, "_id"); !bsonval.IsMissing(id) {
			existing = c.byID(id)
		}
		if err := s.mergeOne(m, c, existing, d); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) mergeOne(m *agg.MergeStage, c *collection, existing *record, d bson.D) error {
	if existing == nil {
		switch m.Unmatched {
		case "insert":
			return s.storeResult(c, d)
		case "discard":
			return nil
		}
		return mongoerr.New(13113,
			"$merge could not find a matching document in the target collection for at least one document in the source collection")
	}
	switch m.Matched {
	case "keepExisting":
		return nil
	case "fail":
		return c.duplicateKeyError(c.indexes[0], d, bsonval.KeyOf(bsonval.Get(d, "_id")))
	case "merge":
		merged, err := expr.EvaluateMergeObjects("$merge", []any{existing.document, d})
		if err != nil {
			return err
		}
		d = merged.(bson.D)
	}
	q := &query{at: s.moment()}
	_, err := s.updateRecord(c, existing, &updates.Replacement{Document: d, Stamp: s.modifiers.Stamp}, q)
	return err
}
