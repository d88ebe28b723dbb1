//go:build fencepost_integration

package runtime

import (
	"context"
	"errors"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/linearizable"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// tickets hands out numbers. The faulty one reads the counter after it has incremented it.
func tickets(atomic bool) func(*simtest.World) {
	type counter struct{ N int }
	next := func(ctx context.Context, counters *mongo.Collection) (int, error) {
		var c counter
		after := options.FindOneAndUpdate().SetReturnDocument(options.After)
		err := counters.FindOneAndUpdate(ctx, bson.M{"_id": 1}, bson.M{"$inc": bson.M{"n": 1}}, after).Decode(&c)
		if err == nil && !atomic {
			err = counters.FindOne(ctx, bson.M{"_id": 1}).Decode(&c)
		}
		return c.N, err
	}
	return func(w *simtest.World) {
		simmongo.Insert(w, "counters", bson.M{"_id": 1, "n": 0})
		history := linearizable.New(w, "tickets are linearizable", linearizable.Model[int, string, int]{
			Step: func(last int, _ string) (int, int) { return last + 1, last + 1 },
		})
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				_, err := history.Do(p, "next", func() (int, error) { return next(ctx, simmongo.Database(p).Collection("counters")) })
				return err
			})
		}
	}
}

func TestATicketIsReadAfterTheIncrement(t *testing.T) {
	twins.Check(t, "tickets are linearizable", tickets(false), tickets(true))
}

// setting writes a value and reads it back. The faulty client takes a failed write for one that did
// not happen.
func setting(failed func(error) error) func(*simtest.World) {
	return func(w *simtest.World) {
		simmongo.Insert(w, "settings", bson.M{"_id": "color", "value": ""})
		registers := linearizable.NewRegisters[string](w, "settings are linearizable")
		w.Go("client", func(ctx context.Context, p *simtest.Process) error {
			settings, key := simmongo.Database(p).Collection("settings"), bson.M{"_id": "color"}
			writeErr := registers.Write(p, "color", "red", func() error {
				_, err := settings.UpdateMany(ctx, key, bson.M{"$set": bson.M{"value": "red"}}) // which is not retried
				return failed(err)
			})
			_, err := registers.Read(p, "color", func() (string, error) {
				var stored struct{ Value string }
				err := settings.FindOne(ctx, key).Decode(&stored)
				return stored.Value, err
			})
			return errors.Join(writeErr, err)
		})
	}
}

func TestAFailedWriteHasAnUnknownOutcome(t *testing.T) {
	t.Run("faulty", func(t *testing.T) {
		text := twins.Fails(t, "settings are linearizable", setting(linearizable.NoEffect))
		if !strings.Contains(text, `lets client get read(color) → "red"`) {
			t.Error(text)
		}
	})
	t.Run("fixed", func(t *testing.T) { twins.Passes(t, setting(func(err error) error { return err })) })
}
