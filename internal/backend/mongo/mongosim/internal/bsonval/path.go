package bsonval

import (
	"strconv"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// SplitPath returns the components of a dotted path.
func SplitPath(path string) []string {
	if strings.IndexByte(path, '.') < 0 {
		return []string{path}
	}
	return strings.Split(path, ".")
}

// ArrayIndex parses a path component as an array index: decimal, without leading zeros.
func ArrayIndex(component string) (int, bool) {
	if component == "" || len(component) > 9 || len(component) > 1 && component[0] == '0' {
		return 0, false
	}
	for i := range len(component) {
		if component[i] < '0' || component[i] > '9' {
			return 0, false
		}
	}
	n, err := strconv.Atoi(component)
	return n, err == nil
}

// VisitPath visits the values at a path, as $lookup and distinct see them. An array is expanded to
// its elements, unless the next component is an index.
func VisitPath(v any, path []string, visit func(any)) {
	switch a, isArray := v.(bson.A); {
	case IsMissing(v):
	case len(path) == 0 && isArray:
		for _, e := range a {
			visit(e)
		}
	case len(path) == 0:
		visit(v)
	default:
		if _, numeric := ArrayIndex(path[0]); numeric || !isArray {
			VisitPath(Child(v, path[0]), path[1:], visit)
			return
		}
		for _, e := range a {
			VisitPath(Child(e, path[0]), path[1:], visit)
		}
	}
}

// CheckFieldPath rejects a path that is invalid in stages and expressions
// (src/mongo/db/pipeline/field_path.cpp).
func CheckFieldPath(path string, components []string) error {
	switch {
	case path == "":
		return mongoerr.New(40352, "FieldPath cannot be constructed with empty string")
	case strings.HasSuffix(path, "."):
		return mongoerr.New(40353, "FieldPath must not end with a '.'.")
	}
	if err := CheckPathLength(path); err != nil {
		return err
	}
	for _, component := range components {
		if err := CheckFieldName(component); err != nil {
			return err
		}
	}
	return nil
}

// CheckFieldName rejects a name that is invalid as a component of a field path.
func CheckFieldName(name string) error {
	switch {
	case name == "":
		return mongoerr.New(15998, "FieldPath field names may not be empty strings.")
	case strings.HasPrefix(name, "$"):
		return mongoerr.New(16410, "FieldPath field names may not start with '$'. Consider using $getField or $setField.")
	case strings.Contains(name, "."):
		return mongoerr.New(16412, "FieldPath field names may not contain '.'. Consider using $getField or $setField.")
	}
	return nil
}

// ResolvePath returns the value at a path. At an array, it collects the values from each of its
// documents. Source: manual, "Field Paths" and "Aggregation Expressions".
func ResolvePath(v any, path []string) any {
	for i, component := range path {
		switch x := v.(type) {
		case bson.D:
			v = Get(x, component)
		case bson.A:
			collected := bson.A{}
			for _, e := range x {
				if d, ok := e.(bson.D); ok {
					if found := ResolvePath(d, path[i:]); !IsMissing(found) {
						collected = append(collected, found)
					}
				}
			}
			return collected
		default:
			return Missing{}
		}
	}
	return v
}

// LastComponent returns the last component of a dotted path.
func LastComponent(path string) string { return path[strings.LastIndexByte(path, '.')+1:] }

// ReplaceAt returns a copy of d with value at the path. Missing removes the field.
func ReplaceAt(d bson.D, parts []string, value any) bson.D {
	out := append(make(bson.D, 0, len(d)+1), d...)
	i := FieldIndex(out, parts[0])
	if len(parts) > 1 {
		var inner bson.D
		if i >= 0 {
			inner, _ = out[i].Value.(bson.D)
		}
		value = ReplaceAt(inner, parts[1:], value)
	}
	switch {
	case IsMissing(value) && i >= 0:
		return append(out[:i], out[i+1:]...)
	case IsMissing(value):
		return out
	case i >= 0:
		out[i].Value = value
		return out
	}
	return append(out, bson.E{Key: parts[0], Value: value})
}

// Child returns a field of a document or an element of an array, or Missing.
func Child(v any, part string) any {
	switch v := v.(type) {
	case bson.D:
		return Get(v, part)
	case bson.A:
		if i, numeric := ArrayIndex(part); numeric && i < len(v) {
			return v[i]
		}
	}
	return Missing{}
}
