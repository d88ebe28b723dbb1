package sim

import (
	"context"
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// recordingStore wraps an engine's Store and records the engine's requests and the responses that
// it saw. The journal also has the database's side, but that cannot reveal a response that was
// corrupted on its way back.
type recordingStore struct {
	store.Store
	process *Process
	inst    *world.Instance
}

// InTransaction implements store.Transactional.
func (s *recordingStore) InTransaction(ctx context.Context) bool { return inTransaction(ctx, s.Store) }

// Codec implements store.WithCodec.
func (s *recordingStore) Codec() (store.Codec, error) { return store.CodecOf(s.Store) }

func inTransaction(ctx context.Context, s store.Store) bool {
	inner, can := s.(store.Transactional)
	return can && inner.InTransaction(ctx)
}

// isRecorded reports whether calls at the point are recorded: those that change a lease or end a
// delivery.
func isRecorded(point store.Point) bool {
	switch point {
	case protocol.AttemptClaim, protocol.OrderClaim, protocol.AttemptRelease, protocol.AttemptSnooze, protocol.AttemptHeartbeat,
		protocol.KeyYield,
		protocol.AttemptSucceed, protocol.AttemptFail, protocol.AttemptVerify, protocol.Reap, protocol.LeftoverEnd,
		protocol.OrderHandoff, protocol.AttemptRetry, protocol.DeliverySucceed, protocol.DeliveryFail:
		return true
	}
	return false
}

// Run passes the command on.
func (s *recordingStore) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	w := s.process.world
	if !isRecorded(command.Point) || w.core.Current() == nil || s.inst.Dead() {
		return s.Store.Run(ctx, command)
	}
	task := w.core.Current().ID()
	for _, question := range QuestionsOf(command) {
		w.core.Record(journal.Event{Kind: journal.Called, Process: s.process.index, Task: task, Data: question})
	}
	reply, err := s.Store.Run(ctx, command)
	answer := &journal.Answer{
		Point: string(command.Point), Result: resultOf(err), Documents: reply.Inserted + reply.Matched, Document: reply.Document,
	}
	if len(reply.Documents) > 0 {
		answer.Document = reply.Documents[0]
	}
	w.core.Record(journal.Event{Kind: journal.Returned, Process: s.process.index, Task: task, Data: answer})
	return reply, err
}

// QuestionsOf returns the journal's form of a command that changes leases or ends deliveries: one
// request per document that it names. It returns nil for other commands.
func QuestionsOf(command store.Command) (question []*journal.Question) {
	if !isRecorded(command.Point) {
		return nil
	}
	command = byDocument(command)
	if len(command.Statements) == 0 {
		return []*journal.Question{questionOf(command)}
	}
	for _, part := range command.Parts() {
		question = append(question, questionOf(part))
	}
	if command.Point == protocol.OrderHandoff && len(question) == 2 {
		question[0].Point, question[1].Point = string(protocol.AttemptSucceed), string(protocol.OrderClaim)
	}
	return question
}

func questionOf(command store.Command) *journal.Question {
	question := &journal.Question{
		Point: string(command.Point), Key: document.Text(command.Filter, "_id"), Token: document.Text(command.Filter, "lockToken"),
	}
	set, _ := document.Get(command.Update, "$set").(bson.D)
	if len(command.Pipeline) > 0 {
		set, _ = document.Get(command.Pipeline[0], "$set").(bson.D)
	}
	if token := document.Text(set, "lockToken"); token != "" {
		question.Token = token
	}
	if len(command.Documents) > 0 {
		question.Delivery = document.Text(command.Documents[0], "deliveryId")
		question.Number = document.Integer(document.Get(command.Documents[0], "attempt"))
	}
	if document.Has(set, "finalAttempt") {
		question.Number = document.Integer(document.Get(set, "finalAttempt"))
	}
	return question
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

// interleaved splits a batch of leases or outcomes, so that other tasks can run between its
// documents.
func interleaved(command store.Command) store.Command {
	// Without Multi, a server updates only one of the documents.
	single := func(s store.Statement) bool { return !s.Multi && idsOf(s.Filter) != nil }
	if command.Kind != store.Update || !isRecorded(command.Point) ||
		single(store.Statement{Filter: command.Filter, Multi: command.Multi}) ||
		slices.ContainsFunc(command.Statements, single) {
		return command
	}
	return byDocument(command)
}

// interleaving gives a Config.Through store the same steps as the direct one.
type interleaving struct{ store.Store }

func (s interleaving) InTransaction(ctx context.Context) bool { return inTransaction(ctx, s.Store) }

func (s interleaving) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	return s.Store.Run(ctx, interleaved(command))
}
