package wire

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// Source: manual, "Sparse Indexes", "Sparse Index On A Collection Cannot Return Complete Results".
func TestCountWithSparseHintCountsIndexedDocuments(t *testing.T) {
	c := dial(t, newServer(t, mongosim.Options{}, nil))
	c.ok(d("insert", "c", "documents", bson.A{d("_id", 1, "x", 1), d("_id", 2)}))
	c.ok(d("createIndexes", "c", "indexes", bson.A{d("key", d("x", 1), "name", "x_1", "sparse", true)}))
	for _, row := range []struct {
		more bson.D
		want int64
	}{
		{nil, 2},
		{d("hint", "x_1"), 1},
		{d("hint", d("x", 1)), 1},
		{d("hint", "_id_"), 2},
	} {
		if got := c.ok(append(d("count", "c"), row.more...)).Lookup("n").AsInt64(); got != row.want {
			t.Errorf("%v: %d, want %d", row.more, got, row.want)
		}
	}
	c.code(d("count", "c", "hint", "y_1"), 2)
}
