package idempotency_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

func TestR03AClaimIsKeptWhileItsGuardShutsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		closing, other, runs := open(t, idempotency.Config{Store: store}), open(t, idempotency.Config{Store: store}), 0
		done := make(chan error)
		go func() {
			_, _, err := do(t, closing, func(context.Context) (int, error) {
				time.Sleep(5 * time.Minute)
				return 1, nil
			})
			done <- err
		}()
		synctest.Wait()
		go func() { done <- closing.Shutdown(context.Background()) }()
		for range 9 {
			time.Sleep(30 * time.Second)
			if _, _, err := do(t, other, counted(&runs)); !errors.Is(err, idempotency.ErrInFlight) || runs != 0 {
				t.Errorf("beside a function that runs: %v, %d runs", err, runs)
			}
		}
		if err := errors.Join(<-done, <-done); err != nil {
			t.Error(err)
		}
	})
}

func TestNothingRunsUnguardedAfterShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, runs := open(t, idempotency.Config{FailOpen: true}), 0
		if err := g.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, _, err := do(t, g, counted(&runs)); !errors.Is(err, idempotency.ErrClosed) || runs != 0 {
			t.Errorf("%v, %d runs", err, runs)
		}
	})
}

func TestAFunctionEndsWithItsCallerUnlessItIsDetached(t *testing.T) {
	for _, detached := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g, gone := open(t, idempotency.Config{}), errors.New("the client has gone")
			type trace struct{}
			ctx, cancel := context.WithCancelCause(context.WithValue(t.Context(), trace{}, "its caller's"))
			var function context.Context
			_, _, err := once.Do(ctx, g, idempotency.Op{Key: "k", Detached: detached}, once.JSON[int](), func(ctx context.Context) (int, error) {
				function = ctx
				cancel(gone)
				synctest.Wait()
				if ended := errors.Is(context.Cause(ctx), gone); ended == detached {
					t.Errorf("detached %v: the function's context: %v", detached, context.Cause(ctx))
				}
				if ctx.Value(trace{}) != "its caller's" {
					t.Errorf("detached %v: the function does not know for whom it runs", detached)
				}
				return 1, nil
			})
			if err != nil || function.Err() == nil { // else it would be kept for as long as its caller's
				t.Errorf("detached %v: %v, and afterwards the context has ended by %v", detached, err, function.Err())
			}
		})
	}
}

// punctual does nothing for callers who have gone, as go-redis does.
type punctual struct{ *idemtest.Memory }

func (p punctual) Claim(ctx context.Context, key claims.Key, r claims.ClaimRequest) (claims.ClaimResult, error) {
	if ctx.Err() != nil {
		return claims.ClaimResult{}, ctx.Err()
	}
	return p.Memory.Claim(ctx, key, r)
}

func (p punctual) Check(ctx context.Context) error { return ctx.Err() }

// A server hears that its client has left at any time, also before the key is claimed.
func TestADetachedFunctionRunsAlthoughItsCallerLeftBeforeTheClaim(t *testing.T) {
	g, err := idempotency.New(idempotency.Config{Store: punctual{&idemtest.Memory{}}})
	if err != nil {
		t.Fatal(err)
	}
	gone, leave := context.WithCancel(t.Context())
	leave()
	runs := 0
	for want, detached := range []bool{false, true} {
		_, _, err := once.Do(gone, g, idempotency.Op{Key: "k", Detached: detached}, once.JSON[int](), counted(&runs))
		if (err == nil) != detached || runs != want {
			t.Errorf("detached %v: %d runs, %v", detached, runs, err)
		}
	}
	if err := g.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestAClaimIsKeptForAFunctionThatGoesOnWithoutItsCaller lets a client go while its request is
// being handled, and ask again.
func TestAClaimIsKeptForAFunctionThatGoesOnWithoutItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := open(t, idempotency.Config{Lease: 10 * time.Second})
		ctx, cancel := context.WithCancel(t.Context())
		_, _, err := once.Do(ctx, g, idempotency.Op{Key: "k"}, once.JSON[int](), func(context.Context) (int, error) {
			cancel()
			time.Sleep(time.Minute)
			_, _, err := once.Do(t.Context(), g, idempotency.Op{Key: "k"}, once.JSON[int](), func(context.Context) (int, error) {
				t.Error("it runs twice at once")
				return 0, nil
			})
			if !errors.Is(err, idempotency.ErrInFlight) {
				t.Errorf("the client asks again: %v", err)
			}
			return 1, nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestAFunctionThatDoesNotReturnKeepsNoClaimFromBeingRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, returned := open(t, idempotency.Config{Lease: 10 * time.Second, MaxHold: 10 * time.Second}), make(chan error)
		go func() {
			_, _, err := once.Do(t.Context(), g, idempotency.Op{Key: "stuck"}, once.JSON[int](), func(context.Context) (int, error) {
				time.Sleep(10 * time.Hour)
				return 0, nil
			})
			returned <- err
		}()
		time.Sleep(31 * time.Second) // its claim is lost
		for n := range 40 {          // at all moments of a lease
			time.Sleep(time.Minute + time.Duration(n)*700*time.Millisecond)
			key := idempotency.Key(fmt.Sprint("other", n))
			_, _, err := once.Do(t.Context(), g, idempotency.Op{Key: key}, once.JSON[int](), func(ctx context.Context) (int, error) {
				time.Sleep(13 * time.Second)
				return 0, context.Cause(ctx)
			})
			if err != nil {
				t.Errorf("%s: %v", key, err)
			}
		}
		if lost := g.Stats().Lost; lost != 1 {
			t.Errorf("%d claims were lost, want 1", lost)
		}
		<-returned
	})
}

func TestAPauseEndsWithItsCallerAndWithTheGuard(t *testing.T) {
	for name, end := range map[string]func(context.Context, *idempotency.Guard, context.CancelFunc) error{
		"caller": func(_ context.Context, _ *idempotency.Guard, cancel context.CancelFunc) error { cancel(); return nil },
		"guard": func(ctx context.Context, g *idempotency.Guard, _ context.CancelFunc) error {
			return g.Shutdown(context.WithoutCancel(ctx))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			g := open(t, idempotency.Config{})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			time.AfterFunc(time.Second, func() {
				if err := end(t.Context(), g, cancel); err != nil {
					t.Error(err)
				}
			})
			began := time.Now()
			if on := g.Pause(ctx, time.Minute); on != (name == "guard") || time.Since(began) != time.Second {
				t.Errorf("with its %s: %v after %v", name, on, time.Since(began))
			}
		})
	}
}

func TestWhyNobodyIsIdentifiedGoesToOnError(t *testing.T) {
	for _, c := range []struct {
		said     error
		reported int
	}{{nil, 0}, {idempotency.ErrTenantRequired, 0}, {errors.New("no database"), 1}} {
		synctest.Test(t, func(t *testing.T) {
			var reports []error
			g := open(t, idempotency.Config{OnError: func(err error) { reports = append(reports, err) }})
			if err := g.Unidentified(idempotency.ErrTenantRequired, c.said); err != idempotency.ErrTenantRequired {
				t.Errorf("the client is told %v", err)
			}
			if len(reports) != c.reported || c.reported == 1 && !errors.Is(reports[0], c.said) {
				t.Errorf("%v: reported %v", c.said, reports)
			}
		})
	}
}

// TestAnOwnerStopsATenthBeforeItsLeaseEnds is for processes whose clock runs slower than the
// store's: they must have stopped when another one begins.
func TestAnOwnerStopsATenthBeforeItsLeaseEnds(t *testing.T) {
	for _, answer := range []time.Duration{0, 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			g, claimed := open(t, idempotency.Config{Store: &idemtest.Failing{
				Store: late{&idemtest.Memory{}, answer}, Always: map[idemtest.Step]idemtest.Failure{idemtest.StepExtend: idemtest.LoseRequest},
			}}), time.Now()
			_, _, err := do(t, g, func(ctx context.Context) (int, error) {
				<-ctx.Done()
				if held, lease := time.Since(claimed), g.Config().Lease; held != lease-lease/10 {
					t.Errorf("answered after %v: told after %v of %v", answer, held, lease)
				}
				return 0, context.Cause(ctx)
			})
			if !errors.Is(err, idempotency.ErrLostClaim) {
				t.Error(err)
			}
		})
	}
}
