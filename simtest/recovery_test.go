package simtest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func inSequence(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// A transfer has three steps. Recovery refunds an interrupted one. The faulty version marks it as
// broken before the refund, so a second fault loses the money.
func TestFaultsAreInjectedIntoRecoveryCode(t *testing.T) {
	for _, marksFirst := range []bool{true, false} {
		report, err := simtest.Explore(simtest.Options{Runs: 20, Budget: time.Minute}, func(w *simtest.World) {
			simmongo.Insert(w, "transfers", bson.M{"_id": "t", "state": "new"})
			w.Go("bank", func(ctx context.Context, p *simtest.Process) error {
				transfers := simmongo.Database(p).Collection("transfers")
				to := func(from, state string) error {
					_, err := transfers.UpdateOne(ctx, bson.M{"_id": "t", "state": from}, bson.M{"$set": bson.M{"state": state}})
					return err
				}
				var transfer struct{ State string }
				if err := transfers.FindOne(ctx, bson.M{"_id": "t"}).Decode(&transfer); err != nil {
					return err
				}
				payBack := func() error {
					_, err := simmongo.Database(p).Collection("payments").InsertOne(ctx, bson.M{})
					return err
				}
				markBroken := func() error { return to("begun", "broken") }
				switch {
				case transfer.State == "new":
					return inSequence(func() error { return to("new", "begun") }, func() error { return to("begun", "done") })
				case transfer.State == "begun" && marksFirst:
					return inSequence(markBroken, payBack)
				case transfer.State == "begun":
					return inSequence(payBack, markBroken)
				}
				return nil
			})
			w.Finally("what was broken off is paid back", func() error {
				if simmongo.Documents[struct{ State string }](w, "transfers")[0].State == "broken" && len(simmongo.Documents[bson.D](w, "payments")) == 0 {
					return errors.New("it is not")
				}
				return nil
			})
		})
		if err != nil || (len(report.Failures) > 0) != marksFirst {
			t.Errorf("marks first: %t: %+v, %v", marksFirst, report, err)
		}
	}
}
