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
)

// A function that uses all of MaxHold still gets the full retry period for its final step.
func TestShortOutageAfterLongFunctionIsRetried(t *testing.T) {
	for step, result := range map[idemtest.Step]error{idemtest.StepComplete: nil, idemtest.StepRelease: io.ErrUnexpectedEOF} {
		t.Run(string(step), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := &idemtest.Failing{
					Store: &idemtest.Memory{}, Always: map[idemtest.Step]idemtest.Failure{step: idemtest.LoseRequest},
				}
				g := open(t, idempotency.Config{Store: store, MaxHold: time.Minute, Stale: idempotency.Pin})
				_, _, err := do(t, g, func(context.Context) (int, error) {
					time.Sleep(62 * time.Second)
					return 0, result
				})
				if !errors.Is(err, result) {
					t.Error(err)
				}
				time.Sleep(2 * time.Second)
				store.Recover()
				time.Sleep(time.Minute)
				if _, outcome, err := do(t, g, counted(new(int))); err != nil || outcome.Replayed != (result == nil) {
					t.Errorf("afterwards: %+v, %v", outcome, err)
				}
			})
		})
	}
}

// A retry takes the key over, but its reply is lost, so it runs nothing and soon releases the key.
// The first request's outcome must then be stored.
func TestLateOutcomeWaitsForOrphanedClaim(t *testing.T) {
	for lost, when := range map[idemtest.Step]string{
		idemtest.StepComplete: "after the function", idemtest.StepExtend: "during the function",
	} {
		t.Run(when, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				memory, runs := &idemtest.Memory{}, 0
				store := &idemtest.Failing{Store: memory, Always: map[idemtest.Step]idemtest.Failure{lost: idemtest.LoseRequest}}
				g := open(t, idempotency.Config{Store: store, DisableSweeper: true})
				retry := claims.ClaimRequest{Token: claims.Token{1}, Lease: g.Config().Lease, TTL: time.Hour, Fingerprint: op.Fingerprint}
				takeOver := func() {
					time.Sleep(35 * time.Second)
					if taken, err := memory.Claim(t.Context(), op.Key, retry); err != nil || taken.State != claims.Takeover {
						t.Errorf("%+v, %v", taken, err)
					}
					store.Recover()
				}
				_, _, _ = do(t, g, func(ctx context.Context) (int, error) {
					if lost == idemtest.StepExtend {
						takeOver()
					}
					return counted(&runs)(ctx)
				})
				if lost == idemtest.StepComplete {
					takeOver()
				}
				time.Sleep(15 * time.Second) // the outcome finds the key in flight
				if err := memory.Release(t.Context(), claims.Claim{Key: op.Key, Token: retry.Token}); err != nil {
					t.Error(err)
				}
				time.Sleep(15 * time.Second)
				if value, outcome, err := do(t, g, counted(&runs)); err != nil || value != 1 || !outcome.Replayed {
					t.Errorf("the next retry: %d, %+v, %v", value, outcome, err)
				}
			})
		})
	}
}
