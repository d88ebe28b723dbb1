package idempotency_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

func TestReclaimedKeyKeepsFingerprint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Failing{
			Store:  &idemtest.Memory{},
			Always: map[idemtest.Step]idemtest.Failure{idemtest.StepComplete: idemtest.LoseRequest},
		}
		g, runs := open(t, idempotency.Config{Store: store, DisableSweeper: true}), 0
		request := idempotency.Op{Key: "late", Fingerprint: "p1:aaaa"}
		if _, outcome, err := once.Do(t.Context(), g, request, once.JSON[int](), counted(&runs)); err != nil || outcome.Stored {
			t.Fatalf("%+v, %v", outcome, err)
		}
		time.Sleep(time.Minute)
		if err := g.Sweep(t.Context()); err != nil {
			t.Fatal(err)
		}
		store.Recover()
		time.Sleep(10 * time.Second)
		if value, outcome, err := once.Do(t.Context(), g, request, once.JSON[int](), counted(&runs)); err != nil ||
			value != 1 || !outcome.Replayed {
			t.Errorf("the same request: %d, %+v, %v", value, outcome, err)
		}
		request.Fingerprint = "p1:bbbb"
		value, _, err := once.Do(t.Context(), g, request, once.JSON[int](), counted(&runs))
		if !errors.Is(err, idempotency.ErrBodyMismatch) {
			t.Errorf("another request gets %d, %v", value, err)
		}
	})
}

// A sweep is not a takeover, even if it comes before the first Complete.
func TestOutcomeOfSweptClaimIsStoredImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Failing{
			Store:  &idemtest.Memory{},
			Always: map[idemtest.Step]idemtest.Failure{idemtest.StepExtend: idemtest.LoseRequest},
		}
		g, runs := open(t, idempotency.Config{Store: store, DisableSweeper: true}), 0
		_, outcome, err := do(t, g, func(context.Context) (int, error) {
			runs++
			time.Sleep(40 * time.Second)
			store.Recover()
			return runs, g.Sweep(t.Context())
		})
		if err != nil || !outcome.Stored || g.Stats().Completed != 1 || g.Stats().Sweep.Released != 1 {
			t.Errorf("%+v, %v, %+v", outcome, err, g.Stats())
		}
		if value, outcome, err := do(t, g, counted(&runs)); err != nil || value != 1 || !outcome.Replayed {
			t.Errorf("the retry gets %d, %+v, %v", value, outcome, err)
		}
	})
}
