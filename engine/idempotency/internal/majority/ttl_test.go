package majority_test

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/majority"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

func TestATTLIndexUnderAnotherNameIsAcceptedIfItIsEqual(t *testing.T) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		database := testmongo.Database(t, uri)
		for name, c := range map[string]struct {
			index    *options.IndexOptionsBuilder
			accepted bool
		}{
			"equal":     {options.Index().SetExpireAfterSeconds(0), true},
			"later":     {options.Index().SetExpireAfterSeconds(3600), false},
			"no_expiry": {options.Index(), false},
		} {
			records := database.Collection(name)
			existing := mongo.IndexModel{Keys: bson.M{"expiresAt": 1}, Options: c.index.SetName("ttl_records")}
			if _, err := records.Indexes().CreateOne(t.Context(), existing); err != nil {
				t.Fatal(err)
			}
			if err := majority.EnsureTTL(t.Context(), records); (err == nil) != c.accepted {
				t.Errorf("%s: got %v, want accepted: %v", name, err, c.accepted)
			}
		}
	})
}
