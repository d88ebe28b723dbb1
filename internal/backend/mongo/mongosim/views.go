package mongosim

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/agg"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// A view is a named pipeline over a collection. Source: manual, "Views".

// viewDefinition defines a view on a collection or another view of the same database.
type viewDefinition struct {
	source   string
	pipeline []bson.D
}

// maxViewDepth limits the nesting of views. Source: src/mongo/db/views/view_graph.h.
const maxViewDepth = 20

func viewNotSupported(c *collection) error {
	return mongoerr.New(mongoerr.CommandNotSupportedOnView, "Namespace %s is a view, not a collection", c.namespace())
}

// parseView reads the options of create that define a view.
func parseView(options bson.D) (*viewDefinition, error) {
	source, pipeline := bsonval.Get(options, "viewOn"), bsonval.Get(options, "pipeline")
	if bsonval.IsMissing(source) {
		if !bsonval.IsMissing(pipeline) {
			return nil, mongoerr.New(mongoerr.InvalidOptions, "'pipeline' cannot be specified without 'viewOn'")
		}
		return nil, nil
	}
	name, ok := source.(string)
	if !ok || name == "" {
		return nil, mongoerr.New(mongoerr.BadValue, "'viewOn' cannot be empty")
	}
	if bsonval.FieldIndex(options, "capped") >= 0 {
		return nil, mongoerr.New(mongoerr.InvalidOptions, "Cannot create a view with the option 'capped'")
	}
	v := &viewDefinition{source: name}
	if bsonval.IsMissing(pipeline) {
		return v, nil
	}
	var err error
	if v.pipeline, err = agg.DocumentsOf(pipeline, "'pipeline' must be an array"); err != nil {
		return nil, err
	}
	if err := agg.RejectStages(
		v.pipeline, mongoerr.OptionNotSupportedOnView, "The aggregation stage %s is not supported in a view", "$out",
		"$merge", "$changeStream",
	); err != nil {
		return nil, err
	}
	_, err = agg.ParseSteps(v.pipeline, false)
	return v, err
}

// checkView rejects a view that is cyclic or nested too deeply.
func (s *Server) checkView(database, name string, v *viewDefinition) error {
	for depth := 1; v != nil; depth++ {
		if v.source == name {
			return mongoerr.New(mongoerr.GraphContainsCycle, "View cycle detected: %s.%s", database, name)
		}
		if depth > maxViewDepth {
			return mongoerr.New(mongoerr.ViewDepthLimitExceeded, "View depth too deep: limit is %d", maxViewDepth)
		}
		c := s.lookup(database, v.source)
		if c == nil {
			return nil
		}
		v = c.settings.view
	}
	return nil
}

// resolveView returns the collection underlying a name, and the stages of the views in between.
func (s *Server) resolveView(database, name string) (collection string, stages []bson.D) {
	for c := s.lookup(database, name); c != nil && c.settings.view != nil; c = s.lookup(database, name) {
		name, stages = c.settings.view.source, slices.Concat(c.settings.view.pipeline, stages)
	}
	return name, stages
}

// findInView runs a find on a view, as an aggregation.
func (s *Server) findInView(database string, request *Request) (store.Reply, error) {
	a := Aggregation{
		Collection: request.Collection, Collation: request.Collation, Let: request.Let, Hint: request.Hint,
		HintKeys: request.HintKeys,
	}
	stage := func(name string, value any) { a.Pipeline = append(a.Pipeline, bson.D{{Key: name, Value: value}}) }
	if len(request.Filter) > 0 {
		stage("$match", request.Filter)
	}
	if bsonval.FieldIndex(request.Sort, "$natural") >= 0 {
		return store.Reply{}, mongoerr.New(mongoerr.InvalidPipelineOperator, "Sort option $natural is not supported on views")
	}
	if len(request.Sort) > 0 {
		stage("$sort", request.Sort)
	}
	if request.Skip > 0 {
		stage("$skip", request.Skip)
	}
	if limit := max(request.Limit, -request.Limit); limit > 0 {
		stage("$limit", limit)
	}
	if len(request.Projection) > 0 {
		stage("$project", request.Projection)
	}
	stages, err := normalizeStages(a.Pipeline)
	if err != nil {
		return store.Reply{}, err
	}
	documents, err := s.aggregate(database, a, stages)
	return store.Reply{Documents: documents}, err
}

// IsView reports whether the name is that of a view.
func (s *Server) IsView(database, name string) bool {
	c := s.catalog.lookup(database, name)
	return c != nil && c.settings.view != nil
}
