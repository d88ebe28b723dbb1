package mongosim

import (
	"sync"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/agg"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/updates"
)

// A program repeats a few commands with different values, and compiling them took a quarter of a
// run's time. So the last compiled command of each store.Point is cached. The next command of the
// same shape only binds its values; any other is compiled again.

// prepared caches the compiled parts of the last command of a store.Point.
type prepared struct {
	point              store.Point
	filter             []matcher.Node
	pipeline           updates.Pipeline
	update             updates.Updater // pipeline, as an interface value
	sort               bson.D
	order              []bsonval.KeyField // compiled from sort
	natural            int                // compiled from sort
	projectionSource   bson.D
	compiledProjection *agg.Projection
	stepsSource        []bson.D                      // a pipeline's stages after its leading query
	steps              []agg.Step                    // compiled from stepsSource
	indexSpecs         map[string]*preparedIndexSpec // by index name
	streamSource       []bson.D                      // a change stream's pipeline
	streamStages       []streamStage                 // compiled from streamSource
}

type preparedIndexSpec struct {
	given store.Index
	*indexSpec
}

type preparedByPoint map[store.Point]*prepared

// preparedPool holds the caches of recycled servers. Sharing them is deterministic, because a
// command compiles to the same result with or without a cache.
var preparedPool sync.Pool

func (s *Server) preparedFor(point store.Point) *prepared {
	if s.lastPrepared != nil && s.lastPrepared.point == point {
		return s.lastPrepared // one command calls this several times
	}
	if s.prepared == nil {
		if s.prepared, _ = preparedPool.Get().(preparedByPoint); s.prepared == nil {
			s.prepared = preparedByPoint{}
		}
	}
	p := s.prepared[point]
	if p == nil {
		p = &prepared{point: point}
		s.prepared[point] = p
	}
	s.lastPrepared = p
	return p
}

// Recycle releases the server's cache of compiled commands for reuse by other servers. Calling it
// is optional.
func (s *Server) Recycle() {
	if s.prepared != nil {
		preparedPool.Put(s.prepared)
		s.prepared, s.lastPrepared = nil, nil
	}
}

func (p *prepared) compileFilter(filter bson.D) ([]matcher.Node, error) {
	if matcher.RebindConditions(p.filter, filter) {
		return p.filter, nil
	}
	canonical, err := bsonval.NormalizeDocument(filter)
	if err != nil {
		return nil, err
	}
	p.filter, err = matcher.ParseConditions(nil, canonical)
	return p.filter, err
}

func (p *prepared) compileSort(q *query, sort bson.D) error {
	canonical, err := bsonval.NormalizeDocument(sort)
	if err != nil {
		return err
	}
	if !bsonval.IdenticalDocuments(canonical, p.sort) {
		if q.sort, q.natural, err = bsonval.ParseSort(canonical); err != nil {
			return err
		}
		p.sort, p.order, p.natural = canonical, q.sort, q.natural
	}
	q.sort, q.natural = p.order, p.natural
	return nil
}

// compileProjection returns nil for an empty projection.
func (p *prepared) compileProjection(specification bson.D) (*agg.Projection, error) {
	canonical, err := bsonval.NormalizeDocument(specification)
	if err != nil || len(canonical) == 0 {
		return nil, err
	}
	if !bsonval.IdenticalDocuments(canonical, p.projectionSource) {
		projection, err := agg.ParseProjection(canonical)
		if err != nil {
			return nil, err
		}
		p.projectionSource, p.compiledProjection = canonical, projection
	}
	return p.compiledProjection, nil
}

// maxIndexSpecs bounds the cache when a client generates index names.
const maxIndexSpecs = 100

// compileIndex validates and compiles an index definition.
func (p *prepared) compileIndex(given store.Index) (*indexSpec, error) {
	if cached := p.indexSpecs[given.Name]; cached != nil && identicalDefinitions(&cached.given, &given) {
		return cached.indexSpec, nil
	}
	definition, err := checkDefinition(given)
	if err != nil {
		return nil, err
	}
	if len(p.indexSpecs)%maxIndexSpecs == 0 {
		p.indexSpecs = map[string]*preparedIndexSpec{}
	}
	spec := newIndexSpec(definition)
	p.indexSpecs[given.Name] = &preparedIndexSpec{given, spec}
	return spec, nil
}

func identicalDefinitions(a, b *store.Index) bool {
	return a.Name == b.Name && a.Unique == b.Unique && a.Sparse == b.Sparse && a.Hidden == b.Hidden &&
		a.ExpireAfterSeconds == b.ExpireAfterSeconds && bsonval.IdenticalDocuments(a.Keys, b.Keys) &&
		(a.Partial == nil) == (b.Partial == nil) && bsonval.IdenticalDocuments(a.Partial, b.Partial) &&
		(a.Options == nil) == (b.Options == nil) && bsonval.IdenticalDocuments(a.Options, b.Options)
}

func (p *prepared) compileUpdatePipeline(given []bson.D) (updates.Updater, error) {
	if p.update != nil && p.pipeline.Rebind(given) {
		return p.update, nil
	}
	stages := make([]bson.D, len(given))
	for i, d := range given {
		var err error
		if stages[i], err = bsonval.NormalizeDocument(d); err != nil {
			return nil, err
		}
	}
	var err error
	p.pipeline, err = updates.ParsePipeline(stages)
	p.update = p.pipeline
	return p.update, err
}
