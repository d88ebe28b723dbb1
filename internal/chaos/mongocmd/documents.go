package mongocmd

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// First returns the first document of a list in a field, or nil.
func First(body bson.D, key string) bson.D {
	list, _ := document.Get(body, key).(bson.A)
	if len(list) == 0 {
		return nil
	}
	d, _ := list[0].(bson.D)
	return d
}

// With returns a copy of a document in which a field has a value. The path leads through embedded
// documents.
func With(d bson.D, value any, path ...string) bson.D { return withPath(d, path, value, false) }

// Without returns a copy of a document that lacks a field.
func Without(d bson.D, path ...string) bson.D { return withPath(d, path, nil, true) }

func withPath(d bson.D, path []string, value any, remove bool) bson.D {
	at := slices.IndexFunc(d, func(e bson.E) bool { return e.Key == path[0] })
	if len(path) > 1 {
		inner, _ := document.Get(d, path[0]).(bson.D)
		value, remove = withPath(inner, path[1:], value, remove), false
	}
	d = slices.Clone(d)
	switch {
	case remove && at >= 0:
		return slices.Delete(d, at, at+1)
	case remove:
		return d
	case at < 0:
		return append(d, bson.E{Key: path[0], Value: value})
	}
	d[at].Value = value
	return d
}
