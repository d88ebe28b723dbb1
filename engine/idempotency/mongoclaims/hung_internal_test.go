package mongoclaims

import (
	"fmt"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

func TestAScanEndsIfItsCursorHangs(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		database := testmongo.Swallowing(t, uri, "getMore", "killCursors")
		s, err := New(database, "billing", Options{CallTimeout: 500 * time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		var records []bson.M
		for i := range 150 { // more than the first batch
			records = append(records, bson.M{"_id": fmt.Sprint("billing:", i), "version": version})
		}
		if _, err := s.collection.InsertMany(t.Context(), records); err != nil {
			t.Fatal(err)
		}
		if _, err := s.scan(t.Context(), "", 1000); !mongo.IsTimeout(err) {
			t.Errorf("got %v, want a timeout", err)
		}
	})
}
