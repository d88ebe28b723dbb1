package chaos

import (
	"fmt"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
	"github.com/fencepost-sim/fencepost/sim/wire"
)

// call is a command on its way. A driver may send it twice: the server knows by the number of the
// write that it is the same.
type call struct {
	life       *life
	task       int
	point      string
	collection string
	writes     bool
	questions  []*journal.Question
	request    wire.Frame
	asked      int            // place in the record at which it was first sent
	answered   int            // place in the record behind its answer; 0 if none came
	operation  bson.Timestamp // the database's time when it was done, or later
	documents  int64
	modified   string // the ID of the document that findAndModify returned
	again      bool   // it was sent twice
	heard      int    // place in the record of the answer that its process got; 0 if none came
	returned   int    // place in the record of what the engine was told
	spare      int    // the first of the places in the record that are kept for late
}

// writing are the commands that change documents.
var writing = []string{"insert", "update", "delete", "findAndModify", "bulkWrite"}

// matters tells whether a command is a step of an engine or changes documents. Change streams are
// neither: they would keep a run waiting.
func matters(body bson.D) bool {
	name, point := body[0].Key, document.Text(body, "comment")
	return slices.Contains(writing, name) || point != "" && point != string(protocol.StreamOpen) && name != "getMore"
}

// isStep tells an engine's commands from those with a comment of somebody else.
func isStep(body bson.D) bool {
	point := document.Text(body, "comment")
	return slices.ContainsFunc(protocol.Steps(), func(step protocol.Step) bool { return string(step.Point) == point })
}

// ask notes a command that somebody sends.
func (r *record) ask(l *life, request wire.Frame, body bson.D) *call {
	command := commandOf(body)
	r.mu.Lock()
	defer r.mu.Unlock()
	number := numberOf(body)
	if earlier := r.sent[number]; earlier != nil {
		earlier.again, earlier.spare = true, r.add(journal.Event{})
		for range earlier.questions {
			r.add(journal.Event{})
		}
		for _, place := range []*int{&earlier.heard, &earlier.returned} {
			if *place > 0 { // it has not arrived, or the driver keeps it for itself
				r.entries[*place].event = journal.Event{}
				*place = 0
			}
		}
		if earlier.point != "" {
			r.add(earlier.event(journal.Issued, &journal.Command{Point: earlier.point, Name: body[0].Key, Collection: earlier.collection}))
		}
		return earlier
	}
	c := &call{
		life: l, asked: len(r.entries), task: r.taskOf(l, command), point: string(command.Point), collection: command.Collection,
		writes: slices.Contains(writing, body[0].Key), questions: sim.QuestionsOf(command),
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
	return journal.Event{Kind: kind, Process: c.life.index, Task: c.task, Data: data}
}

// numberOf tells a write from all others, if its driver would send it again.
func numberOf(body bson.D) string {
	session, _ := document.Get(body, "lsid").(bson.D)
	id, _ := document.Get(session, "id").(bson.Binary)
	number, numbered := document.Get(body, "txnNumber").(int64)
	if !numbered || document.Has(body, "autocommit") {
		return ""
	}
	return fmt.Sprintf("%x %d", id.Data, number)
}

// taskOf finds out to which task of the process a command belongs. The wire does not tell, but
// workers name themselves and their tokens. The caller holds the lock.
func (r *record) taskOf(l *life, command store.Command) int {
	if command.Point == protocol.OrderHandoff && len(command.Statements) == 2 {
		command = command.Parts()[1] // the claim names the worker
	}
	token, owner := document.Text(command.Filter, "lockToken"), ""
	batch := len(sim.QuestionsOf(command)) > 1 // for several workers, which then share its token
	if len(command.Pipeline) > 0 {
		set, _ := document.Get(command.Pipeline[0], "$set").(bson.D)
		if owner = document.Text(set, "lockOwner"); owner != "" {
			task := r.task(l, owner)
			r.claimed(task, l.named(document.Text(set, "lockToken")), batch, command.Point)
			return task
		}
	}
	task, known := r.tasks[l.named(token)]
	if command.Point == protocol.EventRead {
		task, known = r.tasks[readOf(l.named(token))]
	}
	if token == "" || !known || batch || command.Point == protocol.AttemptHeartbeat { // which has a task of its own
		return r.newTask(l)
	}
	if command.Point == protocol.AttemptRelease {
		// Whoever gives it back once more is somebody else: the worker has gone on.
		delete(r.tasks, l.named(token))
	}
	return task
}

// claimed gives a worker its new token. Unless it hands off, it is done with its last one: a
// release that the proxy sees only now is a retry, sent by another task.
func (r *record) claimed(task int, token string, batch bool, point store.Point) {
	if point == protocol.AttemptClaim {
		delete(r.tasks, r.lastToken[task])
	}
	if batch {
		r.tasks[readOf(token)] = task
	} else {
		r.tasks[token], r.lastToken[task] = task, token
	}
}

// readOf names the task that reads what a batch has claimed: the one that claimed it.
func readOf(token string) string { return "read " + token }

// commandOf understands what the engine's steps send.
func commandOf(body bson.D) store.Command {
	name := body[0].Key
	c := store.Command{Point: store.Point(document.Text(body, "comment")), Collection: document.Text(body, name)}
	var update any
	switch name {
	case "findAndModify":
		c.Filter, _ = document.Get(body, "query").(bson.D)
		update = document.Get(body, "update")
	case "update":
		statement := first(body, "updates")
		c.Filter, _ = document.Get(statement, "q").(bson.D)
		update = document.Get(statement, "u")
		c.Statements = statementsOf(body)
	case "insert":
		c.Documents = []bson.D{first(body, "documents")}
	case "find":
		c.Filter, _ = document.Get(body, "filter").(bson.D)
	case "aggregate": // the read after a batch's claim names its token in its last $unionWith
		if stages := stagesOf(document.Get(body, "pipeline")); c.Point == protocol.EventRead && len(stages) > 0 {
			union, _ := document.Get(stages[len(stages)-1], "$unionWith").(bson.D)
			c.Filter, _ = document.Get(first(union, "pipeline"), "$match").(bson.D)
		}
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

// statementsOf are those of an update that has several.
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

// applied notes what the database answered, before anybody hears of it.
func (r *record) applied(c *call, reply bson.D) {
	r.mu.Lock()
	defer r.mu.Unlock()
	answer, problem := answerOf(c.point, reply)
	if !c.writes || c.documents > 0 {
		return // it was sent again, and the server knew
	}
	if c.returned > 0 && answer.Documents > 0 {
		c = r.late(c)
	}
	place := r.add(c.event(journal.Applied, &journal.Reply{Point: c.point, Documents: answer.Documents, Error: problem}))
	if isDeposed(reply) || document.Has(reply, "writeConcernError") {
		return // The write may be rolled back, and applied again by the next primary.
	}
	c.answered = 1 + place
	c.operation, _ = document.Get(reply, "operationTime").(bson.Timestamp)
	c.documents, c.modified = answer.Documents, document.Text(answer.Document, "_id")
}

// late is the first sending of a command that the server runs after the second, which found nothing
// to do and was answered. It is another command then, whose answer nobody gets. It is noted where
// the second was sent: the change stream may have told of what it did already.
func (r *record) late(c *call) *call {
	again := *c
	r.numbers++
	again.task, again.heard, again.returned = r.numbers, 0, 0
	r.calls = append(r.calls, &again)
	r.entries[c.spare].event = again.event(journal.TaskStarted, &journal.Task{Name: "main"})
	for i, question := range c.questions {
		r.entries[c.spare+1+i].event = again.event(journal.Called, question)
	}
	return &again
}

// returned notes that the process gets the answer. Where it leaves open what happened, nothing is
// noted: then it may have happened, now or later, or not.
func (r *record) returned(c *call, reply bson.D) {
	answer, problem := answerOf(c.point, reply)
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.point != "" && (c.writes || c.questions != nil) {
		c.heard = r.add(c.event(journal.Answered, &journal.Reply{Point: c.point, Error: problem}))
	}
	if strings.HasPrefix(c.point, "subscription.") {
		c.life.place = r.add(journal.Event{})
	}
	if c.life.mute && problem == "" {
		r.derive(c, reply)
	}
	if c.questions != nil && (problem == "" || answer.Result == journal.Duplicate) {
		c.returned = r.add(c.event(journal.Returned, answer))
	}
}

const duplicateKey = 11000

// answerOf is what a reply means to who asked.
func answerOf(point string, reply bson.D) (answer *journal.Answer, problem string) {
	answer = &journal.Answer{Point: point, Documents: document.Integer(document.Get(reply, "n"))}
	failure := reply
	if errors := first(reply, "writeErrors"); errors != nil {
		failure = errors
	} else if concern, failed := document.Get(reply, "writeConcernError").(bson.D); failed {
		failure = concern
	}
	if code := document.Integer(document.Get(failure, "code")); code != 0 {
		if code == duplicateKey {
			answer.Result = journal.Duplicate
		}
		return answer, fmt.Sprintf("(%d) %s", code, document.Text(failure, "errmsg"))
	}
	if value, found := document.Get(reply, "value").(bson.D); found {
		answer.Document, answer.Documents = value, 1
	}
	if cursor, is := document.Get(reply, "cursor").(bson.D); is {
		answer.Document = first(cursor, "firstBatch")
	}
	return answer, ""
}
