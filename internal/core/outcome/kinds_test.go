package outcome

import (
	"testing"
)

func TestEachKindParsesAsItIsPrinted(t *testing.T) {
	record := []string{"one of its ", "rows", ` with kind "fee", paid true`}
	details := map[Kind][]string{
		FlowFails: {` with "no order"`, " after GET /orders"}, OtherAnswer: {Answer{Refusal: 409}.String()}, CallMissing: {" once"},
		Lacks: record, HasLost: record, Repeats: record, HasAnother: record,
		OtherWord: {`"new"`, "false"}, Matches: {"users.id"}, DoesNotMatch: {"users.id"}, OtherReply: {"body.position"},
		Announces: {"users"}, WrongAnswer: {"body.cents"},
	}
	for kind := NotSettled; int(kind) < len(wordings); kind++ {
		if line := kind.Of("orders.status", details[kind]...).Line; parseKind(line) != kind {
			t.Errorf("%q is of the kind %d, and parses as %d", line, kind, parseKind(line))
		}
	}
}
