package mongosim

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/agg"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Aggregation is an aggregate command. Source: manual, "Aggregation Pipeline".
type Aggregation struct {
	// Collection is empty for a database-level aggregation, whose first stage produces the
	// documents.
	Collection string
	Pipeline   []bson.D
	Let        bson.D
	Hint       string
	HintKeys   bson.D
	Session    string // for $listLocalSessions
	Collation  bson.D

	point store.Point // cache key of the compiled pipeline
}

// pipelineHost gives the stages of one aggregate command access to the server.
type pipelineHost struct {
	server               *Server
	database, collection string
	nesting              int      // depth of the running sub-pipeline
	at                   expr.Env // a copy: sub-pipelines compile queries of their own
}

func (h *pipelineHost) Read(name string, pipeline []bson.D, at *expr.Env) ([]bson.D, error) {
	if h.nesting == maxViewDepth {
		return nil, mongoerr.New(232, "Maximum number of nested sub-pipelines exceeded. Limit is %d", maxViewDepth)
	}
	h.nesting++
	defer func() { h.nesting-- }()
	from, view := h.server.resolveView(h.database, name)
	q, rest, err := h.server.leadingQuery(Aggregation{Collection: from}, slices.Concat(view, pipeline))
	if err != nil {
		return nil, err
	}
	q.at = at
	steps, err := agg.ParseSteps(rest, false)
	if err != nil {
		return nil, err
	}
	documents, err := h.scan(from, q)
	if err != nil {
		return nil, err
	}
	inner := &agg.Aggregation{Database: h, Env: at}
	return inner.Run(steps, documents)
}

func (h *pipelineHost) scan(name string, q *query) ([]bson.D, error) {
	c := h.server.lookup(h.database, name)
	if c == nil {
		return []bson.D{}, checkCollection(h.database, name)
	}
	found, err := c.find(q, nil)
	documents := make([]bson.D, len(found))
	for i, r := range found {
		documents[i] = r.document
	}
	return documents, err
}

// Aggregate runs a pipeline and returns its documents. The stages $out and $merge write, and return
// none.
func (s *Server) Aggregate(caller Caller, database string, a Aggregation) (documents []bson.D, err error) {
	stages, err := normalizeStages(a.Pipeline)
	if err == nil && s.older {
		err = s.options.Version.checkOperators(stages)
	}
	if err != nil {
		return nil, err
	}
	err = s.runAs(caller, Writes(stages), func() error {
		if err := checkDatabase(database); err != nil {
			return err
		}
		documents, err = s.aggregate(database, a, stages)
		return err
	})
	return documents, err
}

func normalizeStages(pipeline []bson.D) (stages []bson.D, err error) {
	stages = make([]bson.D, len(pipeline))
	for i, d := range pipeline {
		if stages[i], err = bsonval.NormalizeDocument(d); err != nil {
			return nil, err
		}
	}
	return stages, nil
}

// readAggregate runs a read-only pipeline.
func (s *Server) readAggregate(database string, request *Request) ([]bson.D, error) {
	if Writes(request.Pipeline) {
		return nil, mongoerr.Unmodelled("an aggregation of the engine that writes")
	}
	return s.cachedAggregate(database, Aggregation{
		Collection: request.Collection, Pipeline: request.Pipeline, Hint: request.Hint, point: request.Point,
	})
}

func (s *Server) aggregate(database string, a Aggregation, stages []bson.D) ([]bson.D, error) {
	named := a.Collection
	if source, view := s.resolveView(database, named); source != named {
		if len(a.Collation) > 0 {
			return nil, mongoerr.New(mongoerr.OptionNotSupportedOnView, "Cannot override a view's default collation of simple")
		}
		a.Collection, stages = source, slices.Concat(view, stages)
	}
	a.Collation = s.effectiveCollation(database, a.Collection, a.Collation)
	q, rest, err := s.leadingQuery(a, stages)
	if err != nil {
		return nil, err
	}
	host := &pipelineHost{server: s, database: database, collection: named, at: *q.at}
	r := &agg.Aggregation{Database: host, Session: a.Session, Env: &host.at}
	if r.Env.Collation != nil {
		if err := checkCollated(stages); err != nil {
			return nil, err
		}
	}
	steps, err := s.compileSteps(a, rest)
	if err != nil {
		return nil, err
	}
	documents := []bson.D{}
	if a.Collection != "" {
		if documents, err = host.scan(a.Collection, q); err != nil {
			return nil, err
		}
	}
	return r.Run(steps, documents)
}

// leadingQuery turns the leading $match and $sort stages into a query that can use an index, and
// returns the remaining stages. A $limit that follows also limits the query. Source: manual,
// "Aggregation Pipeline Optimization".
func (s *Server) leadingQuery(a Aggregation, stages []bson.D) (*query, []bson.D, error) {
	request := &s.leadingRequest
	*request = Request{Command: store.Command{Point: a.point, Hint: a.Hint}, HintKeys: a.HintKeys, Let: a.Let, Collation: a.Collation}
	var filters bson.A
	for a.Collection != "" && len(stages) > 0 && len(stages[0]) == 1 && stages[0][0].Key == "$match" {
		filter, ok := stages[0][0].Value.(bson.D)
		if !ok {
			return nil, nil, mongoerr.New(15959, "the match filter must be an expression in an object")
		}
		if request.Filter == nil {
			request.Filter = filter
		} else {
			filters = append(filters, filter)
		}
		stages = stages[1:]
	}
	if len(filters) > 0 {
		request.Filter = bson.D{{Key: "$and", Value: append(filters, request.Filter)}}
	}
	if a.Collection != "" && len(stages) > 0 && len(stages[0]) == 1 && stages[0][0].Key == "$sort" {
		if sort, ok := stages[0][0].Value.(bson.D); ok && len(sort) > 0 && sort[0].Key != "$natural" {
			request.Sort, stages = sort, stages[1:]
		}
	}
	q, err := s.compile(request)
	if len(stages) > 0 && len(stages[0]) == 1 && stages[0][0].Key == "$limit" {
		n, _ := bsonval.WholeNumber(stages[0][0].Value) // the stage itself reports an invalid value
		q.limit = int(max(0, n))
	}
	return q, stages, err
}

// compileSteps compiles the stages after the leading query. It caches them by store.Point, because
// an idle engine repeats its pipelines.
func (s *Server) compileSteps(a Aggregation, rest []bson.D) (steps []agg.Step, err error) {
	if a.point == "" {
		return agg.ParseSteps(rest, a.Collection == "")
	}
	p := s.preparedFor(a.point)
	if p.steps == nil || !slices.EqualFunc(p.stepsSource, rest, bsonval.IdenticalDocuments) {
		if steps, err = agg.ParseSteps(rest, a.Collection == ""); err != nil {
			return nil, err
		}
		p.stepsSource, p.steps = rest, steps
	}
	return p.steps, nil
}

// Writes reports whether the last stage of a pipeline writes.
func Writes(pipeline []bson.D) bool {
	if len(pipeline) == 0 || len(pipeline[len(pipeline)-1]) == 0 {
		return false
	}
	name := pipeline[len(pipeline)-1][0].Key
	return name == "$out" || name == "$merge"
}
