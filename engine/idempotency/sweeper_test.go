package idempotency_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

func addExpiredClaims(t *testing.T, store claims.Store, count int) {
	t.Helper()
	for i := range count {
		_, err := store.Claim(t.Context(), claims.Key(fmt.Sprintf("req:dead:%05d", i)), claims.ClaimRequest{
			Token: claims.Token{byte(i), byte(i >> 8), 1}, Lease: time.Second, TTL: 24 * time.Hour,
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(2 * time.Second)
}

func TestSweepIntervalDefaults(t *testing.T) {
	g := open(t, idempotency.Config{DisableSweeper: true})
	if s := g.Config().Sweeper; s.Interval != 5*time.Minute || s.IntervalJitterRatio != 0.2 {
		t.Errorf("got %+v", s)
	}
}

// unsafeStore fails Check while checkErr is set.
type unsafeStore struct {
	*idemtest.Memory
	checkErr error
}

func (d *unsafeStore) Check(context.Context) error { return d.checkErr }

func TestGuardRejectsCallsUntilStoreCheckPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, runs := &unsafeStore{&idemtest.Memory{}, idemtest.ErrInjected}, 0
		g, err := idempotency.New(idempotency.Config{Store: store})
		if err != nil {
			t.Fatal(err)
		}
		wantRejected := func(when string) {
			_, _, err := do(t, g, counted(&runs))
			_, tombstoneErr := g.Tombstone(t.Context(), "another")
			if !errors.Is(err, idempotency.ErrUnavailable) || !errors.Is(tombstoneErr, idempotency.ErrUnavailable) ||
				runs+store.Len() != 0 {
				t.Errorf("%s: %v, %v, %d runs, %d records", when, err, tombstoneErr, runs, store.Len())
			}
		}
		wantRejected("before the start")
		if err := g.Start(t.Context()); !errors.Is(err, idemtest.ErrInjected) {
			t.Errorf("the first start: %v", err)
		}
		wantRejected("when its store must not be used")
		time.Sleep(time.Hour)
		if g.Stats().Sweep.Passes != 0 {
			t.Error("it sweeps a server that it must not use")
		}
		store.checkErr = nil
		time.Sleep(time.Second)
		if _, _, err := do(t, g, counted(&runs)); err != nil || runs != 1 {
			t.Errorf("when the store may be used: %v, %d runs", err, runs)
		}
		if err := g.Start(t.Context()); err != nil {
			t.Errorf("the second start: %v", err)
		}
		time.Sleep(time.Hour)
		if g.Stats().Sweep.Passes == 0 {
			t.Error("it does not sweep")
		}
		if err := g.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// After a failover the new server may evict keys. An operator must hear of that.
func TestSweepReportsFailedCheckAndStillRuns(t *testing.T) {
	store, runs := &unsafeStore{&idemtest.Memory{}, nil}, 0
	g := open(t, idempotency.Config{Store: store, DisableSweeper: true})
	store.checkErr = idemtest.ErrInjected
	if err := g.Sweep(t.Context()); !errors.Is(err, store.checkErr) || g.Stats().Sweep.Cycles != 1 {
		t.Errorf("%v, %+v", err, g.Stats().Sweep)
	}
	if _, _, err := do(t, g, counted(&runs)); err != nil || runs != 1 {
		t.Errorf("claims are refused: %v, %d runs", err, runs)
	}
}

// The guard is never started.
func TestFailOpenClaimsInUnsafeStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, runs, reports := &unsafeStore{&idemtest.Memory{}, idemtest.ErrInjected}, 0, 0
		g, err := idempotency.New(idempotency.Config{Store: store, FailOpen: true, OnError: func(error) { reports++ }})
		if err != nil {
			t.Fatal(err)
		}
		for range 4 {
			if _, _, err := do(t, g, counted(&runs)); err != nil {
				t.Error(err)
			}
			time.Sleep(2 * time.Second)
		}
		if runs != 1 || reports != 1 || g.Stats().Unguarded != 0 {
			t.Errorf("%d runs, %d errors, %+v; want one run, and three replays", runs, reports, g.Stats())
		}
		if err := g.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestSweepCursorPersistsAcrossPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const live, stale, batch, batches = 100, 1000, 10, 7
		store, truncated := &idemtest.Memory{}, 0
		// These live claims sort first and stay, so a sweep that always restarted would never
		// finish.
		for i := range live {
			_, err := store.Claim(t.Context(), claims.Key(fmt.Sprintf("req:alive:%05d", i)), claims.ClaimRequest{
				Token: claims.Token{2}, Lease: time.Hour, TTL: 24 * time.Hour,
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		addExpiredClaims(t, store, stale)
		passes := 0
		for store.Len() > live && passes < 1000 {
			// Each pass is a new process: the cursor is in the store, with the sweep lease.
			g := open(t, idempotency.Config{Store: store, DisableSweeper: true, Sweeper: idempotency.SweeperConfig{
				BatchSize: batch, MaxBatchesPerPass: batches, OnTruncated: func(idempotency.SweepStats) { truncated++ },
			}})
			if err := g.Sweep(t.Context()); err != nil {
				t.Fatal(err)
			}
			passes++
		}
		if maxPasses := (live + stale + batch*batches - 1) / (batch * batches); passes > maxPasses || truncated < passes-1 {
			t.Errorf("%d passes, %d of them truncated; want at most %d passes", passes, truncated, maxPasses)
		}
	})
}

func TestSweepEventuallyWraps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		addExpiredClaims(t, store, 95)
		g := open(t, idempotency.Config{
			Store: store, DisableSweeper: true,
			Sweeper: idempotency.SweeperConfig{BatchSize: 10, MaxBatchesPerPass: 4},
		})
		for range 3 {
			if err := g.Sweep(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if s := g.Stats().Sweep; s.Cycles != 1 || s.Truncated != 2 || s.Released != 95 || s.Matched != 95 {
			t.Errorf("got %+v", s)
		}
	})
}

func TestSweeperRecoversFromOnTruncatedPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		addExpiredClaims(t, store, 95)
		open(t, idempotency.Config{Store: store, Sweeper: idempotency.SweeperConfig{
			Interval: time.Minute, IntervalJitterRatio: idempotency.NoJitter, BatchSize: 10, MaxBatchesPerPass: 4,
			OnTruncated: func(idempotency.SweepStats) { panic("a mistake of the user's") },
		}})
		time.Sleep(3*time.Minute + time.Second)
		if store.Len() != 0 {
			t.Errorf("%d stale claims are left", store.Len())
		}
	})
}

func TestOneSweeperPerServiceAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		addExpiredClaims(t, store, 5)
		held, err := store.SweepTurn(t.Context(), claims.SweepRequest{Token: claims.Token{9}, Lease: time.Minute})
		if err != nil || !held.Held {
			t.Fatal(held, err)
		}
		g := open(t, idempotency.Config{Store: store, DisableSweeper: true})
		if err := g.Sweep(t.Context()); err != nil || store.Len() != 5 || g.Stats().Sweep.Skipped != 1 {
			t.Errorf("%v, %+v", err, g.Stats().Sweep)
		}
		time.Sleep(time.Minute) // the other sweeper crashed
		if err := g.Sweep(t.Context()); err != nil || store.Len() != 0 {
			t.Errorf("%v, %+v", err, g.Stats().Sweep)
		}
	})
}

// slowBatchStore takes a second for each sweep batch.
type slowBatchStore struct{ *idemtest.Memory }

func (h slowBatchStore) Sweep(ctx context.Context, cursor claims.Cursor, limit int) (claims.SweepPage, error) {
	time.Sleep(time.Second)
	return h.Memory.Sweep(ctx, cursor, limit)
}

func TestConcurrentSweepIsSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, passes, skipped := slowBatchStore{&idemtest.Memory{}}, 0, 0
		addExpiredClaims(t, store, 5)
		var both sync.WaitGroup
		guards := []*idempotency.Guard{
			open(t, idempotency.Config{Store: store, DisableSweeper: true}),
			open(t, idempotency.Config{Store: store, DisableSweeper: true}),
		}
		for _, g := range guards {
			both.Go(func() {
				if err := g.Sweep(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		both.Wait()
		for _, g := range guards {
			passes, skipped = passes+int(g.Stats().Sweep.Passes), skipped+int(g.Stats().Sweep.Skipped)
		}
		if passes != 1 || skipped != 1 {
			t.Errorf("%d passes at once, %d skipped", passes, skipped)
		}
	})
}

func TestFailedPassIsReportedAndResumed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := &idemtest.Memory{}
		addExpiredClaims(t, memory, 100)
		store := &idemtest.Failing{Store: memory, Script: map[idemtest.Step][]idemtest.Failure{
			idemtest.StepSweep: {idemtest.None, idemtest.None, idemtest.LoseRequest},
		}}
		var reported []error
		onError := func(err error) { reported = append(reported, err) }
		g := open(t, idempotency.Config{Store: store, OnError: onError, Sweeper: idempotency.SweeperConfig{
			Interval: time.Minute, IntervalJitterRatio: idempotency.NoJitter, BatchSize: 10,
		}})
		time.Sleep(90 * time.Second)
		synctest.Wait()
		if len(reported) != 1 || !errors.Is(reported[0], idemtest.ErrInjected) || memory.Len() != 80 {
			t.Errorf("reported %v, %d left", reported, memory.Len())
		}
		time.Sleep(time.Minute)
		if s := g.Stats().Sweep; memory.Len() != 0 || s.Scanned != 100 {
			t.Errorf("%+v, %d left", s, memory.Len())
		}
	})
}

type failingSweepStore struct{ *idemtest.Memory }

func (failingSweepStore) Sweep(context.Context, claims.Cursor, int) (claims.SweepPage, error) {
	return claims.SweepPage{}, idemtest.ErrInjected
}

func TestFailedPassIsNotCountedAsTruncated(t *testing.T) {
	g := open(t, idempotency.Config{Store: failingSweepStore{&idemtest.Memory{}}, DisableSweeper: true})
	if err := g.Sweep(t.Context()); !errors.Is(err, idemtest.ErrInjected) || g.Stats().Sweep.Truncated != 0 {
		t.Errorf("%v, %+v", err, g.Stats().Sweep)
	}
}

func TestSweepStopsOnCancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		addExpiredClaims(t, store, 5)
		g := open(t, idempotency.Config{Store: store, DisableSweeper: true})
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := g.Sweep(ctx); !errors.Is(err, context.Canceled) || store.Len() != 5 {
			t.Errorf("got %v, %d left", err, store.Len())
		}
	})
}

func TestRememberOverridesFailOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, err := idempotency.New(idempotency.Config{
			Store: &unsafeStore{&idemtest.Memory{}, idemtest.ErrInjected}, OnError: func(error) {},
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, remember := range []bool{false, true} {
			execution, _, err := g.Begin(t.Context(), idempotency.Op{Key: "req:one", FailOpen: true, Remember: remember})
			if remember != errors.Is(err, idempotency.ErrUnavailable) || remember != (execution == nil) {
				t.Errorf("remember %v: %v", remember, err)
			}
			if execution != nil {
				if err := execution.Release(t.Context()); err != nil {
					t.Error(err)
				}
			}
		}
		if err := g.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
