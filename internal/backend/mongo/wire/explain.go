package wire

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// explain returns a command's query plan. Source: manual, "Explain Results".
func (r *request) explain() (bson.D, error) {
	inner := arguments{document: r.embedded(r.name)}
	verbosity := r.text("verbosity")
	if r.err == nil && len(inner.document) == 0 {
		r.fail(refuse(codeFailedToParse, "explain needs a command"))
	}
	return r.plan(inner, verbosity)
}

func (r *request) plan(inner arguments, verbosity string) (bson.D, error) {
	if r.err != nil {
		return nil, r.err
	}
	q, err := parseExplainTarget(&inner)
	if err != nil {
		return nil, err
	}
	q.Collection = inner.text(inner.document[0].Key)
	r.fail(inner.err)
	var plan mongosim.Plan
	err = r.locked(func() (err error) {
		plan, err = r.model.ExplainRequest(r.caller(), r.database, q)
		return err
	})
	if err != nil {
		return nil, err
	}
	found := bson.D{{Key: "queryPlanner", Value: bson.D{
		{Key: "namespace", Value: r.database + "." + q.Collection}, {Key: "winningPlan", Value: winningPlan(plan)},
		{Key: "rejectedPlans", Value: bson.A{}},
	}}}
	if verbosity != "queryPlanner" {
		found = append(found, bson.E{Key: "executionStats", Value: bson.D{
			{Key: "executionSuccess", Value: true}, {Key: "nReturned", Value: int32(plan.Returned)},
			{Key: "executionTimeMillis", Value: int32(0)},
			{Key: "totalKeysExamined", Value: int32(plan.KeysExamined)}, {Key: "totalDocsExamined", Value: int32(plan.DocsExamined)},
		}})
	}
	if len(q.Pipeline) > 0 { // stages that were not pushed down
		stages := bson.A{bson.D{{Key: "$cursor", Value: found}}}
		for _, stage := range q.Pipeline {
			stages = append(stages, stage)
		}
		found = bson.D{{Key: "stages", Value: stages}}
	}
	return slices.Concat(bson.D{{Key: "explainVersion", Value: "1"}}, found, bson.D{
		{Key: "command", Value: inner.document},
		{Key: "serverInfo", Value: bson.D{{Key: "host", Value: r.connection.address}, {Key: "version", Value: r.versionString()}}},
	}), nil
}

// pushDownStages moves leading $match and $sort stages into the query, and leaves the rest in
// q.Pipeline.
func pushDownStages(q *mongosim.Request, pipeline []bson.D) {
	filters := bson.A{}
	for len(pipeline) > 0 && len(pipeline[0]) == 1 && pipeline[0][0].Key == "$match" {
		filters, pipeline = append(filters, pipeline[0][0].Value), pipeline[1:]
	}
	if len(filters) > 0 {
		q.Filter = bson.D{{Key: "$and", Value: filters}}
	}
	if len(pipeline) > 0 && len(pipeline[0]) == 1 && pipeline[0][0].Key == "$sort" {
		if sort, ok := pipeline[0][0].Value.(bson.D); ok {
			q.Sort, pipeline = sort, pipeline[1:]
		}
	}
	q.Pipeline = pipeline
}

// parseExplainTarget extracts the query from the command being explained.
func parseExplainTarget(inner *arguments) (*mongosim.Request, error) {
	q := &mongosim.Request{Command: store.Command{Kind: store.Find, Sort: inner.embedded("sort"), Limit: inner.number64("limit")}}
	statement := *inner
	switch inner.document[0].Key {
	case "find":
		q.Filter = inner.embedded("filter")
	case "count", "distinct":
		q.Filter = inner.embedded("query")
	case "findAndModify", "findandmodify":
		q.Kind, q.Filter = store.FindAndModify, inner.embedded("query")
	case "update", "delete":
		statements := inner.documents(inner.document[0].Key + "s")
		if len(statements) != 1 {
			return nil, refuse(codeInvalidOptions, "explained write batches must be of size 1")
		}
		statement = arguments{document: statements[0]}
		q.Kind, q.Filter, q.Multi = store.Update, statement.embedded("q"), statement.flag("multi")
		if inner.document[0].Key == "delete" {
			q.Multi = statement.number64("limit") == 0
		}
	case "aggregate":
		pushDownStages(q, inner.documents("pipeline"))
	case "bulkWrite", "mapReduce":
		return nil, notImplemented("explain of %q", inner.document[0].Key)
	default:
		if name := inner.document[0].Key; !isCommand(name) {
			return nil, refuse(codeCommandNotFound, "Explain failed due to unknown command: %s", name)
		}
		// source: src/mongo/db/commands.h
		return nil, refuse(codeIllegalOperation, "Cannot explain cmd: %s", inner.document[0].Key)
	}
	q.Hint, q.HintKeys = statement.index("hint")
	return q, statement.err
}

func winningPlan(plan mongosim.Plan) bson.D {
	stage := bson.D{{Key: "stage", Value: "COLLSCAN"}, {Key: "direction", Value: "forward"}}
	if plan.Index != "" {
		stage = bson.D{{Key: "stage", Value: "FETCH"}, {Key: "inputStage", Value: bson.D{
			{Key: "stage", Value: "IXSCAN"}, {Key: "indexName", Value: plan.Index},
		}}}
	}
	if plan.SortInMemory {
		stage = bson.D{{Key: "stage", Value: "SORT"}, {Key: "inputStage", Value: stage}}
	}
	return stage
}
