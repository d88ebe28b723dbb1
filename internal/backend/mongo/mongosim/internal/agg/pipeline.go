package agg

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Stage transforms one document.
type Stage func(d bson.D, env *expr.Env) (bson.D, error)

// ParseStage compiles a stage that is allowed in an update pipeline.
func ParseStage(name string, value any) (Stage, error) {
	switch name {
	case "$set", "$addFields":
		additions, err := ParseAddFields(name, value)
		return func(d bson.D, env *expr.Env) (bson.D, error) { return SetFields(d, additions, env) }, err
	case "$unset":
		return parseUnsetStage(value)
	case "$project":
		d, ok := value.(bson.D)
		if !ok {
			return nil, mongoerr.New(15969, "$project specification must be an object")
		}
		if len(d) == 0 {
			return nil, mongoerr.New(51272,
				"Invalid $project :: caused by :: projection specification must have at least one field")
		}
		p, err := ParseProjection(d)
		return p.Apply, err
	case "$replaceWith":
		return parseReplaceRoot(value)
	case "$replaceRoot":
		d, _ := value.(bson.D)
		root := bsonval.Get(d, "newRoot")
		if bsonval.IsMissing(root) {
			return nil, mongoerr.New(40231, "no newRoot specified for the $replaceRoot stage")
		}
		return parseReplaceRoot(root)
	}
	if slices.Contains(strings.Fields(OtherStages), name) {
		return nil, mongoerr.New(mongoerr.InvalidOptions, "%s is not allowed to be used within an update", name)
	}
	return nil, mongoerr.New(40324, "Unrecognized pipeline stage name: '%s'", name)
}

// OtherStages lists the stages that MongoDB has but does not allow in updates.
const OtherStages = "$match $sort $limit $skip $group $unwind $lookup $facet $count $out $merge $bucket $bucketAuto $sample " +
	"$redact $geoNear $graphLookup $unionWith $setWindowFields $densify $fill $documents $changeStream $collStats $indexStats " +
	"$sortByCount $currentOp $listSessions $planCacheStats $search $vectorSearch"

// Addition is one field of $set: an expression, or nested fields to set.
type Addition struct {
	name  string
	Value *expr.Expression
	inner []Addition
}

// ParseAddFields compiles the operand of $set or $addFields.
func ParseAddFields(name string, value any) ([]Addition, error) {
	d, ok := value.(bson.D)
	if !ok {
		return nil, mongoerr.New(40272, "%s specification stage must be an object, got %s", name, bsonval.TypeName(value))
	}
	if len(d) == 0 {
		return nil, mongoerr.New(51272, "Invalid %s :: caused by :: specification must have at least one field", name)
	}
	return parseAdditions(nil, d)
}

// SetFields returns a copy of d with the additions applied.
func SetFields(d bson.D, additions []Addition, env *expr.Env) (bson.D, error) {
	s := env.NewScope(d)
	return addFields(d, additions, &s)
}

// parseAdditions turns dotted paths and nested documents into a tree. All expressions see the input
// document.
func parseAdditions(tree []Addition, d bson.D) ([]Addition, error) {
	for _, field := range d {
		parts := bsonval.SplitPath(field.Key)
		err := bsonval.CheckFieldPath(field.Key, parts)
		if err != nil {
			return nil, err
		}
		if tree, err = parseAddition(tree, field.Key, parts, field.Value); err != nil {
			return nil, err
		}
	}
	return tree, nil
}

// parseAddition adds one validated path to the tree.
func parseAddition(tree []Addition, path string, parts []string, value any) ([]Addition, error) {
	i := slices.IndexFunc(tree, func(a Addition) bool { return a.name == parts[0] })
	nested, isDocument := value.(bson.D)
	isDocument = isDocument && len(nested) > 0 && !strings.HasPrefix(nested[0].Key, "$")
	if len(parts) == 1 && !isDocument {
		if i >= 0 {
			return nil, mongoerr.New(31250, "Path collision at %s", path)
		}
		e, err := expr.Parse(value)
		return append(tree, Addition{name: parts[0], Value: e}), err
	}
	if i < 0 {
		i, tree = len(tree), append(tree, Addition{name: parts[0]})
	} else if tree[i].Value != nil {
		return nil, mongoerr.New(31249, "Path collision at %s remaining portion %s", path, strings.Join(parts[1:], "."))
	}
	var err error
	if len(parts) > 1 {
		tree[i].inner, err = parseAddition(tree[i].inner, path, parts[1:], value)
	} else {
		tree[i].inner, err = parseAdditions(tree[i].inner, nested)
	}
	return tree, err
}

func addFields(d bson.D, additions []Addition, s *expr.Scope) (bson.D, error) {
	out := append(make(bson.D, 0, len(d)+len(additions)), d...)
	budget := bsonval.Budget(bsonval.MaxValueSize)
	for i := range additions {
		a := &additions[i]
		index := bsonval.FieldIndex(out, a.name)
		var v any
		var err error
		if a.Value != nil {
			v, err = a.Value.EvaluateIn(s)
		} else {
			v, err = addInside(bsonval.Get(out, a.name), a.inner, s)
		}
		if err == nil {
			err = budget.Spend(v)
		}
		switch {
		case err != nil:
			return nil, err
		case bsonval.IsMissing(v) && index >= 0:
			out = slices.Delete(out, index, index+1)
		case bsonval.IsMissing(v):
		case index >= 0:
			out[index].Value = v
		default:
			out = append(out, bson.E{Key: a.name, Value: v})
		}
	}
	return out, nil
}

// addInside sets fields in a document or in each element of an array. Any other value is replaced
// by a new document.
func addInside(v any, additions []Addition, s *expr.Scope) (any, error) {
	switch v := v.(type) {
	case bson.D:
		return addFields(v, additions, s)
	case bson.A:
		out, budget := make(bson.A, len(v)), bsonval.Budget(bsonval.MaxValueSize)
		for i := range v {
			var err error
			if out[i], err = addInside(v[i], additions, s); err == nil {
				err = budget.Spend(out[i])
			}
			if err != nil {
				return nil, err
			}
		}
		return out, nil
	}
	return addFields(nil, additions, s)
}

func parseUnsetStage(value any) (Stage, error) {
	paths, ok := value.(bson.A)
	if !ok {
		paths = bson.A{value}
	}
	if len(paths) == 0 {
		return nil, mongoerr.New(31119, "$unset specification must be a string or an array with at least one field")
	}
	specification := make(bson.D, len(paths))
	for i, path := range paths {
		name, ok := path.(string)
		if !ok {
			return nil, mongoerr.New(31120,
				"$unset specification must be a string or an array containing only string values")
		}
		specification[i] = bson.E{Key: name, Value: int32(0)}
	}
	p, err := ParseProjection(specification)
	return p.Apply, err
}

func parseReplaceRoot(value any) (Stage, error) {
	e, err := expr.Parse(value)
	if err != nil {
		return nil, err
	}
	return func(d bson.D, env *expr.Env) (bson.D, error) {
		v, err := e.Evaluate(d, env)
		if err != nil {
			return nil, err
		}
		root, ok := v.(bson.D)
		if !ok {
			return nil, mongoerr.New(40228,
				"'replacement document' must evaluate to an object, but resulting value was: %s. Type of resulting value: '%s'",
				bsonval.Format(v), bsonval.TypeName(v))
		}
		return root, nil
	}, nil
}

// RebindAdditions binds the constants of fields to a compiled tree, and reports whether both have
// the same shape.
func RebindAdditions(tree []Addition, fields bson.D) bool {
	if len(tree) != len(fields) {
		return false
	}
	for i, field := range fields {
		same := tree[i].name == field.Key
		if tree[i].Value != nil {
			same = same && tree[i].Value.Rebind(field.Value)
		} else {
			nested, is := field.Value.(bson.D)
			same = same && is && RebindAdditions(tree[i].inner, nested)
		}
		if !same {
			return false
		}
	}
	return true
}
