package sim

import (
	"context"
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// witness is between an engine and its Store, whatever that is made of, and puts into the journal
// what the engine asked and what it was told. What the database did stands there as well, but says
// nothing about an answer that got wrong on its way.
type witness struct {
	store.Store
	process *Process
	life    *instance
}

// InTransaction implements store.Transactional.
func (s *witness) InTransaction(ctx context.Context) bool { return inTransaction(ctx, s.Store) }

// Codec implements store.WithCodec.
func (s *witness) Codec() (store.Codec, error) { return store.CodecOf(s.Store) }

func inTransaction(ctx context.Context, s store.Store) bool {
	inner, can := s.(store.Transactional)
	return can && inner.InTransaction(ctx)
}

// witnessed tells whether a step's questions and answers go into the journal: those by which a
// lease changes hands or a delivery ends.
func witnessed(point store.Point) bool {
	switch point {
	case protocol.AttemptClaim, protocol.OrderClaim, protocol.AttemptRelease, protocol.AttemptHeartbeat,
		protocol.AttemptSucceed, protocol.AttemptFail, protocol.AttemptVerify, protocol.Reap, protocol.LeftoverEnd,
		protocol.OrderHandoff, protocol.AttemptRetry, protocol.DeliverySucceed, protocol.DeliveryFail:
		return true
	}
	return false
}

// Run passes the command on.
func (s *witness) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	w := s.process.world
	if !witnessed(command.Point) || w.current == nil || s.life.over { // the dead ask nothing
		return s.Store.Run(ctx, command)
	}
	task := w.current.id
	for _, question := range QuestionsOf(command) {
		w.record(journal.Event{Kind: journal.Called, Process: s.process.index, Task: task, Data: question})
	}
	reply, err := s.Store.Run(ctx, command)
	answer := &journal.Answer{
		Point: string(command.Point), Result: resultOf(err), Documents: reply.Inserted + reply.Matched, Document: reply.Document,
	}
	if len(reply.Documents) > 0 {
		answer.Document = reply.Documents[0]
	}
	w.record(journal.Event{Kind: journal.Returned, Process: s.process.index, Task: task, Data: answer})
	return reply, err
}

// QuestionsOf are what a command asks about leases and the ends of deliveries, one for each
// document that it names; nil if it asks about neither.
func QuestionsOf(command store.Command) (asked []*journal.Question) {
	if !witnessed(command.Point) {
		return nil
	}
	command = byDocument(command)
	if len(command.Statements) == 0 {
		return []*journal.Question{questionOf(command)}
	}
	for _, part := range command.Parts() {
		asked = append(asked, questionOf(part))
	}
	if command.Point == protocol.OrderHandoff && len(asked) == 2 {
		asked[0].Point, asked[1].Point = string(protocol.AttemptSucceed), string(protocol.OrderClaim)
	}
	return asked
}

func questionOf(command store.Command) *journal.Question {
	asked := &journal.Question{
		Point: string(command.Point), Key: document.Text(command.Filter, "_id"), Token: document.Text(command.Filter, "lockToken"),
	}
	if len(command.Pipeline) > 0 {
		set, _ := document.Get(command.Pipeline[0], "$set").(bson.D)
		if token := document.Text(set, "lockToken"); token != "" {
			asked.Token = token
		}
	}
	if len(command.Documents) > 0 {
		asked.Delivery = document.Text(command.Documents[0], "deliveryId")
		asked.Number, _ = document.Get(command.Documents[0], "attempt").(int64)
	}
	if set, _ := document.Get(command.Update, "$set").(bson.D); document.Has(set, "finalAttempt") {
		asked.Number, _ = document.Get(set, "finalAttempt").(int64)
	}
	return asked
}

func resultOf(err error) journal.Result {
	_, answered := errors.AsType[*store.Error](err)
	switch {
	case err == nil:
		return ""
	case errors.Is(err, store.ErrUnknownOutcome) || !answered:
		return journal.Unknown
	case store.IsDuplicateKey(err):
		return journal.Duplicate
	}
	return journal.Refused
}

// byDocument rewrites an update of several IDs as one statement for each. It is not atomic either.
func byDocument(command store.Command) store.Command {
	statements := command.Statements
	if len(statements) == 0 {
		if idsOf(command.Filter) == nil {
			return command
		}
		statements = []store.Statement{{Filter: command.Filter, Update: command.Update, Pipeline: command.Pipeline}}
	}
	command.Statements = nil
	for _, statement := range statements {
		ids := idsOf(statement.Filter)
		if ids == nil {
			command.Statements = append(command.Statements, statement)
		}
		for _, id := range ids {
			one := statement
			one.Filter = append(bson.D{{Key: "_id", Value: id}}, statement.Filter[1:]...)
			command.Statements = append(command.Statements, one)
		}
	}
	return command
}

// idsOf returns the list of a filter that starts with {_id: {$in: list}}, or nil.
func idsOf(filter bson.D) (ids bson.A) {
	if len(filter) > 0 && filter[0].Key == "_id" {
		operators, _ := filter[0].Value.(bson.D)
		ids, _ = document.Get(operators, "$in").(bson.A)
	}
	return ids
}

// interleaved lets others run between the documents of a batch of leases or outcomes.
func interleaved(command store.Command) store.Command {
	// Without Multi, a server updates only one of the documents.
	single := func(s store.Statement) bool { return !s.Multi && idsOf(s.Filter) != nil }
	if command.Kind != store.Update || !witnessed(command.Point) ||
		single(store.Statement{Filter: command.Filter, Multi: command.Multi}) ||
		slices.ContainsFunc(command.Statements, single) {
		return command
	}
	return byDocument(command)
}

// interleaving gives the way of Config.Through the same steps as the direct one.
type interleaving struct{ store.Store }

func (s interleaving) InTransaction(ctx context.Context) bool { return inTransaction(ctx, s.Store) }

func (s interleaving) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	return s.Store.Run(ctx, interleaved(command))
}
