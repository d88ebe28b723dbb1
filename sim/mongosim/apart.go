package mongosim

import (
	"errors"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/mongoerr"
)

// A server looks for the document of an upsert, and inserts one in a storage transaction of its
// own. What others insert between the two, the upsert does not see: without a unique index there
// are two documents then. Source: manual, "db.collection.update()", "Upsert with Unique Index";
// src/mongo/db/exec/upsert_stage.cpp. A simulation can run the two apart, and put other commands
// between. (Not in a transaction, which sees nothing of others anyway.)

// Part is the part of an upsert that a request is to run.
type Part uint8

// The parts of an upsert. For requests that are none they all mean the whole.
const (
	Whole Part = iota
	// Search returns ErrNothingFound instead of inserting. The caller goes on with the Insertion.
	Search
	// Insertion does not look again.
	Insertion
)

// ErrNothingFound is returned for the Search of an upsert that has nothing to change. Nothing has
// been done.
var ErrNothingFound = errors.New("mongosim: the upsert has found nothing to change")

// look finds what a write is about.
func (s *Server) look(c *collection, q *query, request *Request) ([]*record, error) {
	if c == nil || s.part == Insertion && request.Upsert {
		return nil, nil
	}
	return c.find(q, nil)
}

// inPart runs a part of an upsert, and the whole again if a server would do so by itself.
func (s *Server) inPart(part Part, database string, request *Request) (Outcome, error) {
	s.part = part
	outcome, err := s.execute(database, request)
	s.part = Whole
	if part == Insertion && s.looksAgain(request, err) {
		return s.execute(database, request)
	}
	return outcome, err
}

// looksAgain reports whether a server tries again to find what an upsert has failed to insert. It
// does if the filter is nothing but equalities, on exactly the fields of the unique index. Source:
// src/mongo/db/ops/write_ops_exec.cpp, shouldRetryDuplicateKeyException.
func (s *Server) looksAgain(request *Request, err error) bool {
	var duplicate *store.Error
	if !errors.As(err, &duplicate) || duplicate.Code != mongoerr.DuplicateKey || !request.Upsert || request.Multi {
		return false
	}
	q, err := s.compile(request)
	if err != nil || !matcher.OnlyEqualities(&q.filter) {
		return false
	}
	wanted, err := matcher.AppendEqualities(nil, &q.filter)
	if err != nil || len(wanted) != len(duplicate.KeyPattern) {
		return false
	}
	for _, field := range duplicate.KeyPattern {
		value := bsonval.Get(duplicate.KeyValue, field.Key)
		if i := bsonval.Position(wanted, field.Key); i < 0 || !bsonval.Equal(wanted[i].Value, value) {
			return false
		}
	}
	return true
}
