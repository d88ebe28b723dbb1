package mongosim

import (
	"errors"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// A server runs an upsert in two steps: it searches for the document, then inserts one in a
// separate storage transaction. It misses documents inserted in between, so without a unique index
// the result is a duplicate. A simulation can run the steps separately and interleave other
// commands, except in a transaction, which does not see other writes anyway. Source: manual,
// "db.collection.update()", "Upsert with Unique Index"; src/mongo/db/exec/upsert_stage.cpp.

// Part selects which step of an upsert a request runs.
type Part uint8

// The parts of an upsert. Other requests always run whole.
const (
	Whole Part = iota
	// Search returns ErrNothingFound instead of inserting. The caller continues with Insertion.
	Search
	// Insertion inserts without repeating the search.
	Insertion
)

// ErrNothingFound is returned when the Search of an upsert matches no document. Nothing was
// written.
var ErrNothingFound = errors.New("mongosim: the upsert has found nothing to change")

// findTargets returns the records that a write applies to.
func (s *Server) findTargets(c *collection, q *query, request *Request) ([]*record, error) {
	if c == nil || s.part == Insertion && request.Upsert {
		return nil, nil
	}
	return c.find(q, nil)
}

// executePart runs one part of an upsert, and retries the whole upsert where a server would.
func (s *Server) executePart(part Part, database string, request *Request) (Outcome, error) {
	s.part = part
	outcome, err := s.execute(database, request)
	s.part = Whole
	if part == Insertion && s.shouldRetryUpsert(request, err) {
		return s.execute(database, request)
	}
	return outcome, err
}

// shouldRetryUpsert reports whether a server retries an upsert after err. It retries a duplicate
// key error if the filter has only equalities, on exactly the fields of the unique index. Source:
// src/mongo/db/ops/write_ops_exec.cpp, shouldRetryDuplicateKeyException.
func (s *Server) shouldRetryUpsert(request *Request, err error) bool {
	duplicate, ok := errors.AsType[*store.Error](err)
	if !ok || duplicate.Code != mongoerr.DuplicateKey || !request.Upsert || request.Multi {
		return false
	}
	q, err := s.compile(request)
	if err != nil || !matcher.OnlyEqualities(&q.filter) {
		return false
	}
	equalities, err := matcher.AppendEqualities(nil, &q.filter)
	if err != nil || len(equalities) != len(duplicate.KeyPattern) {
		return false
	}
	for _, field := range duplicate.KeyPattern {
		value := bsonval.Get(duplicate.KeyValue, field.Key)
		if i := bsonval.FieldIndex(equalities, field.Key); i < 0 || !bsonval.Equal(equalities[i].Value, value) {
			return false
		}
	}
	return true
}
