package idemtest_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/protocol/record"
)

func TestLeaseGetsNewFenceUnlessStillHeld(t *testing.T) {
	began, ttl := time.UnixMilli(1_000_000), 10*time.Second
	mine, other := claims.Token{1}, claims.Token{2}
	for _, c := range []struct {
		name        string
		after       time.Duration
		token       claims.Token
		held, fresh bool
	}{
		{"the reply was lost", ttl - time.Millisecond, mine, true, false},
		{"it was over", ttl, mine, true, true},
		{"somebody else holds it", ttl - time.Millisecond, other, false, false},
		{"somebody else held it", ttl, other, true, true},
	} {
		var lease record.Lease
		lease.Acquire(began, mine, ttl)
		fence := lease.Fence
		held, _ := lease.Acquire(began.Add(c.after), c.token, ttl)
		if held != c.held || (lease.Fence > fence) != c.fresh {
			t.Errorf("%s: held %t, fence %d after %d", c.name, held, lease.Fence, fence)
		}
	}
}
