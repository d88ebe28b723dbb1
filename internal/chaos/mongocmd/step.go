package mongocmd

// Describes a command and its reply in the terms of package history.

import (
	"fmt"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// KeyOf returns the text of a document's _id.
func KeyOf(id any) string {
	if object, ok := id.(bson.ObjectID); ok {
		return object.Hex()
	}
	return fmt.Sprint(id)
}

// Step describes the command before it is sent.
func (c *Command) Step(name, source string) *history.Step {
	step := &history.Step{
		Kind: history.Command, Name: name, Collection: source, Creates: c.Kind == store.Insert, InTransaction: c.InTransaction(),
		Writes:  c.IsWrite() || c.Verb == history.Commit || OutputStage(c.Body) != nil,
		Deletes: c.Kind == store.Delete || document.Get(c.Body, "remove") == true,
		IsWide:  c.Verb == history.Commit || c.Verb == "bulkWrite" || OutputStage(c.Body) != nil,
	}
	if _, isOperator := document.Get(c.Filter, "_id").(bson.D); !isOperator && document.Has(c.Filter, "_id") {
		step.ID = KeyOf(document.Get(c.Filter, "_id"))
		if deletes, _ := document.Get(c.Body, "deletes").(bson.A); len(deletes) <= 1 && c.Statements == nil && !step.IsWide {
			step.Target = document.Get(c.Filter, "_id")
		}
	}
	if step.Creates {
		if inserted, _ := document.Get(c.Body, "documents").(bson.A); len(inserted) == 1 && document.Has(c.Documents[0], "_id") {
			step.Target = document.Get(c.Documents[0], "_id")
			step.ID = KeyOf(step.Target)
		}
		return step
	}
	does := TraitsOf(c.Command)
	for trait := range does {
		verb, field, _ := strings.Cut(trait, ":")
		if verb == "unset" || (verb == "set" && !does["null:"+field] && !strings.Contains(field, "=")) {
			top, _, _ := strings.Cut(field, ".")
			step.Fields = append(step.Fields, top)
		}
	}
	return step
}

// Complete adds to a step what its reply says. body is nil if there was no reply.
func Complete(s *history.Step, body bson.D) {
	reply := ParseReply(body)
	last, _ := document.Get(body, "lastErrorObject").(bson.D)
	s.Creates = s.Creates || document.Has(body, "upserted") || document.Has(last, "upserted")
	isUnchanged := document.Has(body, "nModified") && !document.Has(body, "nInserted") && !s.Creates &&
		document.Integer(document.Get(body, "nModified")) == 0
	if document.Has(reply.Document, "_id") {
		s.Target = document.Get(reply.Document, "_id")
		s.ID = KeyOf(s.Target)
	}
	switch {
	case body == nil:
		s.Result = "no reply"
	case reply.Problem != "":
		s.Result = reply.Problem
		s.Fails = true
	case !s.Writes:
	case reply.Documents == 0 && (document.Has(body, "n") || last != nil || document.Has(body, "nMatched")):
		s.Result = "matches nothing"
	case isUnchanged:
		s.Result = "changes nothing"
	default:
		s.Changes = true
	}
}
