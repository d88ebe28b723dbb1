//go:build fencepost_integration

package redisstore_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisport/goredis"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisstore"
	"github.com/fencepost-sim/fencepost/internal/testutil/testserver"
)

// patient keeps a slow machine from failing a call.
var patient = goredis.Options{CallTimeout: time.Minute}

func TestRealRedisPassesContract(t *testing.T) {
	t.Parallel()
	client := testserver.RedisClient(t, testserver.Redis(t))
	store, err := redisstore.New(client, "svc", patient)
	if err != nil {
		t.Fatal(err)
	}
	idemtest.Contract(t, func(t *testing.T) idemtest.Subject {
		if err := client.FlushAll(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
		return idemtest.Subject{
			Store: store,
			Pass:  func(d time.Duration) { testserver.WaitServerTime(t, client, d) },
			Foreign: func(count int) {
				pairs := make([]any, 0, 2*count)
				for i := range count {
					pairs = append(pairs, fmt.Sprintf("other:%d", i), "x")
				}
				if err := client.MSet(t.Context(), pairs...).Err(); err != nil {
					t.Fatal(err)
				}
			},
		}
	})
}
