package enginejournal

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol"
)

func TestAnInterruptedReapIsTheAuthorOfALostAttempt(t *testing.T) {
	r := newRecorder()
	body := retryable("findAndModify", "x.history", protocol.Reap, "session")
	reap := r.recordCall(&Actor{Index: 1}, []byte("status error: stopped renewing"), body)
	r.Applied(reap, bson.D{{Key: "code", Value: int32(11602)}, {Key: "operationTime", Value: bson.Timestamp{T: 6}}})
	for i, want := range []struct {
		id, message string
		author      *Call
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

// A background task retries the release of a worker's old claim while that worker claims again.
func TestOverlappingCommandsOfOneLeaseOwnerShareNoTask(t *testing.T) {
	r, a := newRecorder(), &Actor{Index: 1, Number: 1}
	tasks := map[int]bool{}
	claim := `{"findAndModify": "x.history", "comment": "order.claim", "update": [{"$set": {"lockOwner": "w", "lockToken": "a"}}]}`
	release := `{"update": "x.history", "comment": "attempt.release", "updates": [{"q": {"lockToken": "a"}, "u": {}}]}`
	for _, command := range []string{claim, release, claim} {
		var body bson.D
		if err := bson.UnmarshalExtJSON([]byte(command), false, &body); err != nil {
			t.Fatal(err)
		}
		tasks[r.recordCall(a, nil, body).task] = true
	}
	if len(tasks) != 3 {
		t.Errorf("three commands have the tasks %v, so their replies can be mixed up", tasks)
	}
}
