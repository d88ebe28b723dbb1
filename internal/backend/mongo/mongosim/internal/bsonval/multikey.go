package bsonval

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// AppendSingleKey appends a document's index key. single is false if a path meets an array, in
// which case the document is multikey.
func AppendSingleKey(b []byte, d bson.D, fields []KeyField) (key []byte, single bool) {
	for i := range fields {
		var v any = d
		for _, component := range fields[i].Components {
			inner, ok := v.(bson.D)
			if !ok {
				v = Missing{}
				break
			}
			if v = Get(inner, component); ClassOf(v) == ClassArray {
				return nil, false
			}
		}
		if IsMissing(v) {
			v = nil // missing is indexed as null
		}
		b = AppendKey(b, v, fields[i].Descending)
	}
	return b, true
}

// EncodeRow appends the index key for one value per field.
func EncodeRow(b []byte, row []any, fields []KeyField) []byte {
	for i, v := range row {
		b = AppendKey(b, v, fields[i].Descending)
	}
	return b
}

// IndexRows returns a document's index entries as rows of values: one row, or one per element of an
// array on the paths. Several fields may traverse the same array, but parallel arrays are an error.
// An empty array is indexed as undefined. Source: manual, "Multikey Indexes"; elements are visited
// in the order of the server's key generator (src/mongo/db/index/btree_key_generator.h).
func IndexRows(d bson.D, fields []KeyField) ([][]any, error) {
	g := &generator{fields: fields}
	values, rests := make([]any, len(fields)), make([][]string, len(fields))
	for i := range fields {
		values[i], rests[i] = d, fields[i].Components
	}
	err := g.expand(values, rests)
	return g.rows, err
}

type generator struct {
	fields []KeyField
	rows   [][]any
}

// arrayAt is an array that a field's path traverses.
type arrayAt struct {
	array bson.A
	path  string
}

// expand continues from values, each with its remaining path. It modifies neither slice.
func (g *generator) expand(values []any, rests [][]string) error {
	values, rests = slices.Clone(values), slices.Clone(rests)
	found := make([]*arrayAt, len(values))
	var shared *arrayAt
	for i := range values {
		values[i], rests[i], found[i] = g.advance(i, values[i], rests[i])
		if found[i] == nil {
			continue
		}
		if shared != nil && shared.path != found[i].path {
			return mongoerr.New(mongoerr.CannotIndexParallelArrays,
				"cannot index parallel arrays [%s] [%s]", LastComponent(found[i].path), LastComponent(shared.path))
		}
		shared = found[i]
	}
	if shared == nil {
		for i := range values {
			if IsMissing(values[i]) {
				values[i] = nil
			}
		}
		g.rows = append(g.rows, values)
		return nil
	}
	elements := shared.array
	if len(elements) == 0 {
		elements = bson.A{bson.Undefined{}}
	}
	for _, element := range elements {
		inner := slices.Clone(values)
		restsInner := slices.Clone(rests)
		for i := range inner {
			if found[i] != nil {
				inner[i], restsInner[i] = g.enter(shared.array, element, rests[i])
			}
		}
		if err := g.expand(inner, restsInner); err != nil {
			return err
		}
	}
	return nil
}

// element wraps an array element at the end of its path, so that it is not expanded again.
type element struct{ value any }

// advance follows the rest of a path down to its end or to an array.
func (g *generator) advance(i int, v any, rest []string) (any, []string, *arrayAt) {
	if e, ok := v.(element); ok {
		return e.value, nil, nil
	}
	for {
		switch x := v.(type) {
		case bson.A:
			done := len(g.fields[i].Components) - len(rest)
			return v, rest, &arrayAt{x, strings.Join(g.fields[i].Components[:done], ".")}
		case bson.D:
			if len(rest) == 0 {
				return v, rest, nil
			}
			v, rest = Get(x, rest[0]), rest[1:]
		default:
			if len(rest) > 0 {
				return Missing{}, nil, nil
			}
			return v, rest, nil
		}
	}
}

// enter steps from an array into one of its elements.
func (g *generator) enter(array bson.A, v any, rest []string) (any, []string) {
	if len(rest) == 0 {
		return element{v}, nil
	}
	if n, numeric := ArrayIndex(rest[0]); numeric {
		if d, ok := v.(bson.D); !ok || FieldIndex(d, rest[0]) < 0 {
			if n >= len(array) {
				return Missing{}, nil
			}
			return array[n], rest[1:]
		}
	}
	if d, ok := v.(bson.D); ok {
		return d, rest
	}
	return Missing{}, nil
}
