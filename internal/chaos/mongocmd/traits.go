package mongocmd

import (
	"fmt"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Traits is the set of things that a command does:
//
//	reads, creates  it is a query; it inserts or upserts
//	where:F         its filter names the field
//	equal:F         its filter compares the field with one string
//	set:F, set:F=V  it writes the field; it writes that constant
//	only:F          it writes no other field
//	null:F          it sets the field to null
//	unset:F         it removes the field
//	stage:S         its aggregation has the stage
type Traits map[string]bool

// TraitsOf covers all statements of a command.
func TraitsOf(command store.Command) Traits {
	t := Traits{"creates": command.Kind == store.Insert || command.Upsert, "deletes": command.Kind == store.Delete}
	if command.Kind == store.Find || command.Kind == store.Aggregate {
		t["reads"] = true
		t.addFilter(command.Filter)
		t.addStages(command.Pipeline)
		return t
	}
	for _, inserted := range command.Documents {
		t.addFields(inserted)
	}
	own := store.Statement{Filter: command.Filter, Update: command.Update, Pipeline: command.Pipeline}
	for _, statement := range append([]store.Statement{own}, command.Statements...) {
		t["creates"] = t["creates"] || statement.Upsert
		t.addFilter(statement.Filter)
		t.addUpdate(statement.Update)
		for _, stage := range statement.Pipeline {
			t.addUpdate(stage)
		}
	}
	return t
}

func (t Traits) addFilter(filter bson.D) {
	for _, field := range filter {
		t["where:"+field.Key] = true
		if _, ok := field.Value.(string); ok {
			t["equal:"+field.Key] = true
		}
	}
}

func (t Traits) addStages(pipeline []bson.D) {
	for i, stage := range pipeline {
		for _, operator := range stage {
			t["stage:"+operator.Key] = true
		}
		if filter, ok := document.Get(stage, "$match").(bson.D); ok && i == 0 {
			t.addFilter(filter)
		}
	}
}

// addUpdate takes an update document, or a stage of an update's pipeline. A replacement has no
// traits, since its fields vary with the job.
func (t Traits) addUpdate(update bson.D) {
	for _, operator := range update {
		if !strings.HasPrefix(operator.Key, "$") {
			return
		}
		fields, _ := operator.Value.(bson.D)
		if operator.Key != "$unset" {
			t.addFields(fields)
			continue
		}
		for _, field := range fields {
			t["unset:"+field.Key] = true
		}
		names, _ := operator.Value.(bson.A)
		for _, name := range names {
			t[fmt.Sprint("unset:", name)] = true
		}
	}
}

func (t Traits) addFields(fields bson.D) {
	for _, field := range fields {
		t["set:"+field.Key] = true
		switch field.Value.(type) {
		case string, int32, int64, float64:
			t[fmt.Sprint("set:", field.Key, "=", field.Value)] = true
		case nil:
			t["null:"+field.Key] = true
		}
	}
	if len(fields) == 1 {
		t["only:"+fields[0].Key] = true
	}
}
