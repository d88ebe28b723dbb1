//go:build fencepost_integration

package lease_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency/lease"
	"github.com/fencepost-sim/fencepost/internal/testutil/testserver"
)

func TestRealRedisKeepsLease(t *testing.T) {
	t.Parallel()
	client := testserver.RedisClient(t, testserver.Redis(t))
	s, err := lease.New(client, "job", lease.Options{TTL: realTTL, Host: host.New(host.Options{})})
	if err != nil {
		t.Fatal(err)
	}
	var last uint64
	for _, work := range []time.Duration{1500 * time.Millisecond, 0} { // longer than the TTL, and not
		err := s.Do(t.Context(), func(ctx context.Context, fence uint64) error {
			if fence <= last {
				t.Errorf("fence %d after %d", fence, last)
			}
			last = fence
			testserver.WaitServerTime(t, client, work)
			if _, err := s.Acquire(ctx); !errors.Is(err, lease.ErrHeld) {
				t.Errorf("a second holder: %v", err)
			}
			return ctx.Err()
		})
		if err != nil {
			t.Error(err)
		}
	}
}

func TestRealRedisExpiresCrashedHoldersLease(t *testing.T) {
	t.Parallel()
	address := testserver.Redis(t)
	client, doomedClient := testserver.RedisClient(t, address), testserver.RedisClient(t, address)
	dead, err := lease.New(doomedClient, "job", lease.Options{TTL: realTTL, OnError: func(error) {}})
	if err != nil {
		t.Fatal(err)
	}
	successor, err := lease.New(client, "job", lease.Options{TTL: realTTL, Host: host.New(host.Options{})})
	if err != nil {
		t.Fatal(err)
	}
	abandoned := acquire(t, dead)
	if err := doomedClient.Close(); err != nil {
		t.Error(err)
	}
	testserver.WaitServerTime(t, client, realTTL+10*time.Millisecond)
	release(t, acquire(t, successor))
	<-abandoned.Context().Done()
}
