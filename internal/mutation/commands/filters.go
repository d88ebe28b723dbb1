package commands

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// A filter is a list of conditions, anywhere in a command.
type filter struct {
	// name tells the filter from all others of the engine, whatever its values are, as in
	// "attempt.fail findAndModify history {_id status lockToken}".
	name       string
	conditions bson.D
}

// change returns the conditions that replace a filter's.
type change func(filter) bson.D

// changeFilters applies a change to each filter of a command: those of its statements, of the
// stages of its pipeline, and of the branches of an $or. It does not modify the command.
func changeFilters(c store.Command, to change) store.Command {
	w := walker{step: string(c.Point), to: to}
	switch {
	case c.Kind == store.Aggregate:
		c.Pipeline = w.pipeline(c.Collection, c.Pipeline)
	case len(c.Statements) > 0:
		c.Statements = slices.Clone(c.Statements)
		for i := range c.Statements {
			s := &c.Statements[i]
			s.Filter = w.filter(place(c.Kind, s.Multi, c.Collection), s.Filter)
		}
	case c.Filter != nil:
		c.Filter = w.filter(place(c.Kind, c.Multi, c.Collection), c.Filter)
	}
	return c
}

// place says what a filter selects for, and in which collection.
func place(kind store.Kind, multi bool, collection string) string {
	verb := string(kind)
	if multi {
		verb += "Many"
	}
	return verb + " " + collection[strings.LastIndexByte(collection, '.')+1:]
}

type walker struct {
	step string
	to   change
}

func (w walker) pipeline(collection string, stages []bson.D) []bson.D {
	stages = slices.Clone(stages)
	for i, stage := range stages {
		name := stage[0].Key
		value, _ := stage[0].Value.(bson.D)
		switch name {
		case "$match":
			stages[i] = bson.D{{Key: name, Value: w.filter(place("match", false, collection), value)}}
		case "$unionWith":
			stages[i] = bson.D{{Key: name, Value: w.union(value)}}
		}
	}
	return stages
}

func (w walker) union(union bson.D) bson.D {
	collection := document.Text(union, "coll")
	stages := w.pipeline(collection, documents(document.Get(union, "pipeline")))
	return bson.D{{Key: "coll", Value: collection}, {Key: "pipeline", Value: array(stages)}}
}

func (w walker) filter(where string, conditions bson.D) bson.D {
	if len(conditions) == 1 && conditions[0].Key == "$or" {
		branches := documents(conditions[0].Value)
		for i := range branches {
			branches[i] = w.filter(where, branches[i])
		}
		return bson.D{{Key: "$or", Value: array(branches)}}
	}
	return w.to(filter{name: filterName(w.step, where, conditions), conditions: conditions})
}

func filterName(step, where string, conditions bson.D) string {
	names := make([]string, len(conditions))
	for i, condition := range conditions {
		names[i] = conditionName(condition)
	}
	return step + " " + where + " {" + strings.Join(names, " ") + "}"
}

// conditionName is the field that a condition tests. An expression is named after the first field
// that it reads, as in "$lockedUntil".
func conditionName(condition bson.E) string {
	if !strings.HasPrefix(condition.Key, "$") {
		return condition.Key
	}
	if field := firstField(condition.Value); field != "" {
		return field
	}
	return condition.Key
}

func firstField(expression any) string {
	var parts []any
	switch e := expression.(type) {
	case string:
		if strings.HasPrefix(e, "$") {
			return e
		}
	case bson.A:
		parts = e
	case bson.D:
		for _, operator := range e {
			parts = append(parts, operator.Value)
		}
	}
	for _, part := range parts {
		if field := firstField(part); field != "" {
			return field
		}
	}
	return ""
}

func documents(value any) (list []bson.D) {
	elements, _ := value.(bson.A)
	for _, element := range elements {
		list = append(list, element.(bson.D))
	}
	return list
}

func array(list []bson.D) (elements bson.A) {
	for _, d := range list {
		elements = append(elements, d)
	}
	return elements
}
