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

// crowded is a store whose claims take longer than their callers wait, and that counts how many
// keys are given back at a time.
type crowded struct {
	idemtest.Memory
	now, most, calls atomic.Int64
}

func (s *crowded) Claim(ctx context.Context, _ claims.Key, _ claims.ClaimRequest) (claims.ClaimResult, error) {
	<-ctx.Done()
	return claims.ClaimResult{}, ctx.Err()
}

func (s *crowded) Release(ctx context.Context, claim claims.Claim) error {
	s.calls.Add(1)
	s.most.Store(max(s.most.Load(), s.now.Add(1)))
	defer s.now.Add(-1)
	time.Sleep(time.Millisecond)
	return s.Memory.Release(ctx, claim)
}

// If each of them were given back at once, callers who give up because the store is slow would make
// it slower, and nobody would get through any more.
func TestCallersWhoGiveUpDoNotKeepTheStoreFromOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const callers = 100
		store := &crowded{}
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
		if most, calls := store.most.Load(), store.calls.Load(); most != 1 || calls != callers {
			t.Errorf("%d keys were given back, up to %d at a time; want %d, one after the other", calls, most, callers)
		}
		time.Sleep(2 * g.Config().Lease)
		if calls := store.calls.Load(); calls < 5*callers || calls > 7*callers {
			t.Errorf("%d keys were given back %d times in all: the pauses do not double until a lease is over", callers, calls)
		}
	})
}

// Under Pin nobody takes over what has lapsed, so a request that never ran would block its key for
// a day.
func TestAPinnedKeyIsGivenBackWhenTheStoreAnswersAgain(t *testing.T) {
	for _, away := range []time.Duration{time.Second, 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			memory := &idemtest.Memory{}
			store := &idemtest.Failing{Store: memory, Always: map[idemtest.Step]idemtest.Failure{
				idemtest.StepClaim: idemtest.LoseReply, idemtest.StepRelease: idemtest.LoseRequest,
			}}
			g := open(t, idempotency.Config{Store: store, Stale: idempotency.Pin, DisableSweeper: true})
			if _, _, err := g.Begin(t.Context(), op); err == nil {
				t.Error("a claim without an answer was granted")
			}
			time.Sleep(away)
			store.Recover()
			if away > g.Config().Lease {
				time.Sleep(g.Config().Lease)
			} else if err := g.Shutdown(t.Context()); err != nil { // which tries once more
				t.Error(err)
			}
			if memory.Len() != 0 {
				t.Errorf("the store was away for %v, and the key is still claimed", away)
			}
		})
	}
}

// A store can be away for longer than there is memory for the keys that it may have claimed.
func TestTheKeysToGiveBackAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most, more = 10_000, 5
		memory, given := &idemtest.Memory{}, 0
		store := &idemtest.Failing{Store: memory, Always: map[idemtest.Step]idemtest.Failure{
			idemtest.StepClaim: idemtest.LoseReply, idemtest.StepRelease: idemtest.LoseRequest,
		}}
		g := open(t, idempotency.Config{Store: store, Stale: idempotency.Pin, DisableSweeper: true, OnError: func(err error) {
			if strings.Contains(err.Error(), "may stay claimed") {
				given++
			}
		}})
		for n := range most + more {
			if _, _, err := g.Begin(t.Context(), idempotency.Op{Key: claims.Key(fmt.Sprint(n))}); err == nil {
				t.Error("a claim without an answer was granted")
			}
		}
		if given != more {
			t.Errorf("%d keys were given up at once, want %d", given, more)
		}
		synctest.Wait() // one that is not answered now would speak for the others
		store.Recover()
		if err := g.Shutdown(t.Context()); err != nil || memory.Len() != more {
			t.Errorf("%v; %d keys are left, want those that were given up", err, memory.Len())
		}
	})
}

// Under Pin each key that was given free is given free again, in case its claim arrives once more.
// When many functions fail, that is done for some of them, so that there is room for keys whose
// claim was not answered.
func TestKeysThatWereGivenFreeLeaveRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const room, more = 5_000, 5
		store := &idemtest.Failing{Store: &idemtest.Memory{}}
		g := open(t, idempotency.Config{Store: store, Stale: idempotency.Pin, DisableSweeper: true})
		for range room + more {
			x, _, err := g.Begin(t.Context(), op)
			if err != nil {
				t.Fatal(err)
			}
			if err := x.Release(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(600 * time.Millisecond)
		if again := store.Calls(idemtest.StepRelease) - room - more; again < room-more || again > room {
			t.Errorf("%d keys were given free again, want about %d", again, room)
		}
	})
}
