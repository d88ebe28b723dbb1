package stored

import (
	"context"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
)

func TestRecordFeatures(t *testing.T) {
	ctx, database := t.Context(), emptyDatabase("features")
	legacy, eng := openWithCodec(t, database, "legacy"), openWithCodec(t, database, "billing")

	// The old group finishes event 0, and leaves event 1 to the new one.
	replaced := engine.NewTopic[transfer]("replaced")
	must(replaced.Subscribe(ctx, legacy, engine.SubscribeOptions{}, func(_ context.Context, e engine.Event[transfer]) error {
		if e.Data.Amount.Sign() == 0 {
			return nil
		}
		return engine.Snooze(time.Minute)
	}))
	must(replaced.Publish(ctx, legacy, transferOf(0)))
	must(replaced.Publish(ctx, legacy, transferOf(1)))
	await(t, database, "history", bson.M{"snoozes": 1}, 1)

	delays := map[string]time.Duration{
		"delayed": time.Minute, "delayed-undiscovered": time.Minute, "delayed-for-a-day": 24 * time.Hour,
	}
	for name, options := range featureTopics {
		topic := engine.NewTopic[transfer](name)
		subscription := must(topic.Subscribe(ctx, eng, options, func(ctx context.Context, _ engine.Event[transfer]) error {
			switch name {
			case "timed-out":
				<-ctx.Done()
				return ctx.Err()
			case "snoozed-for-a-day":
				return engine.Snooze(24 * time.Hour)
			}
			return engine.Snooze(time.Minute)
		}))
		if name == "undiscovered" || name == "delayed-undiscovered" {
			subscription.Unsubscribe()
		}
		if name != "replaced" {
			must(topic.Publish(ctx, eng, transferOf(1), engine.PublishOptions{Key: "first", Delay: delays[name]}))
		}
	}
	await(t, database, "deliveries", bson.M{"consumerGroup": "billing"}, 6)
	waits := bson.M{"$gt": time.Now().Add(30 * time.Second)} // snoozed again, or still since the takeover
	await(t, database, "history", bson.M{"consumerGroup": "billing", "topic": "replaced", "nextAttemptAt": waits}, 1)
	await(t, database, "history", bson.M{"topic": bson.M{"$ne": "replaced"}, "snoozes": 1}, 2)
	await(t, database, "history", bson.M{"attempt": 2}, 1)
	saveDatabase(ctx, "features.json", database)
}
