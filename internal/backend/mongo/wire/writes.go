package wire

import (
	"errors"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// statement runs one write. A retry of an executed write returns the stored outcome instead.
func (r *request) statement(index int, database string, q *mongosim.Request) (outcome mongosim.Outcome, repeated bool, err error) {
	q.Point = r.point
	caller := r.caller()
	caller.Progress = r.progress(q)
	retryable := r.hasTxnNumber && !r.transaction
	if retryable {
		caller.Statement = &mongosim.Statement{Session: r.session, Number: r.txnNumber, Place: int32(index)}
		caller.Statement.Place += int32(r.number64("stmtId"))
	}
	interleave := r.betweenUpsert(q)
	if interleave != nil {
		caller.Part = mongosim.Search
	}
	run := func() error {
		if retryable {
			done, err := r.model.Executed(caller.Statement)
			if err != nil {
				return &commandError{err}
			}
			if repeated = done != nil; repeated {
				outcome, err = r.model.Repeat(done, q)
				return err
			}
		}
		fired := r.retryableWriteFailPoint(retryable)
		switch {
		case fired != nil && fired.code != 0 && fired.close:
			return ErrHangUp
		case fired != nil && fired.code != 0:
			return &commandError{fired.error()}
		}
		if outcome, err = r.model.Execute(caller, database, q); err == nil && fired != nil && fired.close {
			return ErrHangUp
		}
		return err
	}
	if err = r.runYielding(run); errors.Is(err, mongosim.ErrNothingFound) {
		interleave()
		// The pause models an instant, however long it lasts, so $$NOW must not go stale.
		caller.Part, caller.Now = mongosim.Insertion, r.now()
		err = r.locked(run)
	}
	if outcome.Matched > 1 && !r.transaction {
		r.reportMultiWriteChoices(q.Kind)
	}
	return outcome, repeated, err
}

func (r *request) retryableWriteFailPoint(retryable bool) *failPoint {
	if !retryable {
		return nil
	}
	return r.writeFailPoint()
}

// commandError fails the whole command, whatever its code.
type commandError struct{ error }

func (e *commandError) Unwrap() error { return e.error }

// checkBatch refuses empty and oversized batches. Source: the manual's "maxWriteBatchSize".
func checkBatch(length int) error {
	if length < 1 || length > maxWriteBatchSize {
		return refuse(codeInvalidLength, "Write batch sizes must be between 1 and %d. Got %d operations.", maxWriteBatchSize, length)
	}
	return nil
}

var commandErrorCodes = []int32{
	codeMaxTimeMSExpired, codeIllegalOperation, codeNotInTransaction, codeInvalidNamespace,
	codeSnapshotUnavailable, codeTransactionCommitted,
}

// asStatementError reports whether err belongs under writeErrors rather than failing the command.
// Labelled errors, state changes and errors that end a transaction fail the command.
func asStatementError(err error) (serverErr *store.Error, single bool) {
	_, failsCommand := errors.AsType[*commandError](err)
	serverErr, ok := errors.AsType[*store.Error](err)
	if failsCommand || !ok || len(serverErr.Labels) > 0 {
		return nil, false
	}
	if slices.Contains(stateChangeCodes, serverErr.Code) || slices.Contains(commandErrorCodes, serverErr.Code) {
		return nil, false
	}
	return serverErr, true
}

func writeError(serverErr *store.Error, index int) bson.D {
	return append(bson.D{{Key: "index", Value: int32(index)}}, errorFields(serverErr)...)
}

// batch accumulates the results of a command's statements.
type batch struct {
	n, modified int64
	upserted    bson.A
	failures    bson.A
	retried     bson.A
}

// run executes the statements in order, and stops at a command-level error.
func (b *batch) run(r *request, count int, parse func(i int) (*mongosim.Request, error)) error {
	ordered := !has(r.document, "ordered") || r.flag("ordered")
	collection := r.collection()
	if r.err == nil {
		r.fail(checkBatch(count))
	}
	requests := make([]*mongosim.Request, count)
	for i := range requests {
		var err error
		if requests[i], err = parse(i); err != nil {
			r.fail(err)
			break
		}
		if r.hasTxnNumber && !r.transaction && requests[i].Multi {
			r.fail(refuse(codeInvalidOptions, "Cannot use retryable writes with multi=true or limit=0"))
		}
	}
	if r.err != nil {
		return r.err
	}
	for i, q := range requests {
		r.between(i)
		q.Collection = collection
		outcome, repeated, err := r.statement(i, r.database, q)
		if err == nil {
			b.add(i, q.Kind, outcome, repeated)
			continue
		}
		serverErr, single := asStatementError(err)
		if !single {
			return err
		}
		b.failures = append(b.failures, writeError(serverErr, i))
		if ordered || r.transaction {
			break
		}
	}
	return nil
}

func (b *batch) add(index int, kind store.Kind, outcome mongosim.Outcome, repeated bool) {
	if repeated {
		b.retried = append(b.retried, int32(index))
	}
	if kind == store.Insert {
		b.n++
		return
	}
	if kind == store.Update && outcome.Upserted != nil {
		b.n++
		b.upserted = append(b.upserted, bson.D{{Key: "index", Value: int32(index)}, {Key: "_id", Value: outcome.Upserted}})
		return
	}
	b.n += outcome.Matched
	b.modified += outcome.Modified
}

func (b *batch) reply(more ...bson.E) bson.D {
	reply := append(bson.D{{Key: "n", Value: int32(b.n)}}, more...)
	if b.upserted != nil {
		reply = append(reply, bson.E{Key: "upserted", Value: b.upserted})
	}
	if b.failures != nil {
		reply = append(reply, bson.E{Key: "writeErrors", Value: b.failures})
	}
	if b.retried != nil {
		reply = append(reply, bson.E{Key: "retriedStmtIds", Value: b.retried})
	}
	return reply
}

func (r *request) insert() (bson.D, error) {
	r.require("documents")
	documents := r.documents("documents")
	var b batch
	err := b.run(r, len(documents), func(i int) (*mongosim.Request, error) {
		return &mongosim.Request{Command: store.Command{Kind: store.Insert, Documents: documents[i : i+1]}}, nil
	})
	return b.reply(), err
}

func (r *request) update() (bson.D, error) {
	r.require("updates")
	statements, let := r.documents("updates"), r.embedded("let")
	var b batch
	err := b.run(r, len(statements), func(i int) (*mongosim.Request, error) { return parseUpdate(statements[i], let) })
	return b.reply(bson.E{Key: "nModified", Value: int32(b.modified)}), err
}

func parseUpdate(statement, let bson.D) (*mongosim.Request, error) {
	a := &arguments{document: statement}
	if err := a.checkFields("update.updates", fieldSet{
		known:       []string{"q", "u", "multi", "upsert", "hint", "arrayFilters", "sort", "upsertSupplied", "collation"},
		unsupported: []string{"c"},
	}); err != nil {
		return nil, err
	}
	a.require("q")
	a.require("u")
	q := &mongosim.Request{Command: store.Command{
		Kind: store.Update, Filter: a.embedded("q"), Multi: a.flag("multi"), Upsert: a.flag("upsert"), Sort: a.embedded("sort"),
	}, Let: let, ArrayFilters: a.documents("arrayFilters"), Collation: a.embedded("collation")}
	q.Hint, q.HintKeys = a.index("hint")
	q.Update, q.Pipeline = a.updateSpec("u")
	if len(q.Sort) > 0 && q.Multi {
		a.fail(refuse(codeFailedToParse, "Cannot specify sort with multi=true"))
	}
	return q, a.err
}

// updateSpec reads update operators, a replacement document, or an update pipeline.
func (a *arguments) updateSpec(key string) (document bson.D, pipeline []bson.D) {
	if _, isPipeline := a.value(key).(bson.A); isPipeline {
		if has(a.document, "arrayFilters") {
			a.fail(refuse(codeFailedToParse, "arrayFilters may not be specified for pipeline-style updates"))
		}
		return nil, a.documents(key)
	}
	document = a.embedded(key)
	if document == nil {
		a.fail(refuse(codeFailedToParse, "Update argument must be either an object or an array"))
	}
	return document, nil
}

func (r *request) delete() (bson.D, error) {
	r.require("deletes")
	statements, let := r.documents("deletes"), r.embedded("let")
	var b batch
	err := b.run(r, len(statements), func(i int) (*mongosim.Request, error) { return parseDelete(statements[i], let) })
	return b.reply(), err
}

func parseDelete(statement, let bson.D) (*mongosim.Request, error) {
	a := &arguments{document: statement}
	if err := a.checkFields("delete.deletes", fieldSet{known: []string{"q", "limit", "hint", "collation"}}); err != nil {
		return nil, err
	}
	a.require("q")
	a.require("limit")
	limit := a.number64("limit")
	if limit != 0 && limit != 1 {
		a.fail(refuse(codeFailedToParse, "The limit field in delete objects must be 0 or 1. Got %d", limit))
	}
	q := &mongosim.Request{
		Command: store.Command{Kind: store.Delete, Filter: a.embedded("q"), Multi: limit == 0},
		Let:     let, Collation: a.embedded("collation"),
	}
	q.Hint, q.HintKeys = a.index("hint")
	return q, a.err
}

func (r *request) findAndModify() (bson.D, error) {
	q := &mongosim.Request{Command: store.Command{
		Kind: store.FindAndModify, Collection: r.collection(),
		Filter: r.embedded("query"), Sort: r.embedded("sort"), Projection: r.embedded("fields"),
		Upsert: r.flag("upsert"), ReturnBefore: !r.flag("new"),
	}, Let: r.embedded("let"), ArrayFilters: r.documents("arrayFilters"), Remove: r.flag("remove"), Collation: r.embedded("collation")}
	q.Hint, q.HintKeys = r.index("hint")
	switch updates := has(r.document, "update"); {
	case q.Remove && updates:
		r.fail(refuse(codeFailedToParse, "Cannot specify both an update and remove=true"))
	case q.Remove && q.Upsert:
		r.fail(refuse(codeFailedToParse, "Cannot specify both upsert=true and remove=true"))
	case q.Remove && !q.ReturnBefore:
		r.fail(refuse(codeFailedToParse, "Cannot specify both new=true and remove=true; 'remove' always returns the deleted document"))
	case !q.Remove && !updates:
		r.fail(refuse(codeFailedToParse, "Either an update or remove=true must be specified"))
	case updates:
		q.Update, q.Pipeline = r.updateSpec("update")
	}
	outcome, repeated, err := r.statement(0, r.database, q)
	if err != nil {
		return nil, err
	}
	var value any
	if outcome.Document != nil {
		value = outcome.Document
	}
	reply := bson.D{{Key: "lastErrorObject", Value: lastError(q, outcome)}, {Key: "value", Value: value}}
	if repeated {
		reply = append(reply, bson.E{Key: "retriedStmtId", Value: int32(0)})
	}
	return reply, nil
}

// lastError builds the lastErrorObject of findAndModify.
func lastError(q *mongosim.Request, outcome mongosim.Outcome) bson.D {
	n := int32(0)
	if outcome.Existing || outcome.Created != nil {
		n = 1
	}
	last := bson.D{{Key: "n", Value: n}}
	if !q.Remove {
		last = append(last, bson.E{Key: "updatedExisting", Value: outcome.Existing})
	}
	if outcome.Created != nil {
		last = append(last, bson.E{Key: "upserted", Value: outcome.Created})
	}
	return last
}

func splitNamespace(namespace string) (database, collection string) {
	database, collection, _ = strings.Cut(namespace, ".")
	return database, collection
}
