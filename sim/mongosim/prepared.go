package mongosim

import (
	"sync"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/agg"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/updates"
)

// A program sends the same few commands again and again, with other values in them. To compile them
// was a quarter of what a run cost. So what the last command of a step was compiled into is kept:
// the next that has the same form only puts its values into it. Any other is compiled.

// prepared is what the last command of a step was compiled into.
type prepared struct {
	of         store.Point
	filter     []matcher.Node
	pipeline   updates.Pipeline
	update     updates.Updater // the same
	sort       bson.D
	order      []bsonval.KeyField // that sort asks for
	natural    int                // the same
	projection bson.D
	show       *agg.Projection
	later      []bson.D                   // stages of a pipeline, without those with which it begins
	steps      []agg.Step                 // that they ask for
	designs    map[string]*preparedDesign // by the name of the index
	watched    []bson.D                   // the pipeline of a change stream
	changes    []streamStage              // the same
}

type preparedDesign struct {
	given store.Index
	*design
}

type preparedSteps map[store.Point]*prepared

// spare holds what servers have compiled that are no longer needed. It cannot show in what others
// do: a command is compiled into the same, with and without.
var spare sync.Pool

func (s *Server) preparedFor(step store.Point) *prepared {
	if s.latest != nil && s.latest.of == step {
		return s.latest // a command asks several times
	}
	if s.prepared == nil {
		if s.prepared, _ = spare.Get().(preparedSteps); s.prepared == nil {
			s.prepared = preparedSteps{}
		}
	}
	p := s.prepared[step]
	if p == nil {
		p = &prepared{of: step}
		s.prepared[step] = p
	}
	s.latest = p
	return p
}

// Recycle gives what the server has compiled to others. Nobody needs to call it.
func (s *Server) Recycle() {
	if s.prepared != nil {
		spare.Put(s.prepared)
		s.prepared, s.latest = nil, nil
	}
}

func (p *prepared) conditions(filter bson.D) ([]matcher.Node, error) {
	if matcher.RefillConditions(p.filter, filter) {
		return p.filter, nil
	}
	canonical, err := bsonval.NormalizeDocument(filter)
	if err != nil {
		return nil, err
	}
	p.filter, err = matcher.ParseConditions(nil, canonical)
	return p.filter, err
}

func (p *prepared) sorting(q *query, sort bson.D) error {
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

// projected returns nil for an empty projection.
func (p *prepared) projected(specification bson.D) (*agg.Projection, error) {
	canonical, err := bsonval.NormalizeDocument(specification)
	if err != nil || len(canonical) == 0 {
		return nil, err
	}
	if !bsonval.IdenticalDocuments(canonical, p.projection) {
		show, err := agg.ParseProjection(canonical)
		if err != nil {
			return nil, err
		}
		p.projection, p.show = canonical, show
	}
	return p.show, nil
}

// mostDesigns bounds what is kept for a client that makes up names.
const mostDesigns = 100

// design checks the definition of an index, and compiles it.
func (p *prepared) design(given store.Index) (*design, error) {
	if known := p.designs[given.Name]; known != nil && identicalDefinitions(&known.given, &given) {
		return known.design, nil
	}
	definition, err := checkDefinition(given)
	if err != nil {
		return nil, err
	}
	if len(p.designs)%mostDesigns == 0 {
		p.designs = map[string]*preparedDesign{}
	}
	made := newDesign(definition)
	p.designs[given.Name] = &preparedDesign{given, made}
	return made, nil
}

func identicalDefinitions(a, b *store.Index) bool {
	return a.Name == b.Name && a.Unique == b.Unique && a.Sparse == b.Sparse && a.Hidden == b.Hidden &&
		a.ExpireAfterSeconds == b.ExpireAfterSeconds && bsonval.IdenticalDocuments(a.Keys, b.Keys) &&
		(a.Partial == nil) == (b.Partial == nil) && bsonval.IdenticalDocuments(a.Partial, b.Partial) &&
		(a.Options == nil) == (b.Options == nil) && bsonval.IdenticalDocuments(a.Options, b.Options)
}

func (p *prepared) stages(given []bson.D) (updates.Updater, error) {
	if p.update != nil && p.pipeline.Refill(given) {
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
