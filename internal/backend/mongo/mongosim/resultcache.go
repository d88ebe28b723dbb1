package mongosim

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
)

// Idle replicas repeat the same aggregations, whose results cannot change until the next write.
// Recomputing them took a tenth of a run's time.

// resultCache holds a few aggregation results for the current state of the data.
type resultCache struct {
	oplogLength int   // when the results were computed
	changes     int64 // a rollback can leave a different oplog of the same length
	results     []cachedResult
}

// maxCachedResults allows for several replicas, each polling from its own position.
const maxCachedResults = 4

type cachedResult struct {
	database, collection, hint string
	pipeline                   []bson.D
	documents                  []bson.D
}

// cachedAggregate runs a read-only pipeline, or returns its cached result.
func (s *Server) cachedAggregate(database string, a Aggregation) ([]bson.D, error) {
	cache := &s.results
	if cache.oplogLength != s.oplog.length || cache.changes != s.stateChanges {
		*cache = resultCache{s.oplog.length, s.stateChanges, cache.results[:0]}
	}
	cacheable := s.view == nil // a snapshot holds other data
	if i := slices.IndexFunc(cache.results, func(r cachedResult) bool { return r.matches(database, &a) }); cacheable && i >= 0 {
		return slices.Clone(cache.results[i].documents), nil
	}
	stages, err := normalizeStages(a.Pipeline)
	if err != nil {
		return nil, err
	}
	s.consulted = false
	documents, err := s.aggregate(database, a, stages)
	if cacheable && err == nil && !s.consulted && len(cache.results) < maxCachedResults {
		cache.results = append(cache.results, cachedResult{database, a.Collection, a.Hint, a.Pipeline, slices.Clone(documents)})
	}
	return documents, err
}

func (r *cachedResult) matches(database string, a *Aggregation) bool {
	return r.database == database && r.collection == a.Collection && r.hint == a.Hint &&
		slices.EqualFunc(r.pipeline, a.Pipeline, bsonval.IdenticalDocuments)
}
