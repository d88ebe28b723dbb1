package updates

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/agg"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Pipeline is an update made of aggregation stages. Source: manual, "Updates with Aggregation
// Pipeline".
type Pipeline []updateStage

// updateStage is a compiled stage: Set for $set and $addFields, otherwise run.
type updateStage struct {
	source bson.D
	Set    []agg.Addition
	run    agg.Stage
}

// ParsePipeline compiles an update pipeline.
func ParsePipeline(stages []bson.D) (Pipeline, error) {
	p := make(Pipeline, len(stages))
	for i, d := range stages {
		if len(d) != 1 {
			return nil, mongoerr.New(40323, "A pipeline stage specification object must contain exactly one field.")
		}
		var err error
		p[i].source = d
		switch name := d[0].Key; name {
		case "$set", "$addFields":
			p[i].Set, err = agg.ParseAddFields(name, d[0].Value)
		default:
			p[i].run, err = agg.ParseStage(name, d[0].Value)
		}
		if err != nil {
			return nil, err
		}
	}
	return p, nil
}

// Apply implements Updater.
func (p Pipeline) Apply(before bson.D, q Selection, _ bool) (bson.D, bool, error) {
	after := before
	var err error
	for _, stage := range p {
		if stage.Set != nil {
			after, err = agg.SetFields(after, stage.Set, q.Env)
		} else {
			after, err = stage.run(after, q.Env)
		}
		if err != nil {
			return nil, false, err
		}
	}
	if id := bsonval.Get(before, "_id"); !bsonval.IsMissing(id) {
		if bsonval.IsMissing(bsonval.Get(after, "_id")) {
			// The server restores a dropped _id: src/mongo/db/update/pipeline_executor.cpp.
			after = append(bson.D{{Key: "_id", Value: id}}, after...)
		}
		after = bsonval.WithIDFirst(after)
	}
	return after, !bsonval.IdenticalDocuments(before, after), nil
}

// Rebind binds the constants of stages to the compiled pipeline, and reports whether both have the
// same shape.
func (p Pipeline) Rebind(stages []bson.D) bool {
	if len(p) != len(stages) {
		return false
	}
	for i, d := range stages {
		switch {
		case len(d) != 1 || d[0].Key != p[i].source[0].Key:
			return false
		case p[i].Set == nil && !bsonval.IdenticalDocuments(d, p[i].source):
			return false
		case p[i].Set != nil:
			fields, ok := d[0].Value.(bson.D)
			if !ok || !agg.RebindAdditions(p[i].Set, fields) {
				return false
			}
		}
	}
	return true
}
