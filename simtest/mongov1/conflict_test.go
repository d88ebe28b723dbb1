package mongov1_test

import (
	"context"
	"testing"

	"go.mongodb.org/mongo-driver/bson"
	"go.mongodb.org/mongo-driver/mongo"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/mongov1"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// A process crashes in a transaction. The server keeps its locks for a minute, during which the
// other process's driver retries without a pause.
func TestConflictRetriesSlowDown(t *testing.T) {
	const plan = "fault crash process=a point=driver.update position=unanswered occurrence=1 span=5s"
	report, err := simtest.Explore(simtest.Options{Plan: plan}, func(w *simtest.World) {
		simmongo.Insert(w, "counters", bson.M{"_id": "c", "n": 0})
		sum := w.NoLostUpdate("no update is lost", func() int64 { return simmongo.Documents[struct{ N int64 }](w, "counters")[0].N })
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				client := mongov1.Connect(p)
				return sum.Add(p, 1, func() error { return increment(ctx, client) })
			})
		}
	})
	if err != nil || len(report.Failures) > 0 || len(report.NotTriggered) > 0 || report.Journal.Steps() > 10_000 {
		t.Errorf("%v, %+v, %d steps", err, report.Failures, report.Journal.Steps())
	}
}

func increment(ctx context.Context, client *mongo.Client) error {
	counters := client.Database("app").Collection("counters")
	return client.UseSession(ctx, func(session mongo.SessionContext) error {
		_, err := session.WithTransaction(session, func(ctx mongo.SessionContext) (any, error) {
			if err := counters.FindOne(ctx, bson.M{"_id": "c"}).Err(); err != nil {
				return nil, err
			}
			return counters.UpdateOne(ctx, bson.M{"_id": "c"}, bson.M{"$inc": bson.M{"n": 1}})
		})
		return err
	})
}
