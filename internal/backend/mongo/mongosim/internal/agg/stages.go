package agg

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Step is a compiled aggregation stage. It transforms the whole list of documents.
type Step func(r *Aggregation, in []bson.D) ([]bson.D, error)

// Aggregation is the state that the stages of a running pipeline share.
type Aggregation struct {
	Database Database
	Session  string // shown by $listLocalSessions
	Env      *expr.Env
}

// Database serves the stages that read or write collections. An empty database name means the
// command's database.
type Database interface {
	// Read runs a sub-pipeline on a collection or view.
	Read(collection string, pipeline []bson.D, env *expr.Env) ([]bson.D, error)
	// Replace implements $out.
	Replace(database, collection string, documents []bson.D) error
	// Merge implements $merge.
	Merge(m *MergeStage, documents []bson.D) error
	// Stats returns collStats for the command's collection.
	Stats(scale int64) (bson.D, error)
}

// Run passes the documents through the steps in order.
func (r *Aggregation) Run(steps []Step, documents []bson.D) (out []bson.D, err error) {

	for _, next := range steps {
		if documents, err = next(r, documents); err != nil {
			return nil, err
		}
	}
	return documents, nil
}

const maxStages = 1000 // as on a server

// ParseSteps compiles a pipeline. If needsSource is true, the first stage must produce the
// documents.
func ParseSteps(stages []bson.D, needsSource bool) ([]Step, error) {
	if len(stages) > maxStages {
		return nil, mongoerr.New(7749501, "Pipeline length must be no longer than %d stages", maxStages)
	}
	steps := make([]Step, len(stages))
	for i, d := range stages {
		if len(d) != 1 {
			return nil, mongoerr.New(40323, "A pipeline stage specification object must contain exactly one field.")
		}
		name := d[0].Key
		source := slices.Contains(sources, name)
		switch {
		case source && i > 0:
			return nil, mongoerr.New(40602, "%s is only valid as the first stage in a pipeline.", name)
		case needsSource && !source && i == 0:
			return nil, mongoerr.New(mongoerr.InvalidNamespace,
				"{aggregate: 1} is not valid for '%s'; a collection is required.", name)
		case (name == "$out" || name == "$merge") && i < len(stages)-1:
			return nil, mongoerr.New(40601, "%s can only be the final stage in the pipeline", name)
		}
		var err error
		if steps[i], err = parseStep(name, d[0].Value); err != nil {
			return nil, err
		}
		// Move $limit up: the server computes nothing for documents beyond it, so they cause no
		// errors.
		for j := i; name == "$limit" && j > 0 && slices.Contains(documentStages, stages[j-1][0].Key); j-- {
			steps[j-1], steps[j] = steps[j], steps[j-1]
		}
	}
	if needsSource && len(stages) == 0 {
		return nil, mongoerr.New(mongoerr.InvalidNamespace, "{aggregate: 1} is not valid for an empty pipeline.")
	}
	return steps, nil
}

// sources are the stages that produce documents without input.
var sources = []string{"$documents", "$currentOp", "$listLocalSessions", "$changeStream", "$indexStats", "$collStats"}

// StepTable maps a stage's name to its parser. Stages that map one document to one are not in it.
var StepTable map[string]func(name string, value any) (Step, error)

func init() { // avoids an initialization cycle
	StepTable = map[string]func(string, any) (Step, error){
		"$match": parseMatch, "$sort": parseSortStep, "$limit": parseLimit, "$skip": parseSkip,
		"$count": parseCount, "$group": parseGroup, "$sortByCount": parseSortByCount, "$unwind": parseUnwind,
		"$lookup": parseLookup, "$unionWith": parseUnion, "$facet": parseFacet, "$out": parseOut, "$merge": parseMerge,
		"$documents": parseDocuments, "$currentOp": parseCurrentOp, "$listLocalSessions": parseSessions,
		"$sample": parseSample, "$bucket": parseBucket, "$collStats": parseCollStats,
	}
}

func parseStep(name string, value any) (Step, error) {
	if parse, known := StepTable[name]; known {
		return parse(name, value)
	}
	if slices.Contains(documentStages, name) {
		run, err := ParseStage(name, value)
		return perDocument(run), err
	}
	if slices.Contains(strings.Fields(OtherStages), name) {
		return nil, mongoerr.Unmodelled("the stage " + name)
	}
	return nil, mongoerr.New(40324, "Unrecognized pipeline stage name: '%s'", name)
}

// documentStages map one document to one document.
var documentStages = []string{"$set", "$addFields", "$unset", "$project", "$replaceWith", "$replaceRoot"}

func perDocument(run Stage) Step {
	return func(r *Aggregation, in []bson.D) ([]bson.D, error) {
		out, budget := make([]bson.D, len(in)), bsonval.Budget(bsonval.MaxStageSize)
		for i, d := range in {
			var err error
			if out[i], err = run(d, r.Env); err == nil {
				err = budget.Spend(out[i])
			}
			if err != nil {
				return nil, err
			}
		}
		return out, nil
	}
}

func parseMatch(_ string, value any) (Step, error) {
	filter, ok := value.(bson.D)
	if !ok {
		return nil, mongoerr.New(15959, "the match filter must be an expression in an object")
	}
	n, err := matcher.Parse(filter)
	return func(r *Aggregation, in []bson.D) ([]bson.D, error) {
		out := []bson.D{}
		matches, err := n.Matcher(r.Env.Collation)
		if err != nil {
			return nil, err
		}
		for _, d := range in {
			ok, err := matches(d, r.Env)
			if err != nil {
				return nil, err
			}
			if ok {
				out = append(out, d)
			}
		}
		return out, nil
	}, err
}

func parseSortStep(_ string, value any) (Step, error) {
	order, ok := value.(bson.D)
	if !ok {
		return nil, mongoerr.New(15973, "the $sort key specification must be an object")
	}
	if len(order) == 0 {
		return nil, mongoerr.New(15976, "$sort stage must have at least one sort key")
	}
	fields, _, err := bsonval.ParseSort(order)
	if err != nil {
		return nil, err
	}
	return func(r *Aggregation, in []bson.D) ([]bson.D, error) {
		type keyed struct {
			key   []byte
			index int
		}
		sorted := make([]keyed, len(in))
		for i, d := range in {
			if collation := r.Env.Collation; collation != nil {
				d = collation.Document(d)
			}
			key, err := bsonval.SortKey(nil, d, fields)
			if err != nil {
				return nil, err
			}
			sorted[i] = keyed{key, i}
		}
		slices.SortFunc(sorted, func(a, b keyed) int {
			return cmp.Or(bytes.Compare(a.key, b.key), a.index-b.index)
		})
		out := make([]bson.D, len(in))
		for i, k := range sorted {
			out[i] = in[k.index]
		}
		return out, nil
	}, nil
}

func parseLimit(_ string, value any) (Step, error) {
	n, ok := bsonval.WholeNumber(value)
	if !ok {
		return nil, mongoerr.New(2107201, "invalid argument to $limit stage: Expected a number in: $limit: %s",
			bsonval.Format(value))
	}
	if n <= 0 {
		return nil, mongoerr.New(15958, "the limit must be positive")
	}
	return func(_ *Aggregation, in []bson.D) ([]bson.D, error) { return in[:min(int64(len(in)), n)], nil }, nil
}

func parseSkip(_ string, value any) (Step, error) {
	n, ok := bsonval.WholeNumber(value)
	if !ok || n < 0 {
		return nil, mongoerr.New(5107200,
			"invalid argument to $skip stage: Expected a non-negative number in: $skip: %s", bsonval.Format(value))
	}
	return func(_ *Aggregation, in []bson.D) ([]bson.D, error) { return in[min(int64(len(in)), n):], nil }, nil
}

func parseCount(_ string, value any) (Step, error) {
	name, ok := value.(string)
	switch {
	case !ok || name == "":
		return nil, mongoerr.New(40156, "the count field must be a non-empty string")
	case strings.HasPrefix(name, "$"):
		return nil, mongoerr.New(40158, "the count field cannot be a $-prefixed path")
	case strings.Contains(name, "."):
		return nil, mongoerr.New(40160, "the count field cannot contain '.'")
	}
	return func(_ *Aggregation, in []bson.D) ([]bson.D, error) {
		if len(in) == 0 {
			return []bson.D{}, nil
		}
		return []bson.D{{{Key: name, Value: bsonval.Narrow(int64(len(in)))}}}, nil
	}, nil
}

func parseFacet(_ string, value any) (Step, error) {
	d, ok := value.(bson.D)
	if !ok || len(d) == 0 {
		return nil, mongoerr.New(40169, "the $facet specification must be a non-empty object")
	}
	facets := make([][]Step, len(d))
	for i, field := range d {
		if err := bsonval.CheckFieldName(field.Key); err != nil {
			return nil, err
		}
		pipeline, err := DocumentsOf(field.Value, "arguments to $facet must be arrays")
		if err != nil {
			return nil, err
		}
		if err := RejectStages(pipeline, 40600, "%s is not allowed to be used within a $facet stage", notInFacets...); err != nil {
			return nil, err
		}
		if facets[i], err = ParseSteps(pipeline, false); err != nil {
			return nil, err
		}
	}
	return func(r *Aggregation, in []bson.D) ([]bson.D, error) {
		out, budget := make(bson.D, len(d)), bsonval.Budget(bsonval.MaxValueSize)
		for i := range d {
			found, err := r.Run(facets[i], in)
			if err != nil {
				return nil, err
			}
			out[i] = bson.E{Key: d[i].Key, Value: arrayOfDocuments(found)}
			if err := budget.Spend(out[i].Value); err != nil {
				return nil, err
			}
		}
		return []bson.D{out}, nil
	}, nil
}

// notInFacets are the stages that $facet rejects. Source: manual, "$facet", "Behavior".
var notInFacets = append([]string{
	"$facet", "$out", "$merge", "$geoNear", "$planCacheStats", "$search", "$searchMeta", "$vectorSearch",
}, sources...)

// RejectStages returns an error if a sub-pipeline contains one of the stages. text is the message,
// with a %s for the stage.
func RejectStages(pipeline []bson.D, code int32, text string, stages ...string) error {
	for _, d := range pipeline {
		if len(d) == 1 && slices.Contains(stages, d[0].Key) {
			return mongoerr.New(code, text, d[0].Key)
		}
	}
	return nil
}

func arrayOfDocuments(documents []bson.D) bson.A {
	a := make(bson.A, len(documents))
	for i, d := range documents {
		a[i] = d
	}
	return a
}

// DocumentsOf converts an array of documents. message is the error text if value is not an array.
func DocumentsOf(value any, message string) ([]bson.D, error) {
	a, ok := value.(bson.A)
	if !ok {
		return nil, mongoerr.New(40170, "%s, found: %s", message, bsonval.TypeName(value))
	}
	documents := make([]bson.D, len(a))
	for i, e := range a {
		if documents[i], ok = e.(bson.D); !ok {
			return nil, mongoerr.New(mongoerr.TypeMismatch, "Each element of the 'pipeline' array must be an object")
		}
	}
	return documents, nil
}

func parseDocuments(_ string, value any) (Step, error) {
	e, err := expr.Parse(value)
	if err != nil {
		return nil, err
	}
	return func(r *Aggregation, _ []bson.D) ([]bson.D, error) {
		v, err := e.Evaluate(bson.D{}, r.Env)
		if err != nil {
			return nil, err
		}
		return DocumentsOf(v, "$documents must be an array of objects")
	}, nil
}

// parseCurrentOp compiles $currentOp. Its result is empty: the model runs one command at a time.
func parseCurrentOp(string, any) (Step, error) {
	return func(*Aggregation, []bson.D) ([]bson.D, error) { return []bson.D{}, nil }, nil
}

// parseSessions compiles $listLocalSessions. The model lists only the caller's session.
func parseSessions(string, any) (Step, error) {
	return func(r *Aggregation, _ []bson.D) ([]bson.D, error) {
		if r.Session == "" {
			return []bson.D{}, nil
		}
		return []bson.D{{
			{Key: "_id", Value: bson.D{{Key: "id", Value: bson.Binary{Subtype: bson.TypeBinaryUUID, Data: []byte(r.Session)}}}},
			{Key: "lastUse", Value: r.Env.Time()},
		}}, nil
	}, nil
}

func (r *Aggregation) group(in []bson.D, id *expr.Expression, fields []groupField) ([]bson.D, error) {
	type group struct {
		id           any
		accumulators []expr.Accumulator
	}
	var groups []*group
	byKey := map[string]*group{}
	budget := bsonval.Budget(bsonval.MaxStageSize)
	for _, d := range in {
		v, err := id.Evaluate(d, r.Env)
		if err != nil {
			return nil, err
		}
		if bsonval.IsMissing(v) {
			v = nil
		}
		folded := v
		if collation := r.Env.Collation; collation != nil {
			folded = collation.Fold(v)
		}
		key := bsonval.KeyOf(folded)
		g := byKey[key]
		if g == nil {
			if err := budget.Spend(v); err != nil {
				return nil, err
			}
			g = &group{id: v}
			for _, f := range fields {
				g.accumulators = append(g.accumulators, f.newAccumulator())
			}
			byKey[key], groups = g, append(groups, g)
		}
		for i, f := range fields {
			v, err := f.value.Evaluate(d, r.Env)
			if err == nil {
				err = budget.Spend(v)
			}
			if err == nil {
				err = g.accumulators[i].Add(v)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	out := make([]bson.D, len(groups))
	for i, g := range groups {
		out[i] = bson.D{{Key: "_id", Value: g.id}}
		for j, f := range fields {
			out[i] = append(out[i], bson.E{Key: f.name, Value: g.accumulators[j].Result()})
		}
	}
	return out, nil
}

// parseCollStats compiles $collStats. The model has sizes and counts, but no latency statistics.
func parseCollStats(_ string, value any) (Step, error) {
	d, ok := value.(bson.D)
	if !ok {
		return nil, mongoerr.New(40166, "$collStats must take a nested object but found: $collStats: %s", bsonval.Format(value))
	}
	for _, field := range d {
		switch inner, is := field.Value.(bson.D); {
		case field.Key == "latencyStats", field.Key == "queryExecStats":
			return nil, mongoerr.Unmodelled("$collStats with " + field.Key)
		case field.Key != "count" && field.Key != "storageStats":
			return nil, mongoerr.New(40415, "BSON field '$collStats.%s' is an unknown field.", field.Key)
		case !is:
			return nil, mongoerr.New(mongoerr.TypeMismatch,
				"BSON field '$collStats.%s' is the wrong type '%s', expected type 'object'",
				field.Key, bsonval.TypeName(field.Value))
		case field.Key == "storageStats":
			if n, ok := bsonval.WholeNumber(bsonval.Get(inner, "scale")); bsonval.FieldIndex(inner, "scale") >= 0 && (!ok || n < 1) {
				return nil, mongoerr.New(51024, "BSON field 'scale' value must be >= 1, actual value '%s'",
					bsonval.Format(bsonval.Get(inner, "scale")))
			}
		}
	}
	return func(r *Aggregation, _ []bson.D) ([]bson.D, error) {
		storage, wantStorage := bsonval.Get(d, "storageStats").(bson.D)
		scale, _ := bsonval.WholeNumber(bsonval.Get(storage, "scale"))
		stats, err := r.Database.Stats(max(scale, 1))
		if err != nil {
			return nil, err
		}
		out := bson.D{stats[0], {Key: "localTime", Value: r.Env.Time()}} // ns comes first
		if wantStorage {
			out = append(out, bson.E{Key: "storageStats", Value: stats[1:]})
		}
		if bsonval.FieldIndex(d, "count") >= 0 {
			out = append(out, bson.E{Key: "count", Value: bsonval.Get(stats, "count")})
		}
		return []bson.D{out}, nil
	}, nil
}
