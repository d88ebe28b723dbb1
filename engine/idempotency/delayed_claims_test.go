package idempotency_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

// lateApplyStore applies the first claim after its client has timed out: a server reads pending
// requests before it notices a closed connection.
type lateApplyStore struct {
	*idemtest.Memory
	after  time.Duration
	called bool
}

func (s *lateApplyStore) Claim(ctx context.Context, key claims.Key, request claims.ClaimRequest) (claims.ClaimResult, error) {
	if s.called {
		return s.Memory.Claim(ctx, key, request)
	}
	s.called = true
	time.AfterFunc(s.after, func() { _, _ = s.Memory.Claim(context.Background(), key, request) })
	return claims.ClaimResult{}, errors.New("no answer")
}

func TestClaimAppliedAfterTimeoutIsReleased(t *testing.T) {
	for _, after := range []time.Duration{time.Millisecond, 600 * time.Millisecond, 3 * time.Second, 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			store := &lateApplyStore{Memory: &idemtest.Memory{}, after: after}
			g, err := idempotency.Init(t.Context(), idempotency.Config{Store: store, DisableSweeper: true, OnError: func(error) {}})
			if err != nil {
				t.Fatal(err)
			}
			op := idempotency.Op{Key: "req:1"}
			ctx, cancel := context.WithCancel(t.Context())
			_, _, err = g.Begin(ctx, op)
			cancel()
			if !errors.Is(err, idempotency.ErrUnavailable) {
				t.Fatal(err)
			}
			time.Sleep(2*after + time.Second)
			x, _, err := g.Begin(t.Context(), op)
			if err != nil {
				t.Fatalf("a claim that came after %v: %v", after, err)
			}
			if err := x.Release(t.Context()); err != nil {
				t.Error(err)
			}
			if err := g.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

// duplicatingStore applies each claim again after a delay, like a driver that retries on a second
// connection while the first request is still in transit.
type duplicatingStore struct {
	*idemtest.Memory
	after time.Duration
}

func (d duplicatingStore) Claim(ctx context.Context, key claims.Key, request claims.ClaimRequest) (claims.ClaimResult, error) {
	time.AfterFunc(d.after, func() { _, _ = d.Memory.Claim(context.Background(), key, request) })
	return d.Memory.Claim(ctx, key, request)
}

// Under Pin such a claim would block its key for a day.
func TestDuplicateClaimAfterReleaseIsReleased(t *testing.T) {
	for _, after := range []time.Duration{time.Millisecond, 3 * time.Second, 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			g, runs := open(t, idempotency.Config{Store: duplicatingStore{&idemtest.Memory{}, after}, Stale: idempotency.Pin}), 0
			if _, _, err := do(t, g, func(context.Context) (int, error) {
				return 0, io.ErrUnexpectedEOF
			}); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Error(err)
			}
			time.Sleep(2*after + time.Second)
			if _, _, err := do(t, g, counted(&runs)); err != nil || runs != 1 {
				t.Errorf("after %v: %v, %d runs", after, err, runs)
			}
		})
	}
}

// A request that is rejected can leave a duplicate claim too, which may arrive after the owner
// fails.
func TestDuplicateOfRejectedClaimIsReleased(t *testing.T) {
	for fingerprint, refusal := range map[claims.Fingerprint]error{
		op.Fingerprint: idempotency.ErrInFlight, "c1:other": idempotency.ErrBodyMismatch,
	} {
		synctest.Test(t, func(t *testing.T) {
			g, runs := open(t, idempotency.Config{Store: duplicatingStore{&idemtest.Memory{}, 3 * time.Second}, Stale: idempotency.Pin}), 0
			_, _, _ = do(t, g, func(context.Context) (int, error) {
				time.Sleep(4 * time.Second) // the owner's duplicate has arrived
				if _, _, err := g.Begin(t.Context(), idempotency.Op{Key: op.Key, Fingerprint: fingerprint}); !errors.Is(err, refusal) {
					t.Errorf("the other request: %v, want %v", err, refusal)
				}
				return 0, io.ErrUnexpectedEOF
			})
			time.Sleep(10 * time.Second)
			if _, _, err := do(t, g, counted(&runs)); err != nil || runs != 1 {
				t.Errorf("after %v: %v, %d runs", refusal, err, runs)
			}
		})
	}
}

// hungCompleteStore times out on every Complete.
type hungCompleteStore struct {
	*idemtest.Memory
	calls int
}

func (h *hungCompleteStore) Complete(context.Context, claims.Claim, claims.Fingerprint, claims.Result, time.Duration) error {
	h.calls++
	time.Sleep(2 * time.Second)
	return errors.New("no answer")
}

func TestHungCompleteIsNotRetriedWhileCallerWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, err := idempotency.Init(t.Context(), idempotency.Config{
			Store: &hungCompleteStore{Memory: &idemtest.Memory{}}, DisableSweeper: true, OnError: func(error) {},
		})
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		_, outcome, err := once.Do(t.Context(), g, idempotency.Op{Key: "req:1"}, once.JSON[int](),
			func(context.Context) (int, error) { return 7, nil })
		if err != nil || outcome.Stored {
			t.Errorf("%+v, %v", outcome, err)
		}
		if waited := time.Since(start); waited > 2*time.Second {
			t.Errorf("the caller waited %v for work that was done", waited)
		}
		if err := g.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
