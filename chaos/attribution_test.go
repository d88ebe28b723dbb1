package chaos

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// The worker's own release can fail inside the driver, where the proxy does not see it.
func TestAReleaseAfterTheNextClaimIsNotTheWorkers(t *testing.T) {
	r, l := newRecord(), &incarnation{process: &process{index: 1}, number: 1}
	worker := 0
	for _, token := range []string{"a", "b"} {
		set := bson.D{{Key: "lockOwner", Value: "worker"}, {Key: "lockToken", Value: token}}
		worker = r.taskOf(l, store.Command{Point: protocol.AttemptClaim, Pipeline: []bson.D{{{Key: "$set", Value: set}}}})
	}
	release := store.Command{Point: protocol.AttemptRelease, Filter: bson.D{{Key: "lockToken", Value: "a"}}}
	if r.taskOf(l, release) == worker {
		t.Error("the release is attributed to the worker, whose next claim is in flight")
	}
}

func TestAnInterruptedReapIsTheAuthorOfALostAttempt(t *testing.T) {
	r := newRecord()
	body := retryable("findAndModify", "x.history", protocol.Reap, "session")
	reap := r.recordCall(&incarnation{process: &process{index: 1}}, []byte("status error: stopped renewing"), body)
	r.applied(reap, bson.D{{Key: "code", Value: int32(11602)}, {Key: "operationTime", Value: bson.Timestamp{T: 6}}})
	for i, want := range []struct {
		id, message string
		author      *call
	}{{"one", "declined", nil}, {"two", "stopped renewing", reap}} {
		n := notification{Operation: "update", Time: bson.Timestamp{T: 7, I: uint32(i)}}
		n.Namespace.Coll, n.Key.ID = "x.history", want.id
		n.Update.Set = bson.D{{Key: "status", Value: "error"}, {Key: "error", Value: bson.D{{Key: "message", Value: want.message}}}}
		r.documents["x.history "+want.id] = bson.D{{Key: "_id", Value: want.id}}
		r.recordChange(&n)
		if by := r.attribution().authorOf(&r.changes[i]); by != want.author {
			t.Errorf("%q is attributed to %+v", want.message, by)
		}
	}
}

// I16 uses that read to determine which of the batch's leases the worker knows about.
func TestTheReadAfterABatchBelongsToItsClaimer(t *testing.T) {
	r, l := newRecord(), &incarnation{process: &process{index: 1}, number: 1}
	task := func(command string) int {
		var body bson.D
		if err := bson.UnmarshalExtJSON([]byte(command), false, &body); err != nil {
			t.Fatal(err)
		}
		return r.taskOf(l, commandOf(body))
	}
	claimer := task(`{"update": "x.history", "comment": "attempt.claim", "updates": [{"multi": true,
		"q": {"_id": {"$in": ["a", "b"]}}, "u": [{"$set": {"lockOwner": "w", "lockToken": "t"}}]}]}`)
	reader := task(`{"aggregate": "x.deliveries", "comment": "event.read", "pipeline": [{"$match": {}},
		{"$unionWith": {"pipeline": [{"$match": {"_id": {"$in": ["a", "b"]}, "lockToken": "t"}}]}}]}`)
	if reader != claimer {
		t.Errorf("task %d claims, and task %d reads", claimer, reader)
	}
}
