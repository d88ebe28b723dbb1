package mongodriver

import (
	"encoding/binary"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
)

func TestSummarizeShowsBulkWriteOperations(t *testing.T) {
	document := func(d bson.D) []byte {
		b, err := bson.Marshal(d)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	var operations []byte
	for _, d := range []bson.D{
		{
			{Key: "update", Value: int32(0)}, {Key: "filter", Value: bson.D{{Key: "a", Value: 1}}},
			{Key: "updateMods", Value: bson.D{{Key: "$set", Value: bson.D{{Key: "b", Value: 2}}}}}, {Key: "multi", Value: false},
		},
		{{Key: "delete", Value: int32(0)}, {Key: "filter", Value: bson.D{{Key: "a", Value: 3}}}},
		{{Key: "insert", Value: int32(0)}, {Key: "document", Value: bson.D{{Key: "a", Value: 4}}}},
	} {
		operations = append(operations, document(d)...)
	}
	message := append(make([]byte, bodyAt), document(bson.D{{Key: "bulkWrite", Value: int32(1)}})...)
	message = binary.LittleEndian.AppendUint32(append(message, 1), uint32(4+len("ops")+1+len(operations)))
	message = append(append(message, "ops\x00"...), operations...)
	if got, want := summarize(message), "{a: 1} update {$set: {b: 2}} {a: 3} delete {document: {a: 4}, insert: 0}"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
