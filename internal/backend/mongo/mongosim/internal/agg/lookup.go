package agg

import (
	"cmp"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// The $lookup and $unwind stages. Sources: manual, "$lookup" and "$unwind".

// join is a compiled $lookup.
type join struct {
	from, local, foreign, as string
	let                      bson.D
	pipeline                 []bson.D
	equality                 bool
}

func parseLookup(_ string, value any) (Step, error) {
	d, ok := value.(bson.D)
	if !ok {
		return nil, mongoerr.New(mongoerr.FailedToParse, "the $lookup specification must be an Object, found %s",
			bsonval.TypeName(value))
	}
	var j join
	for _, field := range d {
		var err error
		switch field.Key {
		case "from":
			j.from, err = lookupString(field)
		case "as":
			j.as, err = lookupString(field)
		case "localField":
			j.local, err = lookupString(field)
		case "foreignField":
			j.foreign, err = lookupString(field)
		case "let":
			if j.let, ok = field.Value.(bson.D); !ok {
				err = mongoerr.New(mongoerr.FailedToParse, "$lookup argument 'let: %s' must be an object",
					bsonval.Format(field.Value))
			}
		case "pipeline":
			j.pipeline, err = DocumentsOf(field.Value, "'pipeline' option must be specified as an array")
		default:
			err = mongoerr.New(mongoerr.FailedToParse, "unknown argument to $lookup: %s", field.Key)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := RejectStages(j.pipeline, 51047, "%s is not allowed within a $lookup's sub-pipeline",
		"$out", "$merge", "$changeStream"); err != nil {
		return nil, err
	}
	j.equality = j.local != "" && j.foreign != ""
	switch {
	case j.as == "":
		return nil, mongoerr.New(mongoerr.FailedToParse, "must specify 'as' field for a $lookup")
	case j.from == "":
		return nil, mongoerr.Unmodelled("$lookup without from")
	case bsonval.CheckFieldPath(j.as, bsonval.SplitPath(j.as)) != nil:
		return nil, bsonval.CheckFieldPath(j.as, bsonval.SplitPath(j.as))
	case (j.local == "") != (j.foreign == ""):
		return nil, mongoerr.New(mongoerr.FailedToParse,
			"$lookup requires both or neither of 'localField' and 'foreignField' to be specified")
	case !j.equality && j.pipeline == nil:
		return nil, mongoerr.New(mongoerr.FailedToParse,
			"$lookup requires either 'pipeline' or both 'localField' and 'foreignField' to be specified")
	}
	// Validate the sub-pipeline now, so that it fails even if there are no documents.
	if _, err := ParseSteps(j.pipeline, false); err != nil {
		return nil, err
	}
	return j.Run, nil
}

func lookupString(field bson.E) (string, error) {
	text, ok := field.Value.(string)
	if !ok {
		return "", mongoerr.New(mongoerr.FailedToParse, "$lookup argument '%s: %s' must be a string, is type %s",
			field.Key, bsonval.Format(field.Value), bsonval.TypeName(field.Value))
	}
	return text, nil
}

func (j *join) Run(r *Aggregation, in []bson.D) ([]bson.D, error) {
	out, budget := make([]bson.D, len(in)), bsonval.Budget(bsonval.MaxStageSize)
	for i, d := range in {
		found, err := j.foreignDocuments(r, d)
		if err != nil {
			return nil, err
		}
		additions := []Addition{{}}[:0]
		value := literal(arrayOfDocuments(found))
		if additions, err = parseAddition(additions, j.as, bsonval.SplitPath(j.as), value); err != nil {
			return nil, err
		}
		s := r.Env.NewScope(d)
		if out[i], err = addFields(d, additions, &s); err == nil {
			err = budget.Spend(out[i])
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// foreignDocuments returns the documents that join with d.
func (j *join) foreignDocuments(r *Aggregation, d bson.D) ([]bson.D, error) {
	env := *r.Env
	env.Stack = nil
	if len(j.let) > 0 {
		s := r.Env.NewScope(d)
		s.Env = &env
		bound, err := expr.Bind(j.let, &s, &env)
		if err != nil {
			return nil, err
		}
		env.Variables = bound
	}
	pipeline := j.pipeline
	if j.equality {
		pipeline = append([]bson.D{{{Key: "$match", Value: bson.D{j.condition(d)}}}}, pipeline...)
	}
	return r.Database.Read(j.from, pipeline, &env)
}

// condition matches foreign documents that equal any local value. No local value counts as null.
func (j *join) condition(d bson.D) bson.E {
	var local bson.A
	bsonval.VisitPath(d, bsonval.SplitPath(j.local), func(v any) { local = append(local, v) })
	if len(local) == 0 {
		local = bson.A{nil}
	}
	if !slices.ContainsFunc(local, func(v any) bool { return bsonval.ClassOf(v) == bsonval.ClassRegex }) {
		return bson.E{Key: j.foreign, Value: bson.D{{Key: "$in", Value: local}}}
	}
	for i, v := range local { // $in would treat a regex as a pattern
		local[i] = bson.D{{Key: j.foreign, Value: bson.D{{Key: "$eq", Value: v}}}}
	}
	return bson.E{Key: "$or", Value: local}
}

func parseUnwind(_ string, value any) (Step, error) {
	var path, index string
	keepEmpty := false
	switch v := value.(type) {
	case string:
		path = v
	case bson.D:
		for _, field := range v {
			var ok bool
			switch field.Key {
			case "path":
				if path, ok = field.Value.(string); !ok {
					return nil, mongoerr.New(28808, "expected a string as the path for $unwind stage, got %s",
						bsonval.TypeName(field.Value))
				}
			case "preserveNullAndEmptyArrays":
				if keepEmpty, ok = field.Value.(bool); !ok {
					return nil, mongoerr.New(28809,
						"expected a boolean for the preserveNullAndEmptyArrays option to $unwind stage, got %s",
						bsonval.TypeName(field.Value))
				}
			case "includeArrayIndex":
				if index, ok = field.Value.(string); !ok || index == "" {
					return nil, mongoerr.New(28810,
						"expected a non-empty string for the includeArrayIndex option to $unwind stage, got %s",
						bsonval.TypeName(field.Value))
				}
			default:
				return nil, mongoerr.New(28811, "unrecognized option to $unwind stage: %s", field.Key)
			}
		}
	default:
		return nil, mongoerr.New(15981,
			"expected either a string or an object as specification for $unwind stage, got %s", bsonval.TypeName(value))
	}
	if path == "" {
		return nil, mongoerr.New(28812, "no path specified to $unwind stage")
	}
	if !strings.HasPrefix(path, "$") {
		return nil, mongoerr.New(28818, "path option to $unwind stage should be prefixed with a '$': %s", path)
	}
	if err := cmp.Or(bsonval.CheckPathLength(path), bsonval.CheckPathLength(index)); err != nil {
		return nil, err
	}
	u := unwind{parts: bsonval.SplitPath(path[1:]), index: index, keepEmpty: keepEmpty}
	return u.Run, nil
}

type unwind struct {
	parts     []string
	index     string
	keepEmpty bool
}

func (u *unwind) Run(_ *Aggregation, in []bson.D) ([]bson.D, error) {
	out, budget := []bson.D{}, bsonval.Budget(bsonval.MaxStageSize)
	for _, d := range in {
		var v any = d
		for _, part := range u.parts {
			inner, _ := v.(bson.D)
			v = bsonval.Get(inner, part)
		}
		a, isArray := v.(bson.A)
		// Each output document copies the fields but shares their contents.
		if err := budget.Reserve(len(a) * (len(d) + 4*len(u.parts)) * 2 * bsonval.ElementCost); err != nil {
			return nil, err
		}
		switch {
		case isArray && len(a) > 0:
			for i, e := range a {
				out = append(out, u.withIndex(bsonval.ReplaceAt(d, u.parts, e), int64(i)))
			}
		case isArray && u.keepEmpty:
			out = append(out, u.withIndex(bsonval.ReplaceAt(d, u.parts, bsonval.Missing{}), nil))
		case isArray:
		case !bsonval.IsNullish(v) || u.keepEmpty:
			out = append(out, u.withIndex(d, nil))
		}
	}
	return out, nil
}

func (u *unwind) withIndex(d bson.D, index any) bson.D {
	if u.index == "" {
		return d
	}
	return bsonval.ReplaceAt(d, bsonval.SplitPath(u.index), index)
}
