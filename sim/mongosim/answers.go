package mongosim

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
)

// Idle replicas ask the same again and again. As long as nobody writes, the answer stays the same,
// and to look for it each time was a tenth of what a run cost.

// answers are those to the last few questions about the same data.
type answers struct {
	written int   // length of the oplog when they were given
	changes int64 // Server.StateChanges: after a rollback another oplog may be as long
	kept    []answer
}

// mostAnswers is for replicas that ask side by side, each from where it has got to.
const mostAnswers = 4

type answer struct {
	database, collection, hint string
	pipeline                   []bson.D
	documents                  []bson.D
}

// answer runs a pipeline that only reads, unless the answer is known.
func (s *Server) answer(database string, a Aggregation) ([]bson.D, error) {
	known := &s.answers
	if known.written != s.oplog.length || known.changes != s.changes {
		*known = answers{s.oplog.length, s.changes, known.kept[:0]}
	}
	now := s.view == nil // otherwise the caller sees other data
	if i := slices.IndexFunc(known.kept, func(old answer) bool { return old.isTo(database, &a) }); now && i >= 0 {
		return slices.Clone(known.kept[i].documents), nil
	}
	stages, err := normalizeStages(a.Pipeline)
	if err != nil {
		return nil, err
	}
	s.consulted = false
	documents, err := s.aggregate(database, a, stages)
	if now && err == nil && !s.consulted && len(known.kept) < mostAnswers {
		known.kept = append(known.kept, answer{database, a.Collection, a.Hint, a.Pipeline, slices.Clone(documents)})
	}
	return documents, err
}

func (old *answer) isTo(database string, a *Aggregation) bool {
	return old.database == database && old.collection == a.Collection && old.hint == a.Hint &&
		slices.EqualFunc(old.pipeline, a.Pipeline, bsonval.IdenticalDocuments)
}
