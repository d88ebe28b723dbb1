package enginejournal

import (
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// Call is one command seen by a proxy. A driver's retry of a write is the same call: the server
// deduplicates it by session and txnNumber. Each call has a task of its own: the proxy cannot tell
// which goroutine sent it, and a wrong guess would pair a reply with another request.
type Call struct {
	actor         *Actor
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

func (c *Call) event(kind journal.Kind, data journal.Data) journal.Event {
	return journal.Event{Kind: kind, Process: c.actor.Index, Task: c.task, Data: data}
}

// Task returns the call's task in the journal, or 0 for nil.
func (c *Call) Task() int {
	if c == nil {
		return 0
	}
	return c.task
}

// Sent records a command that a process sends at an injection point. It returns nil if the workers
// are foreign, since no invariant reads their commands. The methods that take a call ignore nil.
func (r *Recorder) Sent(a *Actor, request wire.Frame, sent *mongocmd.Command, point string) *Call {
	command := sent.Command
	command.Point = store.Point(point)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.foreign != "" {
		return nil
	}
	a.namesSteps = a.namesSteps || IsStep(string(sent.Point))
	if IsStep(point) {
		r.addPrefix(command.Collection)
	}
	number := sent.RetryKey()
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
			r.add(earlier.event(journal.Issued, &journal.Command{Point: earlier.point, Name: sent.Verb, Collection: earlier.collection}))
		}
		return earlier
	}
	c := &Call{
		actor: a, sentIndex: len(r.entries), task: r.newTask(a), point: point, collection: command.Collection,
		writes: sent.IsWrite(), questions: sim.QuestionsOf(command), request: request,
	}
	if c.writes {
		r.calls = append(r.calls, c)
		if number != "" {
			r.sent[number] = c
		}
	}
	if c.point != "" && (c.writes || c.questions != nil) {
		r.add(c.event(journal.Issued, &journal.Command{Point: c.point, Name: sent.Verb, Collection: c.collection}))
	}
	for _, question := range c.questions {
		r.add(c.event(journal.Called, question))
	}
	if a.closed {
		r.closeLater(a)
	}
	return c
}

// Applied records the server's reply before the process sees it.
func (r *Recorder) Applied(c *Call, reply bson.D) {
	if c == nil {
		return
	}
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
	if mongocmd.IsNotPrimary(reply) || document.Has(reply, "writeConcernError") {
		return // The write may be rolled back, and applied again by the next primary.
	}
	c.appliedEnd = 1 + index
	c.operationTime, _ = document.Get(reply, "operationTime").(bson.Timestamp)
	c.documents, c.modified = answer.Documents, document.Text(answer.Document, "_id")
}

// splitLateCall handles an original that the server ran after its retry had matched nothing and
// been answered. The original becomes a separate, unanswered call. It is recorded at the retry's
// position, because the change stream may already have shown its effect.
func (r *Recorder) splitLateCall(c *Call) *Call {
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

// Returned records that the process gets the reply. An ambiguous error records no result: the write
// may have happened, may happen later, or never.
func (r *Recorder) Returned(c *Call, reply bson.D) {
	if c == nil {
		return
	}
	answer, problem := answerOf(c.point, reply)
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.point != "" && (c.writes || c.questions != nil) {
		c.answeredIndex = r.add(c.event(journal.Answered, &journal.Reply{Point: c.point, Error: problem}))
	}
	if strings.HasPrefix(c.point, "subscription.") {
		c.actor.subscribeIndex = r.add(journal.Event{})
	}
	if c.actor.IsOpaque && problem == "" {
		r.inferEvents(c, reply)
	}
	if c.questions != nil && (problem == "" || answer.Result == journal.Duplicate) {
		c.returnedIndex = r.add(c.event(journal.Returned, answer))
	}
}

// answerOf converts a reply to the caller's result, or an error text.
func answerOf(point string, body bson.D) (answer *journal.Answer, problem string) {
	reply := mongocmd.ParseReply(body)
	answer = &journal.Answer{Point: point, Documents: reply.Documents, Document: reply.Document}
	if reply.Code == store.CodeDuplicateKey {
		answer.Result = journal.Duplicate
	}
	return answer, reply.Problem
}
