package idempotency_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

func TestInitStartsSweeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		leaveCrashedClaim(t, store, idempotency.Reexecute)
		g, err := idempotency.Init(t.Context(), idempotency.Config{Store: store})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(7 * time.Minute) // more than the interval plus jitter
		if store.Len() != 0 || g.Stats().Sweep.Released != 1 {
			t.Errorf("the stale claim is still there: %+v", g.Stats().Sweep)
		}
		if err := g.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestSweeperCanBeDisabledAndTuned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		leaveCrashedClaim(t, store, idempotency.Reexecute)
		off := open(t, idempotency.Config{Store: store, DisableSweeper: true})
		time.Sleep(time.Hour)
		if store.Len() != 1 || off.Stats().Sweep.Passes != 0 {
			t.Errorf("a switched-off sweeper swept: %+v", off.Stats().Sweep)
		}
		tuned := open(t, idempotency.Config{Store: store, Sweeper: idempotency.SweeperConfig{
			Interval: time.Second, IntervalJitterRatio: idempotency.NoJitter, BatchSize: 1, MaxBatchesPerPass: 1,
		}})
		time.Sleep(1500 * time.Millisecond)
		if store.Len() != 0 || tuned.Stats().Sweep.Passes != 1 {
			t.Errorf("after an interval: %+v", tuned.Stats().Sweep)
		}
	})
}

func TestShutdownStopsSweeperAndWaitsForCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := &idemtest.Memory{}
		store := &idemtest.Failing{Store: memory}
		g, err := idempotency.Init(t.Context(), idempotency.Config{Store: store})
		if err != nil {
			t.Fatal(err)
		}
		finished := make(chan once.Outcome, 1)
		go func() {
			_, outcome, err := do(t, g, func(ctx context.Context) (int, error) {
				time.Sleep(2 * time.Minute) // heartbeats continue during the shutdown
				return 1, ctx.Err()
			})
			if err != nil {
				t.Errorf("the running call was cut off: %v", err)
			}
			finished <- outcome
		}()
		synctest.Wait()
		short, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := g.Shutdown(short); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a bounded shutdown returned %v", err)
		}
		if _, _, err := do(t, g, func(context.Context) (int, error) { return 0, nil }); !errors.Is(err, idempotency.ErrClosed) {
			t.Errorf("a call after shutdown: %v", err)
		}
		for range 2 {
			if err := g.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
		}
		if outcome := <-finished; !outcome.Stored {
			t.Errorf("%+v", outcome)
		}
		turn, err := memory.SweepTurn(t.Context(), claims.SweepRequest{Lease: time.Minute})
		if err != nil || !turn.Held {
			t.Errorf("the sweeper's lease was not released: %+v, %v", turn, err)
		}
	})
}

func TestShutdownWaitsForClaimInProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := open(t, idempotency.Config{Store: slowReplyStore{&idemtest.Memory{}, 5 * time.Second}, DisableSweeper: true})
		ended := false
		go func() {
			_, outcome, err := do(t, g, func(context.Context) (int, error) {
				time.Sleep(time.Minute)
				ended = true
				return 1, nil
			})
			if err != nil || !outcome.Stored {
				t.Errorf("the call that had begun was cut off: %+v, %v", outcome, err)
			}
		}()
		synctest.Wait() // for the claim to be sent
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := g.Shutdown(short); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a claim is under way, and shutdown returned %v", err)
		}
		if err := g.Shutdown(t.Context()); err != nil || !ended {
			t.Errorf("shutdown returned %v while a function may run", err)
		}
	})
}

// slowSettleStore delays Complete and Release.
type slowSettleStore struct{ *idemtest.Memory }

func (d slowSettleStore) Complete(
	ctx context.Context, claim claims.Claim, f claims.Fingerprint, result claims.Result, ttl time.Duration,
) error {
	time.Sleep(time.Second)
	return d.Memory.Complete(ctx, claim, f, result, ttl)
}

func (d slowSettleStore) Release(ctx context.Context, claim claims.Claim) error {
	time.Sleep(time.Second)
	return d.Memory.Release(ctx, claim)
}

// The process exits once Shutdown returns, so an outcome in transit would be lost.
func TestShutdownWaitsForCompleteAndRelease(t *testing.T) {
	for last, want := range map[error]idempotency.Stats{nil: {Claimed: 1, Completed: 1}, errors.New("failed"): {Claimed: 1, Released: 1}} {
		synctest.Test(t, func(t *testing.T) {
			g := open(t, idempotency.Config{Store: slowSettleStore{&idemtest.Memory{}}, DisableSweeper: true})
			go func() { _, _, _ = do(t, g, func(context.Context) (int, error) { return 1, last }) }()
			synctest.Wait() // for the last step to be sent
			if err := g.Shutdown(t.Context()); err != nil || g.Stats() != want {
				t.Errorf("the function returned %v; after shutdown, %v: %+v", last, err, g.Stats())
			}
		})
	}
}

// Once the lease has expired, the next request may repeat the work anyway.
func TestShutdownRetriesLateOutcomeUntilLeaseExpires(t *testing.T) {
	for _, c := range []struct {
		outage, timeout, maxWait time.Duration
		stored                   int64
		err                      error
	}{
		{0, time.Hour, time.Second, 1, nil},
		{20 * time.Second, time.Hour, 22 * time.Second, 1, nil},
		{20 * time.Second, 5 * time.Second, 5 * time.Second, 0, context.DeadlineExceeded},
		{time.Hour, time.Hour, 32 * time.Second, 0, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := &idemtest.Failing{
				Store:  &idemtest.Memory{},
				Always: map[idemtest.Step]idemtest.Failure{idemtest.StepComplete: idemtest.LoseRequest},
			}
			g := open(t, idempotency.Config{Store: store, DisableSweeper: true})
			_, _, _ = do(t, g, counted(new(int)))
			time.AfterFunc(c.outage, store.Recover)
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			start := time.Now()
			if err := g.Shutdown(ctx); !errors.Is(err, c.err) || g.Stats().StoredLate != c.stored || time.Since(start) > c.maxWait {
				t.Errorf("the store is away for %v: after %v, %v, %+v", c.outage, time.Since(start), err, g.Stats())
			}
		})
	}
}

// timeoutStore fails every claim, and every release after a delay.
type timeoutStore struct{ *idemtest.Memory }

func (m timeoutStore) Claim(context.Context, claims.Key, claims.ClaimRequest) (claims.ClaimResult, error) {
	return claims.ClaimResult{}, errors.New("no answer")
}

func (m timeoutStore) Release(context.Context, claims.Claim) error {
	time.Sleep(10 * time.Second)
	return errors.New("no answer")
}

// During an outage Shutdown does not try to release every key, but it reports them all.
func TestShutdownReportsEveryPinnedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pinned []string
		var g *idempotency.Guard
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		store := timeoutStore{&idemtest.Memory{}}
		g, err := idempotency.New(idempotency.Config{Store: store, Stale: idempotency.Pin, OnError: func(err error) {
			if !strings.Contains(err.Error(), "may stay claimed") {
				return
			}
			pinned = append(pinned, err.Error())
			if g.Shutdown(cancelled) == nil { // the process could exit before the report is written
				t.Errorf("it is shut down when %d keys are reported", len(pinned))
			}
		}})
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range []claims.Key{"a", "b", "c"} {
			if _, _, err := g.Begin(t.Context(), idempotency.Op{Key: key}); err == nil {
				t.Error("a claim without a reply was granted")
			}
		}
		start := time.Now()
		if err := g.Shutdown(t.Context()); err != nil || len(pinned) != 3 || time.Since(start) > 20*time.Second {
			t.Errorf("after %v, of 3 keys, these were reported: %q, %v", time.Since(start), pinned, err)
		}
	})
}

// The call ends after Shutdown has begun, during a brief outage.
func TestShutdownWaitsForLateOutcomeOfRunningCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lost := []idemtest.Failure{idemtest.LoseRequest, idemtest.LoseRequest, idemtest.LoseRequest}
		store := &idemtest.Failing{Store: &idemtest.Memory{}, Script: map[idemtest.Step][]idemtest.Failure{idemtest.StepComplete: lost}}
		g := open(t, idempotency.Config{Store: store, DisableSweeper: true})
		go func() {
			_, _, _ = do(t, g, func(context.Context) (int, error) {
				time.Sleep(time.Second)
				return 1, nil
			})
		}()
		synctest.Wait()
		if err := g.Shutdown(t.Context()); err != nil || g.Stats().StoredLate != 1 {
			t.Errorf("%v, %+v", err, g.Stats())
		}
	})
}

func TestNothingStartsAfterShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, err := idempotency.New(idempotency.Config{Store: &idemtest.Memory{}})
		if err != nil {
			t.Fatal(err)
		}
		if err := g.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if err := g.Start(t.Context()); !errors.Is(err, idempotency.ErrClosed) {
			t.Errorf("start: %v", err)
		}
		if err := g.Sweep(t.Context()); !errors.Is(err, idempotency.ErrClosed) || g.Stats().Sweep.Passes != 0 {
			t.Errorf("sweep: %v", err)
		}
	})
}

// slowSweep keeps a pass running until the guard shuts down.
type slowSweep struct{ *idemtest.Memory }

func (s slowSweep) Sweep(ctx context.Context, cursor claims.Cursor, limit int) (claims.SweepPage, error) {
	select {
	case <-time.After(10 * time.Second):
		return s.Memory.Sweep(ctx, cursor, limit)
	case <-ctx.Done():
		return claims.SweepPage{}, context.Cause(ctx)
	}
}

func TestShutdownMidPassReleasesSweepLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := &idemtest.Memory{}
		g, err := idempotency.Init(t.Context(), idempotency.Config{Store: slowSweep{memory}, Sweeper: idempotency.SweeperConfig{
			Interval: time.Minute, IntervalJitterRatio: idempotency.NoJitter,
		}})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute + time.Second)
		if turn, err := memory.SweepTurn(t.Context(), claims.SweepRequest{
			Token: claims.Token{1}, Lease: time.Minute,
		}); err != nil || turn.Held {
			t.Fatalf("no pass is under way: %+v, %v", turn, err)
		}
		start := time.Now()
		if err := g.Shutdown(t.Context()); err != nil || time.Since(start) != 0 {
			t.Errorf("shutdown took %v: %v", time.Since(start), err)
		}
		if turn, err := memory.SweepTurn(t.Context(), claims.SweepRequest{
			Token: claims.Token{1}, Lease: time.Minute,
		}); err != nil || !turn.Held {
			t.Errorf("the lease was not released: %+v, %v", turn, err)
		}
	})
}
