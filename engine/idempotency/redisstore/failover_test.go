//go:build fencepost_integration

package redisstore_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisstore"
	"github.com/fencepost-sim/fencepost/internal/testutil/testserver"
)

// A failover can move a name and keep the connections. On Redis 6.2, go-redis does not notice that
// by itself.
func TestAGuardLeavesAServerThatHasBecomeAReplica(t *testing.T) {
	first, second := testserver.Redis(t), testserver.Redis(t, "--repl-diskless-sync-delay", "0")
	var primary atomic.Pointer[string]
	primary.Store(&first)
	client := redis.NewClient(&redis.Options{
		Addr: first, ContextTimeoutEnabled: true, PoolSize: 1,
		Dialer: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, *primary.Load())
		},
	})
	defer client.Close()
	guard, err := redisstore.Init(t.Context(), client, "billing", idempotency.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer guard.Shutdown(t.Context())
	deliver := func(id string) error {
		_, err := once.Webhook(t.Context(), guard, once.Delivery{Provider: "bank", ID: id}, func(context.Context) error { return nil })
		return err
	}
	if err := deliver("before"); err != nil {
		t.Fatal(err)
	}
	host, port, _ := net.SplitHostPort(second)
	if err := testserver.RedisClient(t, first).ReplicaOf(t.Context(), host, port).Err(); err != nil {
		t.Fatal(err)
	}
	primary.Store(&second)
	t.Log("the call that meets the replica:", deliver("during"))
	if err := deliver("after"); err != nil {
		t.Error(err)
	}
}
