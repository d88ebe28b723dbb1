package player

import (
	"fmt"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// call is one command seen by a proxy. A driver's retry of a write is the same call: the server
// deduplicates it by session and txnNumber. Each call has a task of its own: the proxy cannot tell
// which goroutine sent it, and a wrong guess would pair a reply with another request.
type call struct {
	incarnation   *incarnation
	task          int
	point         string
	collection    string
	writes        bool
	questions     []*journal.Question
	request       wire.Frame
	sentIndex     int            // record index of the first send
	appliedEnd    int            // record index just after its Applied entry; 0 if none
	operationTime bson.Timestamp // the reply's operationTime: at or after the write
	documents     int64
	modified      string // the ID of the document that findAndModify returned
	resent        bool   // the driver retried it
	answeredIndex int    // record index of the reply sent to the process; 0 if none
	returnedIndex int    // record index of the result that the engine got
	reservedIndex int    // first of the entries reserved for splitLateCall
}

var writeCommands = []string{"insert", "update", "delete", "findAndModify", "bulkWrite"}

// isTracked reports whether a command is an engine step or a write. Change streams are not tracked:
// they would keep a round from ending.
func isTracked(body bson.D) bool {
	name, point := body[0].Key, document.Text(body, "comment")
	return slices.Contains(writeCommands, name) || point != "" && point != string(protocol.StreamOpen) && name != "getMore"
}

// isStep reports whether the command's comment names an engine step.
func isStep(body bson.D) bool {
	point := document.Text(body, "comment")
	return slices.ContainsFunc(protocol.Steps(), func(step protocol.Step) bool { return string(step.Point) == point })
}

// recordCall records a command that a process sends.
func (r *record) recordCall(l *incarnation, request wire.Frame, body bson.D) *call {
	command := commandOf(body)
	r.mu.Lock()
	defer r.mu.Unlock()
	if isStep(body) {
		r.addPrefix(command.Collection)
	}
	r.usesTransactions = r.usesTransactions || inTransaction(body)
	number := retryKey(body)
	if earlier := r.sent[number]; earlier != nil {
		earlier.resent, earlier.reservedIndex = true, r.add(journal.Event{})
		for range earlier.questions {
			r.add(journal.Event{})
		}
		for _, index := range []*int{&earlier.answeredIndex, &earlier.returnedIndex} {
			if *index > 0 { // the earlier reply was lost, or the driver did not pass it on
				r.entries[*index].event = journal.Event{}
				*index = 0
			}
		}
		if earlier.point != "" {
			r.add(earlier.event(journal.Issued, &journal.Command{Point: earlier.point, Name: body[0].Key, Collection: earlier.collection}))
		}
		return earlier
	}
	c := &call{
		incarnation: l, sentIndex: len(r.entries), task: r.newTask(l), point: string(command.Point), collection: command.Collection,
		writes: slices.Contains(writeCommands, body[0].Key), questions: sim.QuestionsOf(command),
	}
	if c.request = request; c.writes {
		r.calls = append(r.calls, c)
		if number != "" {
			r.sent[number] = c
		}
	}
	if c.point != "" && (c.writes || c.questions != nil) {
		r.add(c.event(journal.Issued, &journal.Command{Point: c.point, Name: body[0].Key, Collection: c.collection}))
	}
	for _, question := range c.questions {
		r.add(c.event(journal.Called, question))
	}
	if l.closed {
		r.closeLater(l)
	}
	return c
}

func (c *call) event(kind journal.Kind, data journal.Data) journal.Event {
	return journal.Event{Kind: kind, Process: c.incarnation.index, Task: c.task, Data: data}
}

// retryKey identifies a retryable write. It is empty for other commands.
func retryKey(body bson.D) string {
	session, _ := document.Get(body, "lsid").(bson.D)
	id, _ := document.Get(session, "id").(bson.Binary)
	if !document.Has(body, "txnNumber") || inTransaction(body) {
		return ""
	}
	return fmt.Sprintf("%x %d", id.Data, document.Integer(document.Get(body, "txnNumber")))
}

func inTransaction(body bson.D) bool { return document.Has(body, "autocommit") }

// namespaceOf returns where a command works. The bulkWrite of MongoDB 8.0 can write to several
// collections, and counts as its first operation.
func namespaceOf(body bson.D) (database, collection string) {
	switch body[0].Key {
	case "bulkWrite":
		all := bulkNamespaces(body)
		operation := first(body, "ops")
		if len(operation) == 0 {
			return "", ""
		}
		if i := document.Integer(operation[0].Value); i >= 0 && i < int64(len(all)) {
			database, collection, _ = strings.Cut(all[i], ".")
		}
		return database, collection
	case "getMore":
		return document.Text(body, "$db"), document.Text(body, "collection")
	}
	return document.Text(body, "$db"), document.Text(body, body[0].Key)
}

// bulkNamespaces returns each database.collection of a bulkWrite, and nil for another command.
func bulkNamespaces(body bson.D) (all []string) {
	infos, _ := document.Get(body, "nsInfo").(bson.A)
	for _, info := range infos {
		info, _ := info.(bson.D)
		all = append(all, document.Text(info, "ns"))
	}
	return all
}

// storeKinds maps the names of commands to their kinds.
var storeKinds = map[string]store.Kind{
	"find": store.Find, "aggregate": store.Aggregate, "insert": store.Insert, "update": store.Update,
	"findAndModify": store.FindAndModify, "delete": store.Delete,
}

// commandOf parses a command from its wire form.
func commandOf(body bson.D) store.Command {
	name := body[0].Key
	c := store.Command{Point: store.Point(document.Text(body, "comment")), Kind: storeKinds[name]}
	_, c.Collection = namespaceOf(body)
	var update any
	switch name {
	case "bulkWrite":
		operation := first(body, "ops")
		if len(operation) > 0 {
			c.Kind = storeKinds[operation[0].Key]
		}
		c.Filter, _ = document.Get(operation, "filter").(bson.D)
		update = document.Get(operation, "updateMods")
		c.Upsert = document.Get(operation, "upsert") == true
		if inserted, ok := document.Get(operation, "document").(bson.D); ok {
			c.Documents = []bson.D{inserted}
		}
	case "findAndModify":
		c.Filter, _ = document.Get(body, "query").(bson.D)
		update = document.Get(body, "update")
		c.Upsert = document.Get(body, "upsert") == true
	case "update":
		statement := first(body, "updates")
		c.Filter, _ = document.Get(statement, "q").(bson.D)
		update = document.Get(statement, "u")
		c.Upsert = document.Get(statement, "upsert") == true
		c.Statements = statementsOf(body)
	case "insert":
		c.Documents = []bson.D{first(body, "documents")}
	case "find":
		c.Filter, _ = document.Get(body, "filter").(bson.D)
	case "aggregate":
		update = document.Get(body, "pipeline")
	}
	c.Update, _ = update.(bson.D)
	c.Pipeline = stagesOf(update)
	return c
}

// stagesOf returns nil unless the update is a pipeline.
func stagesOf(update any) (pipeline []bson.D) {
	stages, _ := update.(bson.A)
	for _, stage := range stages {
		stage, _ := stage.(bson.D)
		pipeline = append(pipeline, stage)
	}
	return pipeline
}

// statementsOf returns the statements of an update, or nil if it has only one.
func statementsOf(body bson.D) (statements []store.Statement) {
	all, _ := document.Get(body, "updates").(bson.A)
	if len(all) < 2 {
		return nil
	}
	for _, each := range all {
		each, _ := each.(bson.D)
		filter, _ := document.Get(each, "q").(bson.D)
		update, _ := document.Get(each, "u").(bson.D)
		statements = append(statements, store.Statement{
			Filter: filter, Update: update, Pipeline: stagesOf(document.Get(each, "u")),
		})
	}
	return statements
}

// first is the first document of a list, or nil.
func first(body bson.D, key string) bson.D {
	list, _ := document.Get(body, key).(bson.A)
	if len(list) == 0 {
		return nil
	}
	d, _ := list[0].(bson.D)
	return d
}

// applied records the server's reply before the process sees it.
func (r *record) applied(c *call, reply bson.D) {
	r.mu.Lock()
	defer r.mu.Unlock()
	answer, problem := answerOf(c.point, reply)
	if !c.writes || c.documents > 0 {
		return // a retry that the server deduplicated
	}
	if c.returnedIndex > 0 && answer.Documents > 0 {
		c = r.splitLateCall(c)
	}
	index := r.add(c.event(journal.Applied, &journal.Reply{Point: c.point, Documents: answer.Documents, Error: problem}))
	if isNotPrimary(reply) || document.Has(reply, "writeConcernError") {
		return // The write may be rolled back, and applied again by the next primary.
	}
	c.appliedEnd = 1 + index
	c.operationTime, _ = document.Get(reply, "operationTime").(bson.Timestamp)
	c.documents, c.modified = answer.Documents, document.Text(answer.Document, "_id")
}

// hasEffect is false for a write that has matched no document.
func (r *record) hasEffect(c *call) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !c.writes || c.documents > 0
}

// splitLateCall handles an original that the server ran after its retry had matched nothing and
// been answered. The original becomes a separate, unanswered call. It is recorded at the retry's
// position, because the change stream may already have shown its effect.
func (r *record) splitLateCall(c *call) *call {
	duplicate := *c
	r.lastTask++
	duplicate.task, duplicate.answeredIndex, duplicate.returnedIndex = r.lastTask, 0, 0
	r.calls = append(r.calls, &duplicate)
	r.entries[c.reservedIndex].event = duplicate.event(journal.TaskStarted, &journal.Task{Name: "main"})
	for i, question := range c.questions {
		r.entries[c.reservedIndex+1+i].event = duplicate.event(journal.Called, question)
	}
	return &duplicate
}

// returned records that the process gets the reply. An ambiguous error records no result: the write
// may have happened, may happen later, or never.
func (r *record) returned(c *call, reply bson.D) {
	answer, problem := answerOf(c.point, reply)
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.point != "" && (c.writes || c.questions != nil) {
		c.answeredIndex = r.add(c.event(journal.Answered, &journal.Reply{Point: c.point, Error: problem}))
	}
	if strings.HasPrefix(c.point, "subscription.") {
		c.incarnation.subscribeIndex = r.add(journal.Event{})
	}
	if c.incarnation.opaque && problem == "" {
		r.inferEvents(c, reply)
	}
	if c.questions != nil && (problem == "" || answer.Result == journal.Duplicate) {
		c.returnedIndex = r.add(c.event(journal.Returned, answer))
	}
}

// answerOf converts a reply to the caller's result, or an error text.
func answerOf(point string, reply bson.D) (answer *journal.Answer, problem string) {
	answer = &journal.Answer{Point: point, Documents: document.Integer(document.Get(reply, "n"))}
	for _, count := range []string{"nInserted", "nMatched", "nUpserted", "nDeleted"} { // of a bulkWrite
		answer.Documents += document.Integer(document.Get(reply, count))
	}
	failure := reply
	if errors := first(reply, "writeErrors"); errors != nil {
		failure = errors
	} else if concern, failed := document.Get(reply, "writeConcernError").(bson.D); failed {
		failure = concern
	}
	if code := document.Integer(document.Get(failure, "code")); code != 0 {
		if code == store.CodeDuplicateKey {
			answer.Result = journal.Duplicate
		}
		return answer, fmt.Sprintf("(%d) %s", code, document.Text(failure, "errmsg"))
	}
	// An upsert that asks for the old document returns none.
	if last, ok := document.Get(reply, "lastErrorObject").(bson.D); ok {
		answer.Documents = document.Integer(document.Get(last, "n"))
	}
	if value, found := document.Get(reply, "value").(bson.D); found {
		answer.Document, answer.Documents = value, 1
	}
	if cursor, ok := document.Get(reply, "cursor").(bson.D); ok {
		answer.Document = first(cursor, "firstBatch")
	}
	return answer, ""
}
