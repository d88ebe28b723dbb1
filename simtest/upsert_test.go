package simtest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// visits counts the visits of a user by an upsert in each of two processes.
func visits(filter bson.M) func(w *simtest.World) {
	return func(w *simtest.World) {
		var refused error
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				_, err := simmongo.Database(p).Collection("visits").UpdateOne(ctx,
					filter, bson.M{"$inc": bson.M{"n": 1}}, options.UpdateOne().SetUpsert(true))
				if err != nil && strings.Contains(err.Error(), "E11000") {
					refused = err
				}
				return err
			})
		}
		w.Always("no user is there twice", func() error {
			if found := simmongo.Documents[bson.D](w, "visits"); len(found) > 1 {
				return fmt.Errorf("found %v", found)
			}
			return nil
		})
		w.Always("no visit is refused", func() error { return refused })
	}
}

// Two classic bugs, neither of which shows without faults. Without a unique index, two documents
// are inserted. With a filter on more fields than the index has, the server does not retry the
// duplicate key.
func TestUpsertsOfTwoProcessesRace(t *testing.T) {
	for want, filter := range map[string]bson.M{
		"no user is there twice": {"user": "x"},
		"no visit is refused":    {"_id": "x", "kind": "user"},
		"":                       {"_id": "x"},
	} {
		text, err := explore(t, simtest.Options{Runs: 20}, visits(filter))
		if err != nil {
			t.Fatal(err)
		}
		if want == "" && text != "" || !strings.Contains(text, want) || want != "" && !strings.Contains(text, "torn-upsert") {
			t.Errorf("%v: want %q, got %s", filter, want, text)
		}
	}
}
