package redisstore_test

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisstore"
)

// This example needs a Redis server, so it is not run.
func ExampleInit() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: "localhost:6379", ContextTimeoutEnabled: true})
	defer client.Close()

	guard, err := redisstore.Init(ctx, client, "billing", idempotency.Config{})
	if err != nil {
		panic(err) // Redis is unreachable, or it evicts keys
	}
	defer func() { _ = guard.Shutdown(ctx) }()
	// Pass the guard to an adapter: once, httpidem, grpcidem or engineidem.
}
