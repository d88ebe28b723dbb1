package engine_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// commandShapes is the set of commands sent, without the values that differ between runs. A missing
// condition may matter only in a race that no run hits, and a missing limit or sort only after
// years.
type commandShapes map[string]bool

func (s commandShapes) record(_ string, inner store.Store) store.Store {
	return shapeRecorder{inner, s}
}

func (s commandShapes) String() string { return strings.Join(slices.Sorted(maps.Keys(s)), "") }

// shapeRecorder is a Store that records the shape of each command.
type shapeRecorder struct {
	store.Store
	commandShapes commandShapes
}

func (l shapeRecorder) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	l.commandShapes.add(c)
	return l.Store.Run(ctx, c)
}

func (s commandShapes) add(c store.Command) {
	part := func(name string, value any) { s[fmt.Sprintf("%s %s %s\n", c.Point, name, shape("", value))] = true }
	if c.Kind == store.Find || c.Kind == store.FindAndModify {
		part("reads", bson.D{{Key: "fields", Value: c.Projection}, {Key: "sort", Value: c.Sort}, {Key: "limited", Value: c.Limit > 0}})
	}
	if len(c.Documents) > 0 {
		part("inserts", c.Documents)
	}
	statements := c.Statements
	if len(statements) == 0 {
		statements = []store.Statement{{Filter: c.Filter, Update: c.Update, Pipeline: c.Pipeline, Upsert: c.Upsert, Multi: c.Multi}}
	}
	for _, one := range statements {
		part("where", one.Filter)
		if len(one.Update) > 0 {
			part("updates", one.Update)
		}
		if len(one.Pipeline) > 0 {
			part("pipeline", one.Pipeline)
		}
		part("is", bson.D{{Key: "upsert", Value: one.Upsert}, {Key: "multi", Value: one.Multi}, {Key: "unordered", Value: c.Unordered}})
	}
}

// shape keeps constants, and replaces variable values with their type.
func shape(key string, value any) string {
	var parts []string
	switch v := value.(type) {
	case bson.D:
		for _, field := range v {
			name := field.Key
			if strings.HasPrefix(name, "$") { // an operator applies to the enclosing field
				name = key
			}
			parts = append(parts, field.Key+": "+shape(name, field.Value))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case []bson.D:
		return shape(key, toArray(v))
	case bson.A:
		for _, element := range v {
			if one := shape(key, element); !slices.Contains(parts, one) {
				parts = append(parts, one)
			}
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case string:
		if names := []string{"topic", "consumerGroup", "name", "message"}; !strings.HasPrefix(v, "$") &&
			(slices.Contains(names, key) || strings.ContainsAny(v, "0123456789")) {
			return "string"
		}
		return fmt.Sprintf("%q", v)
	case nil:
		return "null"
	case bool, int32:
		return fmt.Sprint(v)
	}
	return strings.TrimPrefix(fmt.Sprintf("%T", value), "bson.")
}

func toArray(documents []bson.D) (all bson.A) {
	for _, d := range documents {
		all = append(all, d)
	}
	return all
}
