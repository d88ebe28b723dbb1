package simmongo_test

import (
	"context"
	"errors"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func Example() {
	var t *testing.T // that of your test
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		simmongo.Insert(w, "stock", bson.M{"_id": "lamp", "left": 1})
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			inStock := bson.M{"_id": "lamp", "left": bson.M{"$gt": 0}}
			_, err := simmongo.Database(p).Collection("stock").UpdateOne(ctx, inStock, bson.M{"$inc": bson.M{"left": -1}})
			return err
		})
		w.Always("nothing is oversold", func() error {
			if simmongo.Documents[struct{ Left int }](w, "stock")[0].Left < 0 {
				return errors.New("the stock is negative")
			}
			return nil
		})
	})
}
