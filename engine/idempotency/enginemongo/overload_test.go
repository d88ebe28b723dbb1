package enginemongo_test

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
	"github.com/fencepost-sim/fencepost/mongotest"
)

// The commands are those of the marker, of the handler and of the commit.
func TestLoadSheddingFailsNoAttempt(t *testing.T) {
	const rateLimited = 463
	for _, command := range []string{"update", "insert", "commitTransaction"} {
		t.Run(command, func(t *testing.T) {
			database := testmongo.Database(t, mongotest.Start(t))
			guard, err := enginemongo.Init(t.Context(), database, enginemongo.Options{OnError: func(error) {}})
			if err != nil {
				t.Fatal(err)
			}
			// Without the label RetryableError the driver does not resend, so the guard sees the
			// refusal.
			shed := bson.D{
				{Key: "configureFailPoint", Value: "failCommand"}, {Key: "mode", Value: bson.M{"times": 1}},
				{Key: "data", Value: bson.M{
					"failCommands": bson.A{command}, "errorCode": rateLimited, "errorLabels": bson.A{store.LabelOverloaded},
				}},
			}
			if err := database.Client().Database("admin").RunCommand(t.Context(), shed).Err(); err != nil {
				t.Fatal(err)
			}
			s := shop{guard: guard, invoices: database.Collection("invoices")}
			s.expect(t, 1, s.deliver(t, "billing", nil))
		})
	}
}
