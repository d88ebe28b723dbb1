// Package redisstore keeps a guard's claims in Redis.
//
//	guard, err := redisstore.Init(ctx, client, "billing", idempotency.Config{})
//
// The go-redis client must be a *redis.Client or a *redis.ClusterClient, and must set
// ContextTimeoutEnabled.
//
// Redis provides atomic steps and a single clock, but it can lose data: recent writes in a
// failover, everything in a flush, and arbitrary keys under an eviction policy. The guard rejects a
// server that evicts; no client option prevents the other two. If claims must survive them, use
// mongoclaims or durable.
package redisstore

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisport/goredis"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

// Store keeps claims in Redis, under the key prefix "idem:SERVICE:".
type Store = redisport.Store

// New returns a store for the service, without contacting the server. The caller must still close
// the client.
func New(client redis.UniversalClient, serviceID string, options goredis.Options) (*Store, error) {
	port, err := goredis.New(client, options)
	if err != nil {
		return nil, err
	}
	return redisport.NewStore(port, serviceID)
}

// Init returns a started guard on Redis: it creates the store, checks the server and starts the
// sweeper. config.Store must be nil.
func Init(ctx context.Context, client redis.UniversalClient, serviceID string, config idempotency.Config) (*idempotency.Guard, error) {
	if config.Store != nil {
		return nil, &idempotency.ConfigurationError{Field: "Config.Store", Value: config.Store, Allowed: "nil: Init creates the store"}
	}
	store, err := New(client, serviceID, goredis.Options{})
	if err != nil {
		return nil, err
	}
	config.Store = store
	return idempotency.Init(ctx, config)
}
