//go:build fencepost_integration

package stores

import (
	"context"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// The engine's handler passes an event on by Pub/Sub, which a fault of change streams must spare.
func TestDroppedNotificationsSparePubSub(t *testing.T) {
	simtest.Check(t, simtest.Options{Plan: "drop-notifications count=all"}, func(w *simtest.World) {
		addr := simredis.New(w, simredis.Options{}).Addr()
		topic := engine.NewTopic[string]("news")
		received := w.AtLeastOnce("the news arrives", "news")
		w.Client("a", func(ctx context.Context, p *simtest.Process) error {
			client := redis.NewClient(&redis.Options{Addr: addr})
			subscription := client.Subscribe(ctx, "news")
			must(subscription.Receive(ctx))
			eng := must(simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "g"}))
			forward := func(ctx context.Context, event engine.Event[string]) error {
				return client.Publish(ctx, "news", event.Data).Err()
			}
			must(topic.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, forward))
			sleep(1)
			must(topic.Publish(ctx, eng, "news"))
			select {
			case message := <-subscription.Channel():
				received.Did(p, message.Payload)
			case <-ctx.Done():
			}
			return nil
		})
	})
}
