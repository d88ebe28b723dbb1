package idempotency_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/internal/testutil/testguard"
)

// cannedStore returns fixed results. Claim takes a minute.
type cannedStore struct {
	*idemtest.Memory
	response  claims.ClaimResult
	err       error
	tombstone claims.TombstoneResult
	releases  *int
}

func (s cannedStore) Release(context.Context, claims.Claim) error {
	*s.releases++
	return nil
}

func (s cannedStore) Claim(context.Context, claims.Key, claims.ClaimRequest) (claims.ClaimResult, error) {
	time.Sleep(time.Minute)
	return s.response, s.err
}

func (s cannedStore) Tombstone(context.Context, claims.Key, time.Duration) (claims.TombstoneResult, error) {
	return s.tombstone, nil
}

// The replies arrive after the lease would have expired. A grant must not be used; every other
// result is still valid.
func TestEveryClaimResultIsReturnedAndCounted(t *testing.T) {
	result := claims.Result{Kind: claims.Success, Payload: []byte("1")}
	for _, c := range []struct {
		found   claims.ClaimResult
		stored  *idempotency.Stored
		err     error
		retry   time.Duration
		counted idempotency.Stats
	}{
		{
			claims.ClaimResult{State: claims.Replay, Fingerprint: "c1:a", Result: result},
			&idempotency.Stored{Fingerprint: "c1:a", Result: result}, nil, 0, idempotency.Stats{Replayed: 1},
		},
		{
			claims.ClaimResult{State: claims.InFlight, LeaseLeft: 7 * time.Second}, nil, idempotency.ErrInFlight,
			7 * time.Second, idempotency.Stats{InFlight: 1},
		},
		{
			claims.ClaimResult{State: claims.InFlight, LeaseLeft: time.Hour}, nil, idempotency.ErrInFlight,
			30 * time.Second, idempotency.Stats{InFlight: 1},
		}, // the store's clock jumped back
		{claims.ClaimResult{State: claims.Mismatch}, nil, idempotency.ErrBodyMismatch, 0, idempotency.Stats{Mismatched: 1}},
		{claims.ClaimResult{State: claims.Pinned}, nil, idempotency.ErrOutcomeUnknown, 0, idempotency.Stats{}},
		{claims.ClaimResult{State: claims.Tombstoned}, nil, idempotency.ErrCompensated, 0, idempotency.Stats{}},
		{claims.ClaimResult{State: claims.Claimed, Fence: 1}, nil, idempotency.ErrUnavailable, 0, idempotency.Stats{Unavailable: 1}},
		{claims.ClaimResult{State: claims.Takeover, Fence: 1}, nil, idempotency.ErrUnavailable, 0, idempotency.Stats{Unavailable: 1}},
		{claims.ClaimResult{}, nil, idempotency.ErrUnavailable, 0, idempotency.Stats{}},
		{claims.ClaimResult{State: 99}, nil, idempotency.ErrUnavailable, 0, idempotency.Stats{}},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := open(t, idempotency.Config{Store: cannedStore{response: c.found, releases: new(int)}, DisableSweeper: true})
			execution, stored, err := g.Begin(t.Context(), op)
			if execution != nil || !reflect.DeepEqual(stored, c.stored) || !errors.Is(err, c.err) ||
				retryAfter(err) != c.retry || g.Stats() != c.counted {
				t.Errorf("%+v: got %v, %+v, %v, counted %+v", c.found, execution, stored, err, g.Stats())
			}
		})
	}
}

// A claim that the store rejected needs no release.
func TestFailedClaimIsReleasedExceptOnVersionError(t *testing.T) {
	for storeErr, refused := range map[error]bool{errors.New("away"): false, &idempotency.VersionError{Key: op.Key, Version: "2"}: true} {
		synctest.Test(t, func(t *testing.T) {
			releases := 0
			g := open(t, idempotency.Config{
				Store:          cannedStore{response: claims.ClaimResult{State: claims.Claimed}, err: storeErr, releases: &releases},
				DisableSweeper: true,
			})
			if _, _, err := g.Begin(t.Context(), op); !errors.Is(err, storeErr) ||
				strings.Count(err.Error(), idempotency.ErrUnavailable.Error()) != 1 {
				t.Errorf("%v became %v", storeErr, err)
			}
			synctest.Wait()
			if (releases == 0) != refused {
				t.Errorf("%v: released %d times", storeErr, releases)
			}
		})
	}
}

func TestOnlyAnOutageLetsFunctionsRunUnguarded(t *testing.T) {
	g := open(t, idempotency.Config{DisableSweeper: true})
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		ctx  context.Context
		err  error
		want bool
	}{
		{t.Context(), fmt.Errorf("%w: away", idempotency.ErrUnavailable), true}, {cancelled, idempotency.ErrUnavailable, false},
		{t.Context(), idempotency.ErrClosed, false}, {t.Context(), &idempotency.VersionError{}, false},
		{t.Context(), &idempotency.InFlightError{}, false},
	} {
		before := g.Stats().Unguarded
		if want := g.MayRunUnguarded(c.ctx, c.err); want != c.want || (g.Stats().Unguarded == before) == c.want {
			t.Errorf("%v, %v: %t, %+v", c.ctx.Err(), c.err, want, g.Stats())
		}
	}
}

func TestDurationOptionsAreBoundedAndTruncated(t *testing.T) {
	const year = 366 * 24 * time.Hour
	for _, c := range []struct {
		config  idempotency.Config
		allowed bool
	}{
		{idempotency.Config{TTL: time.Millisecond, Lease: 10 * time.Millisecond, MaxHold: 10 * time.Millisecond}, true},
		{idempotency.Config{TTL: year, Lease: 24 * time.Hour, MaxHold: year}, true},
		{idempotency.Config{TTL: time.Millisecond - 1}, false}, {idempotency.Config{TTL: year + 1}, false},
		{idempotency.Config{Lease: 10*time.Millisecond - 1}, false}, {idempotency.Config{Lease: 24*time.Hour + 1}, false},
		{idempotency.Config{MaxHold: 10*time.Millisecond - 1}, false}, {idempotency.Config{MaxHold: year + 1}, false},
	} {
		c.config.Store = &idemtest.Memory{}
		if _, err := idempotency.New(c.config); (err == nil) != c.allowed {
			t.Errorf("TTL %v, lease %v, longest hold %v: %v", c.config.TTL, c.config.Lease, c.config.MaxHold, err)
		}
	}
	g, err := idempotency.New(idempotency.Config{Store: &idemtest.Memory{}, Lease: time.Second + time.Microsecond})
	if err != nil || g.Config().Lease != time.Second { // stores count in milliseconds
		t.Errorf("%+v, %v", g, err)
	}
}

func retryAfter(err error) time.Duration {
	var inFlight *idempotency.InFlightError
	if errors.As(err, &inFlight) {
		return inFlight.RetryAfter
	}
	return 0
}

func TestHeldKeyIsNotTombstoned(t *testing.T) {
	for _, held := range []bool{false, true} {
		g := open(t, idempotency.Config{
			Store:          cannedStore{tombstone: claims.TombstoneResult{Held: held, LeaseLeft: 7 * time.Second, Ran: !held}},
			DisableSweeper: true,
		})
		ran, err := g.Tombstone(t.Context(), op.Key)
		if ran == held || errors.Is(err, idempotency.ErrInFlight) != held || (retryAfter(err) == 7*time.Second) != held {
			t.Errorf("held %t: ran %t, %v", held, ran, err)
		}
	}
}

// checkCountingStore counts calls of Check, which returns checkErr or the context's error.
type checkCountingStore struct {
	*idemtest.Memory
	checkErr error
	checks   int
}

func (s *checkCountingStore) Check(ctx context.Context) error {
	s.checks++
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return s.checkErr
}

// Without the limit, every caller would add a store call and a log line.
func TestFailingStoreCheckIsRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, reports := &checkCountingStore{checkErr: errors.New("it forgets")}, 0
		g, err := idempotency.New(idempotency.Config{Store: store, Host: testguard.Host(t), OnError: func(error) { reports++ }})
		if err != nil {
			t.Fatal(err)
		}
		for range 4 * 61 {
			if _, _, err := g.Begin(t.Context(), op); !errors.Is(err, idempotency.ErrUnavailable) || !errors.Is(err, store.checkErr) {
				t.Fatal(err)
			}
			time.Sleep(time.Second / 4)
		}
		if store.checks != 61 || reports != 2 {
			t.Errorf("in 61 s it was checked %d times and reported %d times", store.checks, reports)
		}
		if _, err := idempotency.Init(t.Context(), idempotency.Config{Store: store}); !errors.Is(err, store.checkErr) {
			t.Errorf("init: %v", err)
		}
		if err := g.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if _, _, err := g.Begin(t.Context(), op); !errors.Is(err, idempotency.ErrClosed) || store.checks != 62 {
			t.Errorf("after the shutdown: %v, checked %d times", err, store.checks)
		}
	})
}

func TestCancelledCheckDoesNotMarkStoreUnsafe(t *testing.T) {
	store, reports := &checkCountingStore{Memory: &idemtest.Memory{}}, 0
	g, err := idempotency.New(idempotency.Config{Store: store, OnError: func(error) { reports++ }})
	if err != nil {
		t.Fatal(err)
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := g.Begin(cancelled, op); !errors.Is(err, context.Canceled) || reports != 0 {
		t.Errorf("a cancelled caller gets %v, and %d errors are reported", err, reports)
	}
	for n := range 2 {
		if _, _, err := do(t, g, counted(new(int))); err != nil || store.checks != 2 || reports != 0 {
			t.Errorf("call %d after that: %v, checked %d times, %d errors reported", n, err, store.checks, reports)
		}
	}
	if err := g.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestPassingStoreIsCheckedOnce(t *testing.T) {
	store := &checkCountingStore{Memory: &idemtest.Memory{}}
	g := open(t, idempotency.Config{Store: store, DisableSweeper: true})
	if _, _, err := do(t, g, counted(new(int))); err != nil || store.checks != 1 {
		t.Errorf("%v, checked %d times", err, store.checks)
	}
}
