package simtest_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// TestASecondaryMayLag reads an order that was just written. A read that goes to a secondary can
// miss it, unless both belong to a session, which is causally consistent.
func TestASecondaryMayLag(t *testing.T) {
	for name, row := range map[string]struct {
		preference      *readpref.ReadPref
		session, misses bool
	}{
		"primary": {preference: readpref.Primary()},
		"nearest": {preference: readpref.Nearest(), misses: true},
		"session": {preference: readpref.Secondary(), session: true},
	} {
		text, err := explore(t, simtest.Options{Runs: 10}, func(w *simtest.World) {
			var missed error
			w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
				orders := simmongo.Database(p).Collection("orders", options.Collection().SetReadPreference(row.preference))
				work := func(ctx context.Context) error {
					paid, upsert := bson.M{"$set": bson.M{"paid": true}}, options.UpdateOne().SetUpsert(true)
					if _, err := orders.UpdateOne(ctx, bson.M{"_id": 1}, paid, upsert); err != nil {
						return err
					}
					err := orders.FindOne(ctx, bson.M{"_id": 1}).Err()
					if errors.Is(err, mongo.ErrNoDocuments) {
						missed = err
					}
					return err
				}
				if !row.session {
					return work(ctx)
				}
				return simmongo.Client(p).UseSession(ctx, work)
			})
			w.Always("an order that was stored is found", func() error { return missed })
		})
		if err != nil {
			t.Fatal(err)
		}
		if (text != "") != row.misses || row.misses && !strings.Contains(text, "stale-read") {
			t.Errorf("%s: %s", name, text)
		}
	}
}
