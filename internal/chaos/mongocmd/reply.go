package mongocmd

import (
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Reply is the server's answer in parsed form.
type Reply struct {
	// Documents counts those that a write has matched or created.
	Documents int64
	// Document is the first that the reply has, or nil.
	Document bson.D
	// Code and Problem describe an error. They are zero without one.
	Code    int64
	Problem string
}

// ParseReply also takes nil.
func ParseReply(body bson.D) Reply {
	var reply Reply
	for _, count := range []string{"n", "nInserted", "nMatched", "nUpserted", "nDeleted"} { // a bulkWrite has no n
		reply.Documents += document.Integer(document.Get(body, count))
	}
	failure := body
	if errors := First(body, "writeErrors"); errors != nil {
		failure = errors
	} else if concern, ok := document.Get(body, "writeConcernError").(bson.D); ok {
		failure = concern
	}
	reply.Code = document.Integer(document.Get(failure, "code"))
	if reply.Code != 0 {
		reply.Problem = fmt.Sprintf("(%d) %s", reply.Code, document.Text(failure, "errmsg"))
		return reply
	}
	// An upsert that asks for the old document returns none.
	if last, ok := document.Get(body, "lastErrorObject").(bson.D); ok {
		reply.Documents = document.Integer(document.Get(last, "n"))
	}
	if value, ok := document.Get(body, "value").(bson.D); ok {
		reply.Document = value
		reply.Documents = 1
	}
	if cursor, ok := document.Get(body, "cursor").(bson.D); ok {
		reply.Document = First(cursor, "firstBatch")
	}
	return reply
}

// NotPrimaryCodes are returned by a member that is not, or no longer, the primary. Source: driver
// specification "Server Discovery and Monitoring", "not writable primary" and "node is recovering".
var NotPrimaryCodes = []int64{10107, 13435, 10058, 11600, 11602, 13436, 189, 91}

// IsNotPrimary reports whether a reply has one of those codes.
func IsNotPrimary(reply bson.D) bool {
	code := document.Integer(document.Get(reply, "code"))
	if concern, failed := document.Get(reply, "writeConcernError").(bson.D); failed {
		code = document.Integer(document.Get(concern, "code"))
	}
	return slices.Contains(NotPrimaryCodes, code)
}
