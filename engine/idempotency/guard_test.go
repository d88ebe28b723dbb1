package idempotency_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/internal/testutil/testguard"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(t *testing.T, config idempotency.Config) *idempotency.Guard {
	t.Helper()
	return testguard.Open(t, config)
}

var op = idempotency.Op{Key: "req:test", Fingerprint: "c1:a"}

// counted returns a function that increments runs and returns the new count.
func counted(runs *int) func(context.Context) (int, error) {
	return func(context.Context) (int, error) {
		*runs++
		return *runs, nil
	}
}

func do(t *testing.T, g *idempotency.Guard, function func(context.Context) (int, error)) (int, once.Outcome, error) {
	t.Helper()
	return once.Do(t.Context(), g, op, once.JSON[int](), function)
}

// The outage lasts 21 s of a 30 s lease.
func TestClaimToleratesTwoFailedHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Failing{
			Store:  &idemtest.Memory{},
			Always: map[idemtest.Step]idemtest.Failure{idemtest.StepExtend: idemtest.LoseRequest},
		}
		g := open(t, idempotency.Config{Store: store, OnError: func(error) {}})
		time.AfterFunc(21*time.Second, store.Recover)
		_, outcome, err := do(t, g, func(ctx context.Context) (int, error) {
			time.Sleep(time.Minute)
			return 1, context.Cause(ctx)
		})
		if err != nil || !outcome.Stored {
			t.Errorf("%+v, %v", outcome, err)
		}
	})
}

func TestDefaultsMatchDocs(t *testing.T) {
	g, err := idempotency.New(idempotency.Config{Store: &idemtest.Memory{}})
	if err != nil {
		t.Fatal(err)
	}
	documented.Defaults(t, g.Config(), 4)
	documented.Defaults(t, g.Config().Sweeper, 4)
}

func TestSuccessIsStoredAndReplayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, runs := open(t, idempotency.Config{}), 0
		first, outcome, err := do(t, g, counted(&runs))
		if err != nil || first != 1 || outcome.Replayed || !outcome.Stored || outcome.Claim.Fence == 0 {
			t.Errorf("first call: %d, %+v, %v", first, outcome, err)
		}
		second, outcome, err := do(t, g, counted(&runs))
		if err != nil || second != 1 || !outcome.Replayed || runs != 1 {
			t.Errorf("second call: %d, %+v, %v; %d runs", second, outcome, err, runs)
		}
	})
}

func TestTTLRestartsAtCompletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, runs := open(t, idempotency.Config{}), 0
		work := func(ctx context.Context) (int, error) {
			time.Sleep(10 * time.Minute) // far beyond a lease: the heartbeat holds it
			return counted(&runs)(ctx)
		}
		for _, step := range []struct {
			wait time.Duration
			runs int
		}{{0, 1}, {24*time.Hour - time.Second, 1}, {time.Second, 2}} {
			time.Sleep(step.wait)
			if _, _, err := do(t, g, work); err != nil || runs != step.runs {
				t.Errorf("after %v: %d runs, %v; want %d", step.wait, runs, err, step.runs)
			}
		}
	})
}

// leaveCrashedClaim leaves a claim in the store that is neither renewed nor released.
func leaveCrashedClaim(t *testing.T, store claims.Store, policy idempotency.StalePolicy) {
	t.Helper()
	g, err := idempotency.New(idempotency.Config{
		Store: &idemtest.Failing{Store: store, Always: map[idemtest.Step]idemtest.Failure{
			idemtest.StepExtend: idemtest.LoseRequest, idemtest.StepRelease: idemtest.LoseRequest,
		}}, Stale: policy,
	})
	if err != nil {
		t.Fatal(err)
	}
	x, _, err := g.Begin(t.Context(), op)
	if err != nil {
		t.Fatal(err)
	}
	_ = x.Release(t.Context()) // stops the local renewal; the record stays
}

func TestCrashedOwnersKeyIsTakenOverAfterLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		start := time.Now()
		leaveCrashedClaim(t, store, idempotency.Reexecute)
		g, runs := open(t, idempotency.Config{Store: store, DisableSweeper: true}), 0
		_, _, err := do(t, g, counted(&runs))
		var inFlight *idempotency.InFlightError
		if !errors.As(err, &inFlight) || runs != 0 {
			t.Fatalf("within the lease: %d runs, %v", runs, err)
		}
		time.Sleep(inFlight.RetryAfter)
		if lease := g.Config().Lease; time.Since(start) > lease {
			t.Errorf("the key is held for %v, longer than the lease of %v", time.Since(start), lease)
		}
		if _, outcome, err := do(t, g, counted(&runs)); err != nil || runs != 1 || !outcome.Takeover {
			t.Errorf("after the lease: %d runs, %+v, %v", runs, outcome, err)
		}
	})
}

func TestPinnedKeyIsBlockedUntilTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		leaveCrashedClaim(t, store, idempotency.Pin)
		g, runs := open(t, idempotency.Config{Store: store, Stale: idempotency.Pin}), 0
		time.Sleep(12 * time.Hour) // the sweeper must not delete it either
		if _, _, err := do(t, g, counted(&runs)); !errors.Is(err, idempotency.ErrOutcomeUnknown) || runs != 0 {
			t.Errorf("%d runs, %v", runs, err)
		}
		time.Sleep(12 * time.Hour) // its TTL has expired
		if _, _, err := do(t, g, counted(&runs)); err != nil || runs != 1 {
			t.Errorf("%d runs, %v", runs, err)
		}
	})
}

func TestClaimIsRenewedEveryThirdOfLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Failing{Store: &idemtest.Memory{}}
		g := open(t, idempotency.Config{Store: store})
		if lease := g.Config().Lease; lease != 30*time.Second {
			t.Errorf("the lease is %v", lease)
		}
		_, outcome, err := do(t, g, func(ctx context.Context) (int, error) {
			time.Sleep(95 * time.Second)
			return 0, ctx.Err()
		})
		if err != nil || !outcome.Stored || store.Calls(idemtest.StepExtend) != 9 {
			t.Errorf("%+v, %v after %d heartbeats", outcome, err, store.Calls(idemtest.StepExtend))
		}
	})
}

// slowExtend delays the reply to the first heartbeat, and fails the rest.
type slowExtend struct {
	*idemtest.Memory
	delay time.Duration
	calls int
}

func (s *slowExtend) Extend(ctx context.Context, claim claims.Claim, lease time.Duration) error {
	if s.calls++; s.calls > 1 {
		return errors.New("the connection is lost")
	}
	err := s.Memory.Extend(ctx, claim, lease)
	time.Sleep(s.delay)
	return err
}

// The store starts the lease when it receives the heartbeat, before it replies.
func TestSlowHeartbeatReplyDoesNotExtendDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &slowExtend{Memory: &idemtest.Memory{}, delay: 15 * time.Second}
		g := open(t, idempotency.Config{Store: store, DisableSweeper: true, OnError: func(error) {}})
		start, stopped := time.Now(), time.Duration(0)
		_, _, _ = do(t, g, func(ctx context.Context) (int, error) {
			<-ctx.Done()
			stopped = time.Since(start)
			return 0, context.Cause(ctx)
		})
		// The heartbeat was sent at 10 s, so the lease expires at 40 s.
		if stopped > 40*time.Second {
			t.Errorf("the handler was stopped after %v; another may run after 40 s", stopped)
		}
	})
}

func TestTokensHave128BitsAndNeverRepeat(t *testing.T) {
	store := &idemtest.Memory{}
	g := open(t, idempotency.Config{Store: store, DisableSweeper: true})
	seen := map[claims.Token]bool{}
	var set, unset claims.Token
	for i := range 200 {
		x, _, err := g.Begin(t.Context(), idempotency.Op{Key: claims.Key(fmt.Sprint("req:", i))})
		if err != nil {
			t.Fatal(err)
		}
		token := x.Claim().Token
		if seen[token] {
			t.Fatal("a token was generated twice")
		}
		seen[token] = true
		for j := range token {
			set[j] |= token[j]
			unset[j] |= ^token[j]
		}
		if err := x.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for j := range set {
		if set[j] != 0xFF || unset[j] != 0xFF { // each of 128 bits takes both values
			t.Errorf("byte %d varies in %08b of its bits only", j, set[j]&unset[j])
		}
	}
}

// predictableHost returns a constant ID after the first two.
type predictableHost struct {
	host.Host
	name string
	ids  int
}

func (c *predictableHost) NewID() string {
	if c.ids++; c.ids > 2 {
		return "known"
	}
	return fmt.Sprint(c.name, c.ids)
}

func TestTokensDifferDespitePredictableIDs(t *testing.T) {
	seen := map[claims.Token]bool{}
	for _, name := range []string{"a", "b"} {
		g := open(t, idempotency.Config{DisableSweeper: true, Host: &predictableHost{Host: host.New(host.Options{}), name: name}})
		for range 4 {
			x, _, err := g.Begin(t.Context(), op)
			if err != nil {
				t.Fatal(err)
			}
			seen[x.Claim().Token] = true
			if err := x.Release(t.Context()); err != nil {
				t.Error(err)
			}
		}
	}
	if len(seen) != 2*4 {
		t.Errorf("%d tokens in 8 claims of two processes", len(seen))
	}
}

func TestRenewalStopsAfterMaxHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		g, start := open(t, idempotency.Config{Store: store, MaxHold: 15 * time.Minute}), time.Now()
		_, outcome, err := do(t, g, func(ctx context.Context) (int, error) {
			<-ctx.Done()
			return 0, context.Cause(ctx)
		})
		held := time.Since(start)
		if !errors.Is(err, idempotency.ErrLostClaim) || outcome.Stored {
			t.Errorf("%+v, %v", outcome, err)
		}
		if limit := g.Config().MaxHold + g.Config().Lease; held > limit || held < g.Config().MaxHold {
			t.Errorf("held for %v, want %v to %v", held, g.Config().MaxHold, limit)
		}
	})
}

func TestALongFunctionKeepsItsClaimAndIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reports := make(chan error, 10)
		g := open(t, idempotency.Config{Store: &idemtest.Memory{}, TTL: time.Minute, OnError: func(err error) { reports <- err }})
		_, outcome, err := do(t, g, func(ctx context.Context) (int, error) {
			time.Sleep(time.Hour)
			if _, _, err := do(t, g, counted(new(int))); !errors.Is(err, idempotency.ErrInFlight) {
				t.Errorf("a retry got %v", err)
			}
			return 1, context.Cause(ctx)
		})
		if err != nil || !outcome.Stored || len(reports) != 1 {
			t.Fatalf("got %+v, %v and %d reports", outcome, err, len(reports))
		}
		if report := <-reports; !strings.Contains(report.Error(), "has run for 15m") {
			t.Error(report)
		}
	})
}

func TestStaleOwnerIsCancelledAndCannotStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		partitioned := open(t, idempotency.Config{Store: &idemtest.Failing{
			Store: store, Always: map[idemtest.Step]idemtest.Failure{idemtest.StepExtend: idemtest.LoseRequest},
		}})
		other, runs := open(t, idempotency.Config{Store: store}), 0
		value, outcome, err := do(t, partitioned, func(ctx context.Context) (int, error) {
			<-ctx.Done() // every heartbeat is lost, so the owner must stop first
			if context.Cause(ctx) != idempotency.ErrLostClaim {
				t.Errorf("cancelled by %v", context.Cause(ctx))
			}
			time.Sleep(partitioned.Config().Lease / 10)
			if _, second, err := do(t, other, counted(&runs)); err != nil || !second.Takeover {
				t.Errorf("takeover: %+v, %v", second, err)
			}
			return 99, nil
		})
		if err != nil || value != 99 || outcome.Stored || !errors.Is(outcome.StoreError, idempotency.ErrLostClaim) {
			t.Errorf("stale owner: %d, %+v, %v", value, outcome, err)
		}
		if replay, _, err := do(t, other, counted(&runs)); err != nil || replay != 1 {
			t.Errorf("the stale owner overwrote the result: %d, %v", replay, err)
		}
	})
}

func TestHeartbeatDetectsLostClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		g := open(t, idempotency.Config{Store: store, DisableSweeper: true, Lease: 30 * time.Second})
		start := time.Now()
		_, _, _ = do(t, g, func(ctx context.Context) (int, error) {
			claim, _ := idempotency.ClaimFromContext(ctx)
			if err := store.Release(t.Context(), claim); err != nil { // as an operator may do
				t.Error(err)
			}
			<-ctx.Done()
			return 0, context.Cause(ctx)
		})
		if elapsed := time.Since(start); elapsed != 10*time.Second {
			t.Errorf("cancelled after %v, want a third of the lease", elapsed)
		}
	})
}

func TestClaimWithLostReplyIsReleasedAndNotRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Failing{Store: &idemtest.Memory{}, Script: map[idemtest.Step][]idemtest.Failure{
			idemtest.StepClaim: {idemtest.LoseReply},
		}}
		g, runs := open(t, idempotency.Config{Store: store}), 0
		if _, _, err := do(t, g, counted(&runs)); !errors.Is(err, idempotency.ErrUnavailable) ||
			!errors.Is(err, idemtest.ErrInjected) || runs != 0 {
			t.Errorf("%d runs, %v", runs, err)
		}
		synctest.Wait() // it is released in the background
		if _, _, err := do(t, g, counted(&runs)); err != nil || runs != 1 {
			t.Errorf("the key was not released: %v", err)
		}
	})
}

// hangingStore applies calls only after callTimeout. Claim then fails.
type hangingStore struct{ claims.Store }

const callTimeout = 2 * time.Second

func (h hangingStore) Claim(ctx context.Context, key claims.Key, request claims.ClaimRequest) (claims.ClaimResult, error) {
	time.Sleep(callTimeout)
	_, _ = h.Store.Claim(ctx, key, request)
	return claims.ClaimResult{}, context.DeadlineExceeded
}

func (h hangingStore) Release(ctx context.Context, claim claims.Claim) error {
	time.Sleep(callTimeout)
	return h.Store.Release(ctx, claim)
}

func TestHungStoreCostsOneTimeoutAndShutdownAwaitsRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory, begun := &idemtest.Memory{}, time.Now()
		g := open(t, idempotency.Config{Store: hangingStore{memory}})
		if _, _, err := do(t, g, counted(new(int))); !errors.Is(err, idempotency.ErrUnavailable) {
			t.Errorf("got %v", err)
		}
		if took := time.Since(begun); took != callTimeout {
			t.Errorf("the caller waited for %v", took)
		}
		if memory.Len() != 1 {
			t.Error("nothing was claimed, so there is nothing to release")
		}
		if err := g.Shutdown(t.Context()); err != nil || memory.Len() != 0 {
			t.Errorf("after the shutdown: %v, %d records", err, memory.Len())
		}
	})
}

func TestNothingRunsDuringOutageUnlessFailOpen(t *testing.T) {
	for _, failOpen := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			store := &idemtest.Failing{Store: &idemtest.Memory{}, Always: map[idemtest.Step]idemtest.Failure{
				idemtest.StepClaim: idemtest.LoseRequest,
			}}
			g, runs := open(t, idempotency.Config{Store: store, FailOpen: failOpen}), 0
			_, outcome, err := do(t, g, counted(&runs))
			if failOpen && (err != nil || runs != 1 || !outcome.Unguarded || g.Stats().Unguarded != 1) {
				t.Errorf("fail open: %d runs, %+v, %v", runs, outcome, err)
			}
			if !failOpen && (!errors.Is(err, idempotency.ErrUnavailable) || runs != 0) {
				t.Errorf("fail closed: %d runs, %v", runs, err)
			}
		})
	}
}

func TestCallerTimeoutDoesNotFailOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, runs := open(t, idempotency.Config{Store: blockingClaimStore{&idemtest.Memory{}}, FailOpen: true}), 0
		for name, end := range map[string]func(context.Context) (context.Context, context.CancelFunc){
			"gone": context.WithCancel,
			"time is up": func(ctx context.Context) (context.Context, context.CancelFunc) {
				return context.WithTimeout(ctx, time.Second)
			},
		} {
			ctx, cancel := end(t.Context())
			time.AfterFunc(time.Second, cancel)
			_, outcome, err := once.Do(ctx, g, op, once.JSON[int](), counted(&runs))
			if !errors.Is(err, ctx.Err()) || runs != 0 || outcome.Unguarded || g.Stats().Unguarded != 0 {
				t.Errorf("%s: %d runs, %+v, %v", name, runs, outcome, err)
			}
		}
	})
}

// blockingClaimStore blocks Claim until its context is done.
type blockingClaimStore struct{ *idemtest.Memory }

func (o blockingClaimStore) Claim(ctx context.Context, _ claims.Key, _ claims.ClaimRequest) (claims.ClaimResult, error) {
	<-ctx.Done()
	return claims.ClaimResult{}, ctx.Err()
}

// slowReplyStore applies a claim immediately, and delays the reply.
type slowReplyStore struct {
	*idemtest.Memory
	by time.Duration
}

func (l slowReplyStore) Claim(ctx context.Context, key claims.Key, r claims.ClaimRequest) (claims.ClaimResult, error) {
	found, err := l.Memory.Claim(ctx, key, r)
	time.Sleep(l.by)
	return found, err
}

// One task renews all claims, and it may have just gone to sleep.
func TestSlowGrantIsRenewedImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lease = 10 * time.Second
		store := &idemtest.Memory{}
		g := open(t, idempotency.Config{Store: slowReplyStore{store, lease * 8 / 10}, Lease: lease, DisableSweeper: true})
		begin := func(key idempotency.Key) {
			x, _, err := g.Begin(t.Context(), idempotency.Op{Key: key})
			if err != nil {
				t.Error(err)
				return
			}
			time.Sleep(2 * lease)
			if x.Context().Err() != nil {
				t.Errorf("%s: %v", key, context.Cause(x.Context()))
			}
			if err := x.Release(t.Context()); err != nil {
				t.Error(err)
			}
		}
		go begin("req:1")
		time.Sleep(lease / 10)
		go begin("req:2") // its reply arrives just after the first claim is renewed
		time.Sleep(4 * lease)
	})
}

func TestGrantAfterDeadlineIsReleasedUnused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lease = 10 * time.Second
		store, runs := &idemtest.Memory{}, 0
		punctual := open(t, idempotency.Config{Store: slowReplyStore{store, lease - lease/10 - time.Millisecond}, Lease: lease})
		if _, outcome, err := do(t, punctual, counted(&runs)); err != nil || runs != 1 || !outcome.Stored {
			t.Errorf("answered in time: %d runs, %+v, %v", runs, outcome, err)
		}
		store, runs = &idemtest.Memory{}, 0
		g := open(t, idempotency.Config{Store: slowReplyStore{store, lease - lease/10}, Lease: lease})
		if _, _, err := do(t, g, counted(&runs)); !errors.Is(err, idempotency.ErrUnavailable) || runs != 0 {
			t.Errorf("answered too late: %d runs, %v", runs, err)
		}
		if err := g.Shutdown(t.Context()); err != nil || store.Len() != 0 {
			t.Errorf("the claim is still there: %v", err)
		}
	})
}

func TestOutcomeIsStoredAfterCallerCancels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, runs := open(t, idempotency.Config{}), 0
		ctx, cancel := context.WithCancel(t.Context())
		_, outcome, err := once.Do(ctx, g, op, once.JSON[int](), func(ctx context.Context) (int, error) {
			cancel()
			return counted(&runs)(ctx)
		})
		if err != nil || !outcome.Stored {
			t.Errorf("%+v, %v", outcome, err)
		}
		if _, outcome, _ := do(t, g, counted(&runs)); !outcome.Replayed {
			t.Error("the outcome was not stored")
		}
	})
}

func TestCompleteIsTriedThreeTimesAndKeepsClaim(t *testing.T) {
	for tries, stored := range map[int]bool{2: true, 3: false} {
		for _, failure := range []idemtest.Failure{idemtest.LoseRequest, idemtest.LoseReply} {
			synctest.Test(t, func(t *testing.T) {
				memory := &idemtest.Memory{}
				script := []idemtest.Failure{failure, failure, failure}[:tries]
				store := &idemtest.Failing{Store: memory, Script: map[idemtest.Step][]idemtest.Failure{idemtest.StepComplete: script}}
				g, runs := open(t, idempotency.Config{Store: store}), 0
				value, outcome, err := do(t, g, counted(&runs))
				if err != nil || value != 1 || outcome.Stored != stored || (outcome.StoreError == nil) != stored {
					t.Errorf("%d failures: %+v, %v", tries, outcome, err)
				}
				if want := map[bool]int64{true: 0, false: 1}[stored]; g.Stats().Unstored != want {
					t.Errorf("%d results are counted as not stored", g.Stats().Unstored)
				}
				if store.Calls(idemtest.StepRelease) != 0 || memory.Len() != 1 {
					t.Error("a claim was released after a success")
				}
				time.Sleep(29 * time.Second) // for the background retries
				if _, outcome, err := do(t, g, counted(&runs)); err != nil || !outcome.Replayed || (g.Stats().StoredLate == 0) != stored {
					t.Errorf("%d failures, within the lease: %+v, %v, %+v", tries, outcome, err, g.Stats())
				}
			})
		}
	}
}

func TestPanicAndGoexitReleaseKeyAndPropagate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, runs := open(t, idempotency.Config{}), 0
		exits := map[string]func(){"panic": func() { panic("boom") }, "goexit": runtime.Goexit}
		for name, end := range exits {
			how := make(chan any)
			go func() {
				returned := false
				defer func() {
					value := recover()
					how <- map[bool]any{true: "returned", false: value}[returned]
				}()
				_, _, _ = do(t, g, func(context.Context) (int, error) { end(); return 0, nil })
				returned = true
			}()
			if got, want := <-how, map[string]any{"panic": "boom", "goexit": nil}[name]; got != want {
				t.Errorf("%s became %v", name, got)
			}
		}
		if _, outcome, err := do(t, g, counted(&runs)); err != nil || outcome.Replayed || runs != 1 {
			t.Errorf("the key is not free: %+v, %v", outcome, err)
		}
	})
}

func TestDifferentRequestWithSameKeyIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, runs := open(t, idempotency.Config{}), 0
		if _, _, err := do(t, g, counted(&runs)); err != nil {
			t.Fatal(err)
		}
		other := idempotency.Op{Key: op.Key, Fingerprint: "c1:b"}
		_, _, err := once.Do(t.Context(), g, other, once.JSON[int](), counted(&runs))
		if !errors.Is(err, idempotency.ErrBodyMismatch) || runs != 1 {
			t.Errorf("%d runs, %v", runs, err)
		}
	})
}

func TestMismatchTakesPrecedenceOverInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, runs := open(t, idempotency.Config{}), 0
		_, _, err := do(t, g, func(ctx context.Context) (int, error) {
			if _, _, err := do(t, g, counted(&runs)); !errors.Is(err, idempotency.ErrInFlight) {
				t.Errorf("the same request: %v", err)
			}
			other := idempotency.Op{Key: op.Key, Fingerprint: "c1:b"}
			if _, _, err := once.Do(ctx, g, other, once.JSON[int](), counted(&runs)); !errors.Is(err, idempotency.ErrBodyMismatch) {
				t.Errorf("another request: %v", err)
			}
			return 0, nil
		})
		if err != nil || runs != 0 {
			t.Errorf("%d runs, %v", runs, err)
		}
	})
}

func TestContextCarriesClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := open(t, idempotency.Config{})
		_, outcome, err := do(t, g, func(ctx context.Context) (int, error) {
			claim, ok := idempotency.ClaimFromContext(ctx)
			if !ok || claim.Key != op.Key || claim.Fence == 0 {
				t.Errorf("got %+v, %v", claim, ok)
			}
			return int(claim.Fence % 7), nil
		})
		if err != nil || outcome.Claim.Key != op.Key {
			t.Errorf("%+v, %v", outcome, err)
		}
		if _, ok := idempotency.ClaimFromContext(t.Context()); ok {
			t.Error("a context without a claim has one")
		}
	})
}

func TestUnencodableResultIsNotExecutedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := open(t, idempotency.Config{})
		call := func() (chan int, once.Outcome, error) {
			return once.Do(t.Context(), g, op, once.JSON[chan int](), func(context.Context) (chan int, error) {
				return make(chan int), nil
			})
		}
		if _, outcome, err := call(); err != nil || outcome.Stored || outcome.StoreError == nil {
			t.Errorf("%+v, %v", outcome, err)
		}
		if _, _, err := call(); !errors.Is(err, idempotency.ErrResultNotStored) {
			t.Errorf("the retry got %v", err)
		}
	})
}

// The client retries constantly, and the work ends just before its first renewal is due.
func TestOutageOfHalfALeaseCausesNoRerun(t *testing.T) {
	for outage := time.Second; outage <= 15*time.Second; outage += time.Second {
		synctest.Test(t, func(t *testing.T) {
			failing := idemtest.LoseRequest
			store := &idemtest.Failing{Store: &idemtest.Memory{}, Always: map[idemtest.Step]idemtest.Failure{
				idemtest.StepComplete: failing, idemtest.StepExtend: failing,
			}}
			g, runs := open(t, idempotency.Config{Store: store}), 0
			_, outcome, err := do(t, g, func(ctx context.Context) (int, error) {
				time.Sleep(9 * time.Second)
				return counted(&runs)(ctx)
			})
			if err != nil || outcome.Stored {
				t.Errorf("%+v, %v", outcome, err)
			}
			time.Sleep(outage)
			store.Recover()
			for !outcome.Replayed {
				if _, outcome, err = do(t, g, counted(&runs)); err != nil && !errors.Is(err, idempotency.ErrInFlight) || runs != 1 {
					t.Fatalf("away for %v: %d runs, %v", outage, runs, err)
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
}

// After an outage longer than the lease, the first outcome to be stored wins.
func TestLateOutcomeDoesNotOverwriteTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Failing{
			Store:  &idemtest.Memory{},
			Always: map[idemtest.Step]idemtest.Failure{idemtest.StepComplete: idemtest.LoseRequest},
		}
		first := open(t, idempotency.Config{Store: store, DisableSweeper: true})
		runs := 0
		if _, outcome, _ := do(t, first, counted(&runs)); outcome.Stored {
			t.Error("stored")
		}
		time.Sleep(time.Minute)
		other := open(t, idempotency.Config{Store: store.Store, DisableSweeper: true})
		if value, outcome, err := do(t, other, counted(&runs)); err != nil || value != 2 || !outcome.Takeover || !outcome.Stored {
			t.Errorf("the takeover: %d, %+v, %v", value, outcome, err)
		}
		store.Recover()
		time.Sleep(time.Minute)
		if value, outcome, err := do(t, first, counted(&runs)); err != nil || value != 2 || !outcome.Replayed ||
			first.Stats().StoredLate != 0 {
			t.Errorf("afterwards: %d, %+v, %v", value, outcome, err)
		}
	})
}

// The sweeper deletes the expired claim before its late outcome arrives. There was no takeover, so
// the outcome is still stored.
func TestLateOutcomeIsStoredAfterSweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Failing{
			Store:  &idemtest.Memory{},
			Always: map[idemtest.Step]idemtest.Failure{idemtest.StepComplete: idemtest.LoseRequest},
		}
		g, runs := open(t, idempotency.Config{Store: store, DisableSweeper: true}), 0
		time.Sleep(time.Hour) // MaxHold must not count from the guard's start
		if _, outcome, _ := do(t, g, counted(&runs)); outcome.Stored {
			t.Error("stored")
		}
		time.Sleep(time.Minute)
		if err := g.Sweep(t.Context()); err != nil || g.Stats().Sweep.Released != 1 {
			t.Errorf("the sweep: %v, %+v", err, g.Stats().Sweep)
		}
		store.Recover()
		time.Sleep(10 * time.Second)
		if value, outcome, err := do(t, g, counted(&runs)); err != nil || value != 1 || !outcome.Replayed || g.Stats().StoredLate != 1 {
			t.Errorf("afterwards: %d, %+v, %v, %+v", value, outcome, err, g.Stats())
		}
	})
}

func TestLateOutcomeDoesNotDisturbNextOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Failing{
			Store:  &idemtest.Memory{},
			Always: map[idemtest.Step]idemtest.Failure{idemtest.StepComplete: idemtest.LoseRequest},
		}
		g, runs := open(t, idempotency.Config{Store: store, DisableSweeper: true}), 0
		_, _, _ = do(t, g, counted(&runs))
		time.Sleep(time.Minute)
		if err := g.Sweep(t.Context()); err != nil {
			t.Error(err)
		}
		value, outcome, err := do(t, g, func(context.Context) (int, error) {
			store.Recover()
			time.Sleep(20 * time.Second)
			return 2, nil
		})
		if err != nil || value != 2 || !outcome.Stored || g.Stats().StoredLate != 0 {
			t.Errorf("the next owner: %d, %+v, %v, %+v", value, outcome, err, g.Stats())
		}
	})
}

func TestCancellationIsNotCountedAsOutage(t *testing.T) {
	g := open(t, idempotency.Config{DisableSweeper: true})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, _, err := once.Do(ctx, g, op, once.JSON[int](), counted(new(int)))
	if !errors.Is(err, context.Canceled) || g.Stats().Unavailable != 0 {
		t.Errorf("%v, %+v", err, g.Stats())
	}
}

func TestLateOutcomeIsAbandonedAfterMaxHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Failing{
			Store:  &idemtest.Memory{},
			Always: map[idemtest.Step]idemtest.Failure{idemtest.StepComplete: idemtest.LoseRequest},
		}
		g := open(t, idempotency.Config{Store: store, DisableSweeper: true, MaxHold: time.Minute})
		_, _, _ = do(t, g, counted(new(int)))
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		tried := store.Calls(idemtest.StepComplete)
		if time.Sleep(time.Hour); store.Calls(idemtest.StepComplete) != tried || tried < 30 || tried > 45 {
			t.Errorf("tried %d times in a minute, %d times in an hour", tried, store.Calls(idemtest.StepComplete))
		}
	})
}

func TestLateOutcomeRetriesBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Failing{
			Store:  &idemtest.Memory{},
			Always: map[idemtest.Step]idemtest.Failure{idemtest.StepComplete: idemtest.LoseRequest},
		}
		g := open(t, idempotency.Config{Store: store, DisableSweeper: true, MaxHold: time.Hour})
		_, _, _ = do(t, g, counted(new(int)))
		time.Sleep(time.Hour)
		if tried := store.Calls(idemtest.StepComplete); tried < 300 || tried > 400 {
			t.Errorf("tried %d times in an hour, want once every third of a lease of 30 s", tried)
		}
	})
}

func TestBackgroundErrorsAreLogged(t *testing.T) {
	before, logged := slog.Default(), &bytes.Buffer{}
	defer slog.SetDefault(before)
	log := slog.New(slog.NewTextHandler(logged, nil))
	for _, given := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			lost, config := idemtest.LoseRequest, idempotency.Config{DisableSweeper: true}
			config.Store = &idemtest.Failing{
				Store:  &idemtest.Memory{},
				Script: map[idemtest.Step][]idemtest.Failure{idemtest.StepRelease: {lost, lost, lost}},
			}
			if logged.Reset(); given {
				config.Logger = log
			} else {
				slog.SetDefault(log)
			}
			g, err := idempotency.Init(t.Context(), config)
			if err != nil {
				t.Fatal(err)
			}
			if _, _, err := do(t, g, func(context.Context) (int, error) {
				return 0, io.ErrUnexpectedEOF
			}); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Error(err)
			}
			if err := g.Shutdown(t.Context()); err != nil || !strings.Contains(logged.String(), string(op.Key)) {
				t.Errorf("logger given %t: %v; the log has %q", given, err, logged)
			}
		})
	}
}

func TestFailedReleaseIsRetriedUnderPin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Failing{
			Store:  &idemtest.Memory{},
			Always: map[idemtest.Step]idemtest.Failure{idemtest.StepRelease: idemtest.LoseRequest},
		}
		g, runs := open(t, idempotency.Config{Store: store, Stale: idempotency.Pin}), 0
		if _, _, err := do(t, g, func(context.Context) (int, error) {
			return 0, io.ErrUnexpectedEOF
		}); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		store.Recover()
		time.Sleep(time.Minute)
		if _, _, err := do(t, g, counted(&runs)); err != nil || runs != 1 {
			t.Errorf("%v, %d runs; want one", err, runs)
		}
	})
}

func TestSweeperOptionsAreBounded(t *testing.T) {
	for _, sweeper := range []idempotency.SweeperConfig{
		{IntervalJitterRatio: 0.001, BatchSize: 1, MaxBatchesPerPass: 1, Interval: time.Millisecond},
		{IntervalJitterRatio: 0.9, BatchSize: 1_000_000, MaxBatchesPerPass: 1_000_000, Interval: 24 * time.Hour},
	} {
		if _, err := idempotency.New(idempotency.Config{Store: &idemtest.Memory{}, Sweeper: sweeper}); err != nil {
			t.Errorf("%+v: %v", sweeper, err)
		}
	}
	for field, sweeper := range map[string]idempotency.SweeperConfig{
		"IntervalJitterRatio": {IntervalJitterRatio: 0.91}, "BatchSize": {BatchSize: 1_000_001},
		"MaxBatchesPerPass": {MaxBatchesPerPass: -1},
	} {
		_, err := idempotency.New(idempotency.Config{Store: &idemtest.Memory{}, Sweeper: sweeper})
		if err == nil || !strings.Contains(err.Error(), "Config.Sweeper."+field) {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestInvalidOptionsAreNamed(t *testing.T) {
	store := &idemtest.Memory{}
	for field, config := range map[string]idempotency.Config{
		"Config.Store":                       {},
		"Config.TTL":                         {Store: store, TTL: -1},
		"Config.Lease":                       {Store: store, Lease: time.Millisecond},
		"Config.MaxHold":                     {Store: store, MaxHold: -time.Second},
		"Config.Stale":                       {Store: store, Stale: 9},
		"Config.Sweeper.Interval":            {Store: store, Sweeper: idempotency.SweeperConfig{Interval: 25 * time.Hour}},
		"Config.Sweeper.IntervalJitterRatio": {Store: store, Sweeper: idempotency.SweeperConfig{IntervalJitterRatio: 0.95}},
		"Config.Sweeper.BatchSize":           {Store: store, Sweeper: idempotency.SweeperConfig{BatchSize: -1}},
		"Config.Sweeper.MaxBatchesPerPass":   {Store: store, Sweeper: idempotency.SweeperConfig{MaxBatchesPerPass: 2_000_000}},
	} {
		g, err := idempotency.Init(t.Context(), config)
		var configErr *idempotency.ConfigurationError
		if g != nil || !errors.As(err, &configErr) || configErr.Field != field || configErr.Allowed == "" ||
			!errors.Is(err, idempotency.ErrConfiguration) {
			t.Errorf("%s: got %v, %v", field, g, err)
		}
	}
	g := open(t, idempotency.Config{Store: store, DisableSweeper: true})
	if _, _, err := g.Begin(t.Context(), idempotency.Op{}); !errors.Is(err, idempotency.ErrConfiguration) {
		t.Errorf("an empty key: %v", err)
	}
}

func TestConfigurationErrorFormatsValues(t *testing.T) {
	for want, value := range map[string]any{
		`"world"`: idempotency.BucketScope("world"), "1h30m0s": 90 * time.Minute, "missing": nil, "-1": -1, "0.95": 0.95, "false": false,
		`["/a" "b"]`: []string{"/a", "b"}, "of type *idemtest.Memory": &idemtest.Memory{}, "of type once.Event": once.Event{},
	} {
		err := &idempotency.ConfigurationError{Field: "Options.X", Value: value, Allowed: "another"}
		if got := err.Error(); got != "idempotency: Options.X is "+want+"; it must be another" {
			t.Errorf("%#v is written as %s", value, got)
		}
	}
}

func TestNilCodecOrFunctionClaimsNothing(t *testing.T) {
	store := &idemtest.Memory{}
	g := open(t, idempotency.Config{Store: store, DisableSweeper: true})
	json, one := once.JSON[int](), counted(new(int))
	step := once.Step{Saga: "s", Step: "1", Phase: once.Compensate}
	for name, call := range map[string]func() error{
		"do, codec":      func() error { _, _, err := once.Do(t.Context(), g, op, nil, one); return err },
		"do, function":   func() error { _, _, err := once.Do(t.Context(), g, op, json, nil); return err },
		"saga, codec":    func() error { _, _, err := once.SagaStep(t.Context(), g, step, nil, one); return err },
		"saga, function": func() error { _, _, err := once.SagaStep(t.Context(), g, step, json, nil); return err },
		"worker function": func() error {
			_, err := once.ConsumerWorker(t.Context(), g, once.Event{Group: "g", Topic: "t", ID: "1"}, nil)
			return err
		},
		"webhook function": func() error {
			_, err := once.Webhook(t.Context(), g, once.Delivery{Provider: "p", ID: "1"}, nil)
			return err
		},
	} {
		if err := call(); !errors.Is(err, idempotency.ErrConfiguration) || store.Len() != 0 {
			t.Errorf("%s: %v, %d records", name, err, store.Len())
		}
	}
}

type panickingCodec struct{ once.Codec[int] }

func (panickingCodec) Encode(int) ([]byte, error) { panic("no code") }

func TestCodecPanicKeepsTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := open(t, idempotency.Config{DisableSweeper: true})
		runs := 0
		charge := func(context.Context) (int, error) { runs++; return runs, nil }
		if value, outcome, err := once.Do(t.Context(), g, op, panickingCodec{}, charge); value != 1 || err != nil || outcome.StoreError == nil {
			t.Errorf("got %d, %+v, %v", value, outcome, err)
		}
		time.Sleep(time.Minute)
		if _, _, err := once.Do(t.Context(), g, op, once.JSON[int](), charge); !errors.Is(err, idempotency.ErrResultNotStored) || runs != 1 {
			t.Errorf("after the lease: %v after %d runs", err, runs)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := g.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
}

func TestRememberedClaimOutlastsRelease(t *testing.T) {
	for _, remember := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := open(t, idempotency.Config{})
			x, _, err := g.Begin(t.Context(), idempotency.Op{Key: op.Key, Remember: remember})
			if err == nil {
				err = x.Release(t.Context())
			}
			if err != nil {
				t.Fatal(err)
			}
			if ran, err := g.Tombstone(t.Context(), op.Key); err != nil || ran != remember {
				t.Errorf("remember %t: ran %t, %v", remember, ran, err)
			}
		})
	}
}
