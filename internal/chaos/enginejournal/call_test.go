package enginejournal

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

func newRecorder() *Recorder {
	began := time.Now()
	return New(func() time.Duration { return time.Since(began) })
}

// recordCall records a command whose comment names its step.
func (r *Recorder) recordCall(a *Actor, request wire.Frame, body bson.D) *Call {
	command := mongocmd.Parse(body)
	return r.Sent(a, request, command, string(command.Point))
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestAnUpdateChangesTheFieldsThatTheStreamNames(t *testing.T) {
	before := bson.D{{Key: "a", Value: 1}, {Key: "b", Value: bson.D{{Key: "c", Value: 2}, {Key: "d", Value: 3}}}, {Key: "e", Value: 4}}
	kept := slices.Clone(before)
	after := updated(before, bson.D{{Key: "a", Value: 5}, {Key: "b.c", Value: 6}, {Key: "f.g", Value: 7}}, []string{"e", "b.d", "h"})
	want := bson.D{{Key: "a", Value: 5}, {Key: "b", Value: bson.D{{Key: "c", Value: 6}}}, {Key: "f", Value: bson.D{{Key: "g", Value: 7}}}}
	if !reflect.DeepEqual(after, want) || !reflect.DeepEqual(before, kept) {
		t.Errorf("%v, from %v", after, before)
	}
}

// One process publishes and its reply is delayed. Meanwhile another finds the event and creates a
// delivery.
func TestWriteWithLateReplyPrecedesItsEffects(t *testing.T) {
	r := newRecorder()
	process := func(index int) *Actor { return &Actor{Index: index, Number: 1} }
	send := func(a *Actor, point store.Point, collection, id string) *Call {
		body := bson.D{
			{Key: "insert", Value: collection}, {Key: "comment", Value: string(point)},
			{Key: "documents", Value: bson.A{bson.D{{Key: "_id", Value: id}}}},
		}
		return r.recordCall(a, []byte(id), body)
	}
	reply := func(at uint32) bson.D {
		return bson.D{{Key: "n", Value: int32(1)}, {Key: "operationTime", Value: bson.Timestamp{T: at}}}
	}
	event := send(process(1), protocol.Publish, "x.events", "event")
	delivery := send(process(2), protocol.DeliveryCreate, "x.deliveries", "delivery")
	r.Applied(delivery, reply(2))
	r.Emit(journal.ProcessFrozen, 2, &journal.Pause{})
	r.Applied(event, reply(1))
	for at, docKey := range []string{"x.events event", "x.deliveries delivery"} {
		n := notification{Operation: "insert", Time: bson.Timestamp{T: uint32(at + 1)}}
		n.Namespace.Coll, _, _ = strings.Cut(docKey, " ")
		_, n.Key.ID, _ = strings.Cut(docKey, " ")
		n.Document = bson.D{{Key: "_id", Value: n.Key.ID}}
		r.recordChange(&n)
	}
	var got []string
	for _, e := range r.Round.journal([]string{"publisher", "worker"}, journal.Start{}).Events {
		switch data := e.Data.(type) {
		case *journal.Write:
			got = append(got, string(rune('0'+e.Process))+" "+data.Point)
		case *journal.Pause:
			got = append(got, "later")
		}
	}
	if want := []string{"1 event.publish", "2 delivery.create", "later"}; !slices.Equal(got, want) {
		t.Errorf("the record says %q, want %q", got, want)
	}
}

// A write that finds no primary succeeds on the driver's retry, so the engine sees no failure.
func TestDriverRetryHidesTheFirstError(t *testing.T) {
	r, a := newRecorder(), &Actor{Index: 1, Number: 1}
	body := bson.D{
		{Key: "findAndModify", Value: "x.deliveries"}, {Key: "comment", Value: string(protocol.DeliverySucceed)},
		{Key: "txnNumber", Value: int64(1)},
	}
	for _, reply := range []bson.D{{{Key: "code", Value: int32(10107)}, {Key: "errmsg", Value: "not primary"}},
		{{Key: "n", Value: int32(1)}}} {
		c := r.recordCall(a, []byte("request"), body)
		r.Applied(c, reply)
		r.Returned(c, reply)
	}
	var got []string
	for _, e := range r.entries {
		if e.event.Kind == journal.Answered {
			got = append(got, e.event.Data.(*journal.Reply).Error)
		}
	}
	if !slices.Equal(got, []string{""}) {
		t.Errorf("the engine got errors %q", got)
	}
}

// retryable builds the first retryable write of a session.
func retryable(command, collection string, point store.Point, session string) bson.D {
	return bson.D{
		{Key: command, Value: collection}, {Key: "comment", Value: string(point)}, {Key: "txnNumber", Value: int64(1)},
		{Key: "lsid", Value: bson.D{{Key: "id", Value: bson.Binary{Data: []byte(session)}}}},
	}
}

// A reap is delayed, its retry matches nothing, and then the original runs and matches.
func TestLateOriginalBecomesASeparateCall(t *testing.T) {
	r := newRecorder()
	worker := &Actor{Index: 1, Number: 1}
	body := retryable("findAndModify", "x.history", protocol.Reap, "session")
	first, second := r.recordCall(worker, nil, body), r.recordCall(worker, nil, body)
	nothing := bson.D{{Key: "value", Value: nil}}
	r.Applied(second, nothing)
	r.Returned(second, nothing)
	streamedAt := len(r.entries) // from here on, the change stream may have shown the original's write
	r.Applied(first, bson.D{{Key: "value", Value: bson.D{{Key: "_id", Value: "attempt"}}}})
	called, returned := map[int]int{}, map[int]int{}
	for i, entry := range r.entries {
		switch entry.event.Kind {
		case journal.Called:
			if called[entry.event.Task]++; i >= streamedAt {
				t.Error("the call is recorded after its effect")
			}
		case journal.Returned:
			returned[entry.event.Task]++
		}
	}
	if len(called) != 2 || len(returned) != 1 {
		t.Errorf("called by task: %v, returned: %v; want two calls, one of them without an answer", called, returned)
	}
}

// A claim matches nothing, its connection breaks, and the driver's retry matches.
func TestRetryErasesTheUndeliveredReply(t *testing.T) {
	r := newRecorder()
	worker := &Actor{Index: 1, Number: 1}
	body := retryable("findAndModify", "x.history", protocol.AttemptClaim, "session")
	for _, value := range []any{nil, bson.D{{Key: "_id", Value: "attempt"}}} {
		c, reply := r.recordCall(worker, nil, body), bson.D{{Key: "value", Value: value}}
		r.Applied(c, reply)
		r.Returned(c, reply)
	}
	var answers []*journal.Answer
	sent := 0 // both sends are recorded: after an error, the second shows that the driver saw it
	for _, entry := range r.entries {
		if answer, is := entry.event.Data.(*journal.Answer); is {
			answers = append(answers, answer)
		}
		if entry.event.Kind == journal.Issued {
			sent++
		}
	}
	if len(answers) != 1 || answers[0].Documents != 1 || len(r.calls) != 1 || sent != 2 {
		t.Errorf("%d calls with %d answers, sent %d times", len(r.calls), len(answers), sent)
	}
}

func TestRoundOmitsDeliveriesOfEarlierRounds(t *testing.T) {
	r := newRecorder()
	worker := &Actor{Index: 1, Number: 1}
	for _, id := range []string{"old", "new"} {
		if id == "new" {
			n := notification{Operation: "insert", Document: bson.D{{Key: "_id", Value: id}}}
			n.Namespace.Coll, n.Key.ID = "x.deliveries", id
			r.recordChange(&n)
		}
		ends := bson.D{
			{Key: "findAndModify", Value: "x.deliveries"}, {Key: "comment", Value: string(protocol.DeliverySucceed)},
			{Key: "query", Value: bson.D{{Key: "_id", Value: id}}},
		}
		r.Returned(r.recordCall(worker, nil, ends), bson.D{{Key: "value", Value: nil}})
	}
	questions, answers := 0, 0
	for _, e := range r.Round.journal([]string{"worker"}, journal.Start{}).Events {
		switch data := e.Data.(type) {
		case *journal.Question:
			if questions++; data.Key != "new" {
				t.Errorf("the journal mentions %s", data.Key)
			}
		case *journal.Answer:
			answers++
		}
	}
	if questions != 1 || answers != 1 {
		t.Errorf("%d questions and %d answers", questions, answers)
	}
}

func TestInFlightCommandPrecedesProcessClose(t *testing.T) {
	r := newRecorder()
	a := &Actor{Index: 1, Number: 1}
	r.Report(a, journal.Event{Kind: journal.ProcessClosed, Process: 1, Data: &journal.Problem{}})
	r.recordCall(a, nil, bson.D{{Key: "findAndModify", Value: "x.events"}, {Key: "comment", Value: string(protocol.Publish)}})
	events := r.Round.journal([]string{"publisher"}, journal.Start{}).Events
	if last := events[len(events)-2]; last.Kind != journal.ProcessClosed || len(events) != 5 {
		t.Errorf("%d events, the last is %+v", len(events), last)
	}
}

// This holds even if another process wrote the document last.
func TestLeaseKeepsItsHolderAcrossRounds(t *testing.T) {
	r := newRecorder()
	running := []*Actor{{Index: 1, Number: 1}, {Index: 2, Number: 1}}
	for i, set := range []bson.D{{{Key: "orderedLockToken", Value: "mine"}}, {{Key: "cursor", Value: 9}}} {
		body := bson.D{{Key: "findAndModify", Value: "x.subscriptions"}, {Key: "comment", Value: "a step"}}
		by := r.recordCall(running[i], []byte(set[0].Key), body)
		at := bson.Timestamp{T: uint32(i + 1)}
		r.Applied(by, bson.D{{Key: "value", Value: bson.D{{Key: "_id", Value: "s"}}}, {Key: "operationTime", Value: at}})
		n := notification{Operation: "insert", Time: at, Document: append(bson.D{{Key: "_id", Value: "s"}}, set...)}
		if n.Namespace.Coll, n.Key.ID = "x.subscriptions", "s"; i > 0 {
			n.Operation, n.Update.Set = "update", set
		}
		r.recordChange(&n)
	}
	for range 2 { // rounds
		r.NextRound(running, "")
		if len(r.changes) != 2 || document.Has(r.changes[0].write.Document, "orderedLockToken") {
			t.Fatalf("the subscription: %+v", r.changes)
		}
		if taken := r.changes[1]; taken.by.actor.Index != 1 || len(taken.write.Document) != 3 {
			t.Errorf("the lease: %+v", taken)
		}
	}
}

// A no-op write returns the operationTime of the previous write, which is another command's.
func TestNoOpWriteIsNotTheAuthor(t *testing.T) {
	r := newRecorder()
	send := func(index int, point store.Point, text string) *Call {
		body := bson.D{{Key: "findAndModify", Value: "x.subscriptions"}, {Key: "comment", Value: string(point)}}
		return r.recordCall(&Actor{Index: index, Number: 1}, []byte(text), body)
	}
	idle, holder := send(1, protocol.CursorSettle, "cursor discoveryLockToken"),
		send(2, protocol.CursorAdvance, "cursor discoveryLockToken mine")
	changed := bson.D{{Key: "value", Value: bson.D{{Key: "_id", Value: "s"}}}, {Key: "operationTime", Value: bson.Timestamp{T: 7}}}
	r.Applied(idle, changed)
	r.Applied(holder, changed)
	r.documents["x.subscriptions s"] = bson.D{{Key: "_id", Value: "s"}, {Key: "discoveryLockToken", Value: "mine"}}
	n := notification{Operation: "update", Time: bson.Timestamp{T: 7}}
	n.Namespace.Coll, n.Key.ID = "x.subscriptions", "s"
	n.Update.Set, n.Update.Unset = bson.D{{Key: "cursor", Value: 9}}, []string{"discoveryLockToken"}
	r.recordChange(&n)
	taker := send(3, protocol.DiscoveryLease, "discoveryLockToken next")
	r.Applied(taker, changed)
	n.Update.Set, n.Update.Unset = bson.D{{Key: "discoveryLockToken", Value: "next"}}, nil
	r.recordChange(&n)
	for i, writer := range []*Call{holder, taker} {
		if by := r.attribution().authorOf(&r.changes[i]); by != writer {
			t.Errorf("the write %d is attributed to %+v", i, by)
		}
	}
}

// The reply to a retry has the time of the latest write, which may be another command's.
func TestRetriedCommandIsNotAttributedByTime(t *testing.T) {
	r := newRecorder()
	changed := bson.D{{Key: "value", Value: bson.D{{Key: "_id", Value: "s"}}}, {Key: "operationTime", Value: bson.Timestamp{T: 7}}}
	send := func(index int) *Call {
		body := retryable("findAndModify", "x.subscriptions", protocol.CursorAdvance, fmt.Sprint(index))
		return r.recordCall(&Actor{Index: index, Number: 1}, []byte("cursor"), body)
	}
	send(1)
	again, writer := send(1), send(2)
	r.Applied(again, changed)
	r.Applied(writer, changed)
	n := notification{Operation: "update", Time: bson.Timestamp{T: 7}}
	n.Namespace.Coll, n.Key.ID = "x.subscriptions", "s"
	n.Update.Set = bson.D{{Key: "cursor", Value: 9}}
	r.documents["x.subscriptions s"] = bson.D{{Key: "_id", Value: "s"}}
	r.recordChange(&n)
	if by := r.attribution().authorOf(&r.changes[0]); by != writer {
		t.Errorf("the write is attributed to %+v", by)
	}
}

// After a failover, all drivers retry their commands.
func TestLeaseAcquisitionIsAttributedByToken(t *testing.T) {
	r := newRecorder()
	var taker *Call
	for index, token := range []string{"hers", "mine"} {
		body := retryable("findAndModify", "x.subscriptions", protocol.OrderLease, token)
		a := &Actor{Index: index + 1, Number: 1}
		for range 2 {
			taker = r.recordCall(a, []byte("s orderedLockToken "+token), body)
		}
		r.Applied(taker, bson.D{{Key: "value", Value: nil}, {Key: "operationTime", Value: bson.Timestamp{T: 7}}})
	}
	n := notification{Operation: "update", Time: bson.Timestamp{T: 7}}
	n.Namespace.Coll, n.Key.ID = "x.subscriptions", "s"
	n.Update.Set = bson.D{{Key: "orderedLockToken", Value: "mine"}}
	r.documents["x.subscriptions s"] = bson.D{{Key: "_id", Value: "s"}}
	r.recordChange(&n)
	if by := r.attribution().authorOf(&r.changes[0]); by != taker {
		t.Errorf("the lease is attributed to %+v", by)
	}
}

// After a failover no reply says who wrote, and a request for a lease names the same fields.
func TestARenewalIsAttributedToTheCommandWithItsToken(t *testing.T) {
	r := newRecorder()
	var renewal *Call
	for index, token := range []string{"hers", "mine"} {
		body := retryable("findAndModify", "x.subscriptions", protocol.OrderHeartbeat, token)
		renewal = r.recordCall(&Actor{Index: index + 1}, []byte("s orderedLockedUntil "+token), body)
		r.Applied(renewal, bson.D{{Key: "code", Value: int32(11602)}, {Key: "operationTime", Value: bson.Timestamp{T: 6}}})
	}
	n := notification{Operation: "update", Time: bson.Timestamp{T: 7}}
	n.Namespace.Coll, n.Key.ID = "x.subscriptions", "s"
	n.Update.Set = bson.D{{Key: "orderedLockedUntil", Value: bson.DateTime(9)}}
	r.documents["x.subscriptions s"] = bson.D{{Key: "orderedLockToken", Value: "mine"}}
	r.recordChange(&n)
	events := r.Round.journal([]string{"other", "holder"}, journal.Start{}).Events
	if last := events[len(events)-2]; last.Kind != journal.Wrote || last.Task != renewal.task {
		t.Errorf("the journal ends with %+v, want a write by task %d", last, renewal.task)
	}
}

// The document no longer has the token after the release.
func TestReleaseIsAttributedByOldToken(t *testing.T) {
	r := newRecorder()
	body := retryable("update", "x.history", protocol.AttemptRelease, "session")
	worker := &Actor{Index: 1, Number: 1}
	r.recordCall(worker, []byte("lockToken mine"), body)
	again := r.recordCall(worker, []byte("lockToken mine"), body)
	r.Applied(again, bson.D{{Key: "n", Value: int32(1)}, {Key: "operationTime", Value: bson.Timestamp{T: 7}}})
	n := notification{Operation: "update", Time: bson.Timestamp{T: 7}}
	n.Namespace.Coll, n.Key.ID = "x.history", "attempt"
	n.Update.Unset = []string{"lockToken"}
	r.documents["x.history attempt"] = bson.D{{Key: "_id", Value: "attempt"}, {Key: "lockToken", Value: "mine"}}
	r.recordChange(&n)
	if by := r.attribution().authorOf(&r.changes[0]); by != again {
		t.Errorf("the write is attributed to %+v", by)
	}
}

// A single result covers the whole batch.
func TestBatchCompletionRecordsOneCallPerDelivery(t *testing.T) {
	r := newRecorder()
	var updates bson.A
	for _, id := range []string{"old", "new"} {
		updates = append(updates, bson.D{{Key: "q", Value: bson.D{{Key: "_id", Value: id}}}, {Key: "u", Value: bson.D{}}})
	}
	n := notification{Operation: "insert", Document: bson.D{{Key: "_id", Value: "new"}}}
	n.Namespace.Coll, n.Key.ID = "x.deliveries", "new"
	r.recordChange(&n)
	ends := bson.D{
		{Key: "update", Value: "x.deliveries"}, {Key: "comment", Value: string(protocol.DeliverySucceed)},
		{Key: "updates", Value: updates},
	}
	r.Returned(r.recordCall(&Actor{Index: 1, Number: 1}, nil, ends), bson.D{{Key: "n", Value: int32(2)}})
	var got []string
	for _, e := range r.Round.journal([]string{"worker"}, journal.Start{}).Events {
		switch data := e.Data.(type) {
		case *journal.Question:
			got = append(got, data.Key)
		case *journal.Answer:
			got = append(got, fmt.Sprint(data.Documents))
		}
	}
	if want := []string{"new", "2"}; !slices.Equal(got, want) {
		t.Errorf("the record says %q, want %q", got, want)
	}
}

func TestPublishedIDsListsEveryEvent(t *testing.T) {
	filter := func(id any) bson.D { return bson.D{{Key: "q", Value: bson.D{{Key: "_id", Value: id}}}} }
	for name, c := range map[string]struct {
		body bson.D
		want []string
	}{
		"one": {
			bson.D{
				{Key: "findAndModify", Value: "events"}, {Key: "query", Value: bson.D{{Key: "_id", Value: "a"}}},
			}, []string{"a"},
		},
		"together": {
			bson.D{{Key: "update", Value: "events"}, {Key: "updates", Value: bson.A{filter("a"), filter("b")}}},
			[]string{"a", "b"},
		},
		"verified": {
			bson.D{
				{Key: "update", Value: "events"},
				{Key: "updates", Value: bson.A{filter(bson.D{{Key: "$in", Value: bson.A{"a", "b"}}})}},
			}, []string{"a", "b"},
		},
	} {
		if got := publishedIDs(c.body); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestOnlyAnEnginesCommentsNameSteps(t *testing.T) {
	for comment, want := range map[any]bool{string(protocol.Publish): true, "the report of May": false, int32(7): false} {
		if got := IsStep(string(mongocmd.Parse(bson.D{{Key: "find", Value: "orders"}, {Key: "comment", Value: comment}}).Point)); got != want {
			t.Errorf("%v: %v, want %v", comment, got, want)
		}
	}
}
