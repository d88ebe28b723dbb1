package idempotency_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

// overloadedStore blocks claims until their callers time out, and counts concurrent releases.
type overloadedStore struct {
	idemtest.Memory
	active, maxActive, calls atomic.Int64
}

func (s *overloadedStore) Claim(ctx context.Context, _ claims.Key, _ claims.ClaimRequest) (claims.ClaimResult, error) {
	<-ctx.Done()
	return claims.ClaimResult{}, ctx.Err()
}

func (s *overloadedStore) Release(ctx context.Context, claim claims.Claim) error {
	s.calls.Add(1)
	s.maxActive.Store(max(s.maxActive.Load(), s.active.Add(1)))
	defer s.active.Add(-1)
	time.Sleep(time.Millisecond)
	return s.Memory.Release(ctx, claim)
}

// Concurrent releases would add load to a store that is already too slow, and starve new claims.
func TestPendingReleasesAreSentOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const callers = 100
		store := &overloadedStore{}
		g := open(t, idempotency.Config{Store: store, DisableSweeper: true})
		for range callers {
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				if _, _, err := g.Begin(ctx, op); err == nil {
					t.Error("a claim was granted")
				}
			}()
		}
		time.Sleep(400 * time.Millisecond)
		if maxActive, calls := store.maxActive.Load(), store.calls.Load(); maxActive != 1 || calls != callers {
			t.Errorf("%d keys were released, up to %d at a time; want %d, one after the other", calls, maxActive, callers)
		}
		time.Sleep(2 * g.Config().Lease)
		if calls := store.calls.Load(); calls < 5*callers || calls > 7*callers {
			t.Errorf("%d keys were released %d times in all: the pauses do not double until a lease is over", callers, calls)
		}
	})
}

// Pin forbids a takeover, so a request that never ran would block its key for a day.
func TestPinnedKeyIsReleasedWhenStoreRecovers(t *testing.T) {
	for _, outage := range []time.Duration{time.Second, 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			memory := &idemtest.Memory{}
			store := &idemtest.Failing{Store: memory, Always: map[idemtest.Step]idemtest.Failure{
				idemtest.StepClaim: idemtest.LoseReply, idemtest.StepRelease: idemtest.LoseRequest,
			}}
			g := open(t, idempotency.Config{Store: store, Stale: idempotency.Pin, DisableSweeper: true})
			if _, _, err := g.Begin(t.Context(), op); err == nil {
				t.Error("a claim without a reply was granted")
			}
			time.Sleep(outage)
			store.Recover()
			if outage > g.Config().Lease {
				time.Sleep(g.Config().Lease)
			} else if err := g.Shutdown(t.Context()); err != nil { // makes one last attempt
				t.Error(err)
			}
			if memory.Len() != 0 {
				t.Errorf("the store was away for %v, and the key is still claimed", outage)
			}
		})
	}
}

// A long outage must not exhaust memory.
func TestPendingReleasesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, extra = 10_000, 5
		memory, abandoned := &idemtest.Memory{}, 0
		store := &idemtest.Failing{Store: memory, Always: map[idemtest.Step]idemtest.Failure{
			idemtest.StepClaim: idemtest.LoseReply, idemtest.StepRelease: idemtest.LoseRequest,
		}}
		g := open(t, idempotency.Config{Store: store, Stale: idempotency.Pin, DisableSweeper: true, OnError: func(err error) {
			if strings.Contains(err.Error(), "may stay claimed") {
				abandoned++
			}
		}})
		for n := range limit + extra {
			if _, _, err := g.Begin(t.Context(), idempotency.Op{Key: claims.Key(fmt.Sprint(n))}); err == nil {
				t.Error("a claim without a reply was granted")
			}
		}
		if abandoned != extra {
			t.Errorf("%d keys were given up at once, want %d", abandoned, extra)
		}
		synctest.Wait() // a failure during Shutdown would skip the other keys
		store.Recover()
		if err := g.Shutdown(t.Context()); err != nil || memory.Len() != extra {
			t.Errorf("%v; %d keys are left, want those that were given up", err, memory.Len())
		}
	})
}

// Under Pin every released key is released again, in case a duplicate claim arrives. When many
// functions fail, only some are, to leave room for claims whose reply was lost.
func TestDuplicateReleasesLeaveRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const room, extra = 5_000, 5
		store := &idemtest.Failing{Store: &idemtest.Memory{}}
		g := open(t, idempotency.Config{Store: store, Stale: idempotency.Pin, DisableSweeper: true})
		for range room + extra {
			x, _, err := g.Begin(t.Context(), op)
			if err != nil {
				t.Fatal(err)
			}
			if err := x.Release(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(600 * time.Millisecond)
		if again := store.Calls(idemtest.StepRelease) - room - extra; again < room-extra || again > room {
			t.Errorf("%d keys were released again, want about %d", again, room)
		}
	})
}
