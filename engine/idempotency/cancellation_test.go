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

func TestClaimIsRenewedDuringShutdown(t *testing.T) {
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

func TestCallerCancelsFunctionUnlessDetached(t *testing.T) {
	for _, detached := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g, gone := open(t, idempotency.Config{}), errors.New("the client has gone")
			type trace struct{}
			ctx, cancel := context.WithCancelCause(context.WithValue(t.Context(), trace{}, "its caller's"))
			var function context.Context
			_, _, err := once.Do(ctx, g, idempotency.Op{Key: "k", Detached: detached}, once.JSON[int](),
				func(ctx context.Context) (int, error) {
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
			if err != nil || function.Err() == nil { // otherwise it would leak until the caller's context ends
				t.Errorf("detached %v: %v, and afterwards the context has ended by %v", detached, err, function.Err())
			}
		})
	}
}

// ctxCheckingStore fails calls whose context is done, as go-redis does.
type ctxCheckingStore struct{ *idemtest.Memory }

func (p ctxCheckingStore) Claim(ctx context.Context, key claims.Key, r claims.ClaimRequest) (claims.ClaimResult, error) {
	if ctx.Err() != nil {
		return claims.ClaimResult{}, ctx.Err()
	}
	return p.Memory.Claim(ctx, key, r)
}

func (p ctxCheckingStore) Check(ctx context.Context) error { return ctx.Err() }

// A client can disconnect at any time, even before the key is claimed.
func TestDetachedFunctionRunsIfCancelledBeforeClaim(t *testing.T) {
	g, err := idempotency.New(idempotency.Config{Store: ctxCheckingStore{&idemtest.Memory{}}})
	if err != nil {
		t.Fatal(err)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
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

// The client disconnects while its request is running, and retries.
func TestClaimIsRenewedAfterCallerCancels(t *testing.T) {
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

func TestStuckFunctionDoesNotBlockOtherRenewals(t *testing.T) {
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
		for n := range 40 {          // at every phase of the renewal interval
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

func TestPauseEndsOnCancelOrShutdown(t *testing.T) {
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
			start := time.Now()
			if on := g.Pause(ctx, time.Minute); on != (name == "guard") || time.Since(start) != time.Second {
				t.Errorf("with its %s: %v after %v", name, on, time.Since(start))
			}
		})
	}
}

func TestIdentityResolverErrorGoesToOnError(t *testing.T) {
	for _, c := range []struct {
		cause    error
		reported int
	}{{nil, 0}, {idempotency.ErrTenantRequired, 0}, {errors.New("no database"), 1}} {
		synctest.Test(t, func(t *testing.T) {
			var reports []error
			g := open(t, idempotency.Config{OnError: func(err error) { reports = append(reports, err) }})
			if err := g.Unidentified(idempotency.ErrTenantRequired, c.cause); err != idempotency.ErrTenantRequired {
				t.Errorf("the client got %v", err)
			}
			if len(reports) != c.reported || c.reported == 1 && !errors.Is(reports[0], c.cause) {
				t.Errorf("%v: reported %v", c.cause, reports)
			}
		})
	}
}

// The margin lets a process with a slow clock stop before another one starts.
func TestOwnerIsCancelledBeforeLeaseExpires(t *testing.T) {
	for _, delay := range []time.Duration{0, 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			g, claimed := open(t, idempotency.Config{Store: &idemtest.Failing{
				Store:  slowReplyStore{&idemtest.Memory{}, delay},
				Always: map[idemtest.Step]idemtest.Failure{idemtest.StepExtend: idemtest.LoseRequest},
			}}), time.Now()
			_, _, err := do(t, g, func(ctx context.Context) (int, error) {
				<-ctx.Done()
				if held, lease := time.Since(claimed), g.Config().Lease; held != lease-lease/10 {
					t.Errorf("answered after %v: cancelled after %v of %v", delay, held, lease)
				}
				return 0, context.Cause(ctx)
			})
			if !errors.Is(err, idempotency.ErrLostClaim) {
				t.Error(err)
			}
		})
	}
}
