package redisport_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
	"github.com/fencepost-sim/fencepost/internal/testutil/testguard"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// locked makes the single-threaded Redis model safe for concurrent use.
type locked struct {
	mu    sync.Mutex
	inner redisport.Port
}

func (l *locked) Run(ctx context.Context, calls ...redisport.Call) ([]redisport.Reply, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.inner.Run(ctx, calls...)
}

func (l *locked) Scan(ctx context.Context, scan redisport.Scan) (redisport.Page, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.inner.Scan(ctx, scan)
}

func (l *locked) Check(ctx context.Context) error { return l.inner.Check(ctx) }

// modelStore is a store on the Redis model, with a clock that the test advances.
type modelStore struct {
	*redisport.Store
	server *redissim.Server
	client *redissim.Client
	now    time.Time
}

func newModelStore(t *testing.T, seed uint64) *modelStore {
	t.Helper()
	m := &modelStore{server: redissim.New(redissim.Options{Seed: seed}), now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	m.client = &redissim.Client{Server: m.server, Now: func() time.Time {
		m.now = m.now.Add(time.Microsecond)
		return m.now
	}}
	store, err := redisport.NewStore(&locked{inner: m.client}, "svc")
	if err != nil {
		t.Fatal(err)
	}
	m.Store = store
	return m
}

func TestModelPassesContract(t *testing.T) {
	for seed := range uint64(4) {
		idemtest.Contract(t, func(t *testing.T) idemtest.Subject {
			m := newModelStore(t, seed)
			return idemtest.Subject{
				Store: m.Store,
				Pass:  func(d time.Duration) { m.now = m.now.Add(d) },
				Foreign: func(count int) {
					for i := range count {
						m.server.Foreign(fmt.Sprintf("other:%d", i))
					}
				},
			}
		})
	}
}

// newBubbleStore returns a store on a Redis model that uses the synctest clock.
func newBubbleStore(t *testing.T) (*redisport.Store, *redissim.Client) {
	t.Helper()
	client := &redissim.Client{Server: redissim.New(redissim.Options{}), Now: time.Now}
	store, err := redisport.NewStore(&locked{inner: client}, "svc")
	if err != nil {
		t.Fatal(err)
	}
	return store, client
}

// The driver resends a claim whose reply was lost. Without the token it would find its own claim in
// flight.
func TestDriverRetryOfClaimSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, client := newBubbleStore(t)
		losses := 1
		client.Repeats = 3
		client.Strike = func(point string) redissim.Fault {
			if point == "claim" && losses > 0 {
				losses--
				return redissim.LoseReply
			}
			return redissim.NoFault
		}
		g, runs := testguard.Open(t, idempotency.Config{Store: store}), 0
		if outcome, err := testguard.Count(t, g, &runs); err != nil || runs != 1 || !outcome.Stored || losses != 0 {
			t.Errorf("%d runs, %+v, %v", runs, outcome, err)
		}
	})
}

func TestLostRequestOrReplyCausesOneRun(t *testing.T) {
	for _, point := range []string{"claim", "complete"} {
		for _, fault := range []redissim.Fault{redissim.LoseRequest, redissim.LoseReply} {
			synctest.Test(t, func(t *testing.T) {
				store, client := newBubbleStore(t)
				lost := false
				client.Strike = func(at string) redissim.Fault {
					if at == point && !lost {
						lost = true
						return fault
					}
					return redissim.NoFault
				}
				g, runs := testguard.Open(t, idempotency.Config{Store: store}), 0
				_, first := testguard.Count(t, g, &runs)
				if wantError := point == "claim"; errors.Is(first, idempotency.ErrUnavailable) != wantError {
					t.Errorf("%s, fault %d: %v", point, fault, first)
				}
				synctest.Wait() // a claim without a reply is released in the background
				if outcome, err := testguard.Count(t, g, &runs); err != nil || runs != 1 || !outcome.Stored {
					t.Errorf("%s, fault %d: retry: %d runs, %+v, %v", point, fault, runs, outcome, err)
				}
			})
		}
	}
}

func TestSweepFindsStaleKeysAmongForeignOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stale, foreign, batch, batches = 50, 9950, 100, 20
		store, client := newBubbleStore(t)
		for i := range stale {
			_, err := store.Claim(t.Context(), claims.Key(fmt.Sprintf("req:%d", i)), claims.ClaimRequest{
				Token: claims.Token{1}, Lease: time.Second, TTL: 24 * time.Hour,
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		for i := range foreign {
			client.Server.Foreign(fmt.Sprintf("other:%d", i))
		}
		time.Sleep(2 * time.Second)
		g := testguard.Open(t, idempotency.Config{
			Store: store, DisableSweeper: true,
			Sweeper: idempotency.SweeperConfig{BatchSize: batch, MaxBatchesPerPass: batches},
		})
		passes := 0
		for g.Stats().Sweep.Cycles == 0 && passes < 100 {
			passes++
			if err := g.Sweep(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		s := g.Stats().Sweep
		if maxPasses := (stale+foreign)/(batch*batches) + 1; passes > maxPasses || s.Released != stale ||
			s.Matched < stale || s.Scanned < stale+foreign {
			t.Errorf("%d passes (at most %d expected), %+v", passes, maxPasses, s)
		}
	})
}

// A cursor is invalid on the next server, so the scan must restart rather than skip keys.
func TestFailoverDoesNotMakeSweepSkipKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, client := newBubbleStore(t)
		for i := range 200 {
			_, err := store.Claim(t.Context(), claims.Key(fmt.Sprintf("req:%d", i)), claims.ClaimRequest{
				Token: claims.Token{1}, Lease: time.Second, TTL: 24 * time.Hour,
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * time.Second)
		g := testguard.Open(t, idempotency.Config{
			Store: store, DisableSweeper: true,
			Sweeper: idempotency.SweeperConfig{BatchSize: 10, MaxBatchesPerPass: 3},
		})
		for pass := 0; g.Stats().Sweep.Cycles == 0 && pass < 100; pass++ {
			if pass < 5 {
				client.Server.Restart()
			}
			if err := g.Sweep(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if s := g.Stats().Sweep; s.Released != 200 {
			t.Errorf("got %+v", s)
		}
	})
}

func TestUnknownRecordVersionIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, client := newBubbleStore(t)
		client.Server.OtherVersion("idem:svc:req:1", "2")
		g, runs := testguard.Open(t, idempotency.Config{Store: store, FailOpen: true}), 0
		_, err := testguard.Count(t, g, &runs)
		var version *idempotency.VersionError
		if !errors.As(err, &version) || version.Version != "2" || !errors.Is(err, idempotency.ErrUnavailable) || runs != 0 {
			t.Errorf("%d runs, %v", runs, err)
		}
		if _, err := store.Tombstone(t.Context(), "req:1", time.Hour); !errors.As(err, &version) {
			t.Errorf("tombstone: %v", err)
		}
	})
}

func TestLossyFailoverRerunsWithLargerFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, client := newBubbleStore(t)
		g, runs := testguard.Open(t, idempotency.Config{Store: store}), 0
		first, err := testguard.Count(t, g, &runs)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if lost := client.Server.Failover(2, -500*time.Millisecond); lost != 2 {
			t.Fatalf("lost %d writes", lost)
		}
		second, err := testguard.Count(t, g, &runs)
		// No Redis client can prevent this data loss.
		if err != nil || runs != 2 {
			t.Errorf("%d runs, %v", runs, err)
		}
		if second.Claim.Fence <= first.Claim.Fence {
			t.Errorf("fence %d after %d", second.Claim.Fence, first.Claim.Fence)
		}
	})
}

func TestClockJumpsShiftLeasesButTokensHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, client := newBubbleStore(t)
		ctx, request := t.Context(), claims.ClaimRequest{Token: claims.Token{1}, Lease: 30 * time.Second, TTL: time.Hour}
		if _, err := store.Claim(ctx, testguard.Op.Key, request); err != nil {
			t.Fatal(err)
		}
		client.Server.JumpClock(-time.Minute)
		time.Sleep(40 * time.Second)
		request.Token = claims.Token{2}
		if found, err := store.Claim(ctx, testguard.Op.Key, request); err != nil || found.State != claims.InFlight {
			t.Errorf("after a jump back: %v, %v", found.State, err)
		}
		client.Server.JumpClock(2 * time.Minute)
		if found, err := store.Claim(ctx, testguard.Op.Key, request); err != nil || found.State != claims.Takeover {
			t.Errorf("after a jump forward: %v, %v", found.State, err)
		}
		err := store.Complete(ctx, claims.Claim{Key: testguard.Op.Key, Token: claims.Token{1}}, "", claims.Result{
			Kind: claims.NotStored,
		}, time.Hour)
		if !errors.Is(err, idempotency.ErrLostClaim) {
			t.Errorf("the overtaken owner completed: %v", err)
		}
	})
}

func TestFlushEvictionAndServerErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, client := newBubbleStore(t)
		g, runs := testguard.Open(t, idempotency.Config{Store: store}), 0
		refuse := func(err error) {
			synctest.Wait() // a rejected claim may still have a release pending
			client.Server.Refuse(err)
		}
		for i, lose := range []func(){func() {}, client.Server.Flush, func() { client.Server.Evict("idem:svc:req:1") }} {
			lose()
			if _, err := testguard.Count(t, g, &runs); err != nil || runs != i+1 {
				t.Errorf("loss %d: %d runs, %v", i, runs, err)
			}
		}
		for _, refusal := range []error{redissim.ErrLoading, redissim.ErrReadOnly, redissim.ErrMasterDown} {
			refuse(refusal)
			if _, err := testguard.Count(t, g, &runs); !errors.Is(err, idempotency.ErrUnavailable) ||
				!errors.Is(err, redisport.ErrRefused) {
				t.Errorf("%v: got %v", refusal, err)
			}
		}
		refuse(nil)
		if outcome, err := testguard.Count(t, g, &runs); err != nil || !outcome.Replayed {
			t.Errorf("afterwards: %+v, %v", outcome, err)
		}
	})
}

func TestStartRejectsEvictingServer(t *testing.T) {
	client := &redissim.Client{Server: redissim.New(redissim.Options{Evicts: true}), Now: time.Now}
	store, err := redisport.NewStore(client, "svc")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := idempotency.Init(t.Context(), idempotency.Config{Store: store}); !errors.Is(err, redisport.ErrEvicts) {
		t.Errorf("got %v", err)
	}
}

func TestNilPortIsRejected(t *testing.T) {
	if _, err := redisport.NewStore(nil, "svc"); !errors.Is(err, idempotency.ErrConfiguration) {
		t.Errorf("no port: %v", err)
	}
}

func TestUnsafeServiceIDsAreRejected(t *testing.T) {
	for _, name := range []string{"", "a*", "a?", "[a]", "a:b", "a b", "{a}", "é"} {
		if _, err := redisport.NewStore(&redissim.Client{}, name); !errors.Is(err, idempotency.ErrConfiguration) {
			t.Errorf("%q: %v", name, err)
		}
	}
	if _, err := redisport.NewStore(&redissim.Client{}, "billing-api.v2_eu"); err != nil {
		t.Error(err)
	}
}
