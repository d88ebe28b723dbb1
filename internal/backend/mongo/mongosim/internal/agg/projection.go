package agg

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Projection specifies which fields to keep, drop or compute. Source: manual, "$project" and
// "Project Fields to Return from Query".
type Projection struct {
	inclusion bool
	keepID    bool
	fields    []projected
	Computed  []Addition
}

// projected is a field to keep or drop, either entirely or only its inner fields.
type projected struct {
	name  string
	inner []projected
}

// ParseProjection compiles the projection of a query or of $project.
func ParseProjection(nested bson.D) (*Projection, error) {
	p := &Projection{keepID: true, fields: make([]projected, 0, len(nested))}
	d, err := flattenPaths(make(bson.D, 0, len(nested)), "", nested)
	if err != nil {
		return nil, err
	}
	decided := false
	for _, field := range d {
		arrayExpr, including, err := parseArrayProjection(field)
		if err != nil {
			return nil, err
		}
		if arrayExpr != nil {
			field.Key = strings.TrimSuffix(field.Key, ".$")
			p.Computed = append(p.Computed, Addition{name: field.Key, Value: arrayExpr})
			if !including {
				continue
			}
		}
		include, plain := inclusionFlag(field.Value)
		if plain && field.Key == "_id" {
			p.keepID = include
			if len(d) == 1 {
				p.inclusion = include
			}
			continue
		}
		if !plain {
			include = true
		}
		if decided && include != p.inclusion {
			if include {
				return nil, mongoerr.New(31253, "Cannot do inclusion on field %s in exclusion projection", field.Key)
			}
			return nil, mongoerr.New(31254, "Cannot do exclusion on field %s in inclusion projection", field.Key)
		}
		p.inclusion, decided = include, true
		if arrayExpr != nil && !plain {
			continue
		}
		if err := p.Add(field, plain); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// flattenPaths rewrites {a: {b: 1}} as the equivalent {"a.b": 1}. Source: manual, "$project",
// "Include Specific Fields from Embedded Documents".
func flattenPaths(out bson.D, prefix string, d bson.D) (bson.D, error) {
	for _, field := range d {
		field.Key = prefix + field.Key
		nested, ok := field.Value.(bson.D)
		if ok && len(nested) == 0 {
			return nil, mongoerr.New(51270,
				"An empty sub-projection is not a valid value. Found empty object at path %s", field.Key)
		}
		if !ok || strings.HasPrefix(nested[0].Key, "$") {
			out = append(out, field)
			continue
		}
		var err error
		if out, err = flattenPaths(out, field.Key+".", nested); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Add adds a field: a kept or dropped one if plain is true, otherwise a computed one.
func (p *Projection) Add(field bson.E, plain bool) error {
	parts := bsonval.SplitPath(field.Key)
	err := bsonval.CheckFieldPath(field.Key, parts)
	switch {
	case err != nil:
	case plain:
		p.fields, err = parseProjected(p.fields, field.Key, parts)
	default:
		p.Computed, err = parseAddition(p.Computed, field.Key, parts, field.Value)
	}
	return err
}

// inclusionFlag reads a boolean or number as include or exclude. plain is false for other values.
func inclusionFlag(v any) (include, plain bool) {
	switch v.(type) {
	case bool, int32, int64, float64, bson.Decimal128:
		return bsonval.Truthy(v), true
	}
	return false, false
}

func parseProjected(tree []projected, path string, parts []string) ([]projected, error) {
	i := slices.IndexFunc(tree, func(p projected) bool { return p.name == parts[0] })
	switch {
	case i >= 0 && len(parts) == 1:
		return nil, mongoerr.New(31250, "Path collision at %s", path)
	case i >= 0 && tree[i].inner == nil:
		return nil, mongoerr.New(31249, "Path collision at %s remaining portion %s", path, strings.Join(parts[1:], "."))
	}
	if i < 0 {
		i, tree = len(tree), append(tree, projected{name: parts[0]})
	}
	var err error
	if len(parts) > 1 {
		tree[i].inner, err = parseProjected(tree[i].inner, path, parts[1:])
	}
	return tree, err
}

// Apply returns the projection of d.
func (p *Projection) Apply(d bson.D, env *expr.Env) (bson.D, error) {
	out := make(bson.D, 0, len(d))
	for i := range d {
		if d[i].Key == "_id" && !slices.ContainsFunc(p.fields, func(f projected) bool { return f.name == "_id" }) {
			if p.keepID {
				out = append(out, d[i])
			}
			continue
		}
		if v := project(d[i], p.fields, p.inclusion); !bsonval.IsMissing(v) {
			out = append(out, bson.E{Key: d[i].Key, Value: v})
		}
	}
	if p.Computed == nil {
		return out, nil
	}
	s := env.NewScope(d)
	return addFields(out, p.Computed, &s)
}

// project returns the projected value of a field, or Missing if it is dropped.
func project(field bson.E, fields []projected, inclusion bool) any {
	i := slices.IndexFunc(fields, func(f projected) bool { return f.name == field.Key })
	if i < 0 {
		if inclusion {
			return bsonval.Missing{}
		}
		return field.Value
	}
	if fields[i].inner == nil {
		if inclusion {
			return field.Value
		}
		return bsonval.Missing{}
	}
	return projectInside(field.Value, fields[i].inner, inclusion)
}

func projectInside(v any, fields []projected, inclusion bool) any {
	switch v := v.(type) {
	case bson.D:
		out := make(bson.D, 0, len(v))
		for i := range v {
			if inner := project(v[i], fields, inclusion); !bsonval.IsMissing(inner) {
				out = append(out, bson.E{Key: v[i].Key, Value: inner})
			}
		}
		return out
	case bson.A:
		out := make(bson.A, 0, len(v))
		for _, e := range v {
			if inner := projectInside(e, fields, inclusion); !bsonval.IsMissing(inner) {
				out = append(out, inner)
			}
		}
		return out
	}
	if inclusion {
		return bsonval.Missing{}
	}
	return v
}
