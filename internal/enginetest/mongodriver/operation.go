package mongodriver

// What a client's command does, and the leases that it shows.

import (
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/rawbson"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

var commandEffects = map[string]operation.Effect{
	"find": operation.Reads, "aggregate": operation.Reads, "count": operation.Reads, "distinct": operation.Reads,
	"insert": operation.Writes, "update": operation.Writes, "delete": operation.Writes, "bulkWrite": operation.Writes,
	"getMore": operation.Reads | operation.Scans, "findAndModify": operation.Reads | operation.Writes,
	"commitTransaction": operation.Commits,
}

var boundaries = map[string]operation.Boundary{"commitTransaction": operation.Commit, "abortTransaction": operation.Rollback}

// maxTTLLease is the longest expiry of a TTL index that counts as a lease, and not as retention.
const maxTTLLease = 10 * time.Minute

func (e *exchange) operation() *operation.Op {
	if e.step != nil {
		return e.step.op
	}
	op := operation.At(e.point())
	if boundary, ok := boundaries[e.name]; ok {
		op.Access = &operation.Access{Boundary: boundary, IsComplete: true}
	}
	if op.Does = commandEffects[e.name]; e.changeStream {
		op.Does |= operation.Watches
	}
	if e.preference != "" {
		op.Does |= operation.ReadsSecondary
	}
	inspect := func(document bson.Raw) {
		if upsert, _ := document.Lookup("upsert").BooleanOK(); upsert {
			op.Does |= operation.Upserts
		}
		findLeases(&op, document, e.world.ServerNow())
	}
	if isMessage(e.request) {
		inspect(e.request[bodyAt:])
		eachSequence(e.request, inspect)
	}
	return &op
}

// findLeases adds the age of each time that a query compares with, each offset from the server's
// clock, and the expiry of a TTL index.
func findLeases(op *operation.Op, document bson.Raw, now time.Time) {
	elements, _ := new(rawbson.Room).Elements(document) // the server refuses what is malformed
	for i, element := range elements {
		key, value := string(element.Key), element.Value
		number, isNumber := value.AsInt64OK()
		switch {
		case value.Type == bson.TypeEmbeddedDocument, value.Type == bson.TypeArray:
			findLeases(op, value.Value, now)
		case key == "expireAfterSeconds" && isNumber:
			if op.Does |= operation.ExpiresLate; number <= int64(maxTTLLease.Seconds()) {
				op.Leases = append(op.Leases, time.Duration(number)*time.Second)
			}
		case strings.HasPrefix(key, "$lt"), strings.HasPrefix(key, "$gt"):
			if at, is := value.TimeOK(); is {
				op.Leases = append(op.Leases, now.Sub(at).Abs())
			} else if ahead, is := operation.UntilUnixTime(float64(number), now); is {
				op.Leases = append(op.Leases, ahead.Abs())
			}
		case key == "amount" && isNow(document.Lookup("startDate")):
			unit, _ := document.Lookup("unit").StringValueOK()
			op.Leases = append(op.Leases, time.Duration(number)*dateUnits[unit])
		case isNumber && i > 0 && isNow(elements[i-1].Value): // as in $subtract: ["$$NOW", 30000]
			op.Leases = append(op.Leases, time.Duration(number)*time.Millisecond)
		}
	}
}

var dateUnits = map[string]time.Duration{"millisecond": time.Millisecond, "second": time.Second, "minute": time.Minute}

func isNow(value bson.RawValue) bool {
	text, _ := value.StringValueOK()
	return text == "$$NOW"
}
