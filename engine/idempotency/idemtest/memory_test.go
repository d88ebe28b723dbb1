package idemtest_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestMemoryPassesContract(t *testing.T) {
	idemtest.Contract(t, func(*testing.T) idemtest.Subject {
		var passed atomic.Int64
		start := time.Now()
		now := func() time.Time { return start.Add(time.Duration(passed.Add(int64(time.Microsecond)))) }
		return idemtest.Subject{
			Store: &idemtest.Memory{Now: now},
			Pass:  func(d time.Duration) { passed.Add(int64(d)) },
		}
	})
}

// The zero value uses the real clock.
func TestZeroMemoryWorks(t *testing.T) {
	var m idemtest.Memory
	result, err := m.Claim(t.Context(), "req:1", claims.ClaimRequest{Lease: time.Hour, TTL: time.Hour})
	if err != nil || result.State != claims.Claimed || m.Len() != 1 {
		t.Errorf("got %+v, %v", result, err)
	}
	if m.Flush(); m.Len() != 0 {
		t.Error("the flushed store has records")
	}
}

func TestFailingLosesRequestsAndReplies(t *testing.T) {
	request := claims.ClaimRequest{Lease: time.Hour, TTL: time.Hour}
	for failure, records := range map[idemtest.Failure]int{idemtest.LoseRequest: 0, idemtest.LoseReply: 1} {
		memory := &idemtest.Memory{}
		f := &idemtest.Failing{Store: memory, Script: map[idemtest.Step][]idemtest.Failure{idemtest.StepClaim: {failure}}}
		if _, err := f.Claim(t.Context(), "req:1", request); !errors.Is(err, idemtest.ErrInjected) {
			t.Errorf("got %v", err)
		}
		if memory.Len() != records {
			t.Errorf("failure %d left %d records", failure, memory.Len())
		}
		if _, err := f.Claim(t.Context(), "req:1", request); err != nil {
			t.Errorf("the script is used up, and the claim fails: %v", err)
		}
	}
}

// Each method can fail independently of the others.
func TestEveryStepCanFail(t *testing.T) {
	ctx := context.Background()
	claim := claims.Claim{Key: "req:1"}
	steps := map[idemtest.Step]func(s claims.Store) error{
		idemtest.StepClaim: func(s claims.Store) error {
			_, err := s.Claim(ctx, "req:1", claims.ClaimRequest{Lease: time.Hour, TTL: time.Hour})
			return err
		},
		idemtest.StepExtend: func(s claims.Store) error { return s.Extend(ctx, claim, time.Hour) },
		idemtest.StepComplete: func(s claims.Store) error {
			return s.Complete(ctx, claim, "", claims.Result{Kind: claims.NotStored}, time.Hour)
		},
		idemtest.StepRelease: func(s claims.Store) error { return s.Release(ctx, claim) },
		idemtest.StepTombstone: func(s claims.Store) error {
			_, err := s.Tombstone(ctx, "req:2", time.Hour)
			return err
		},
		idemtest.StepSweep: func(s claims.Store) error {
			_, err := s.Sweep(ctx, "", 10)
			return err
		},
		idemtest.StepSweepTurn: func(s claims.Store) error {
			_, err := s.SweepTurn(ctx, claims.SweepRequest{Lease: time.Hour})
			return err
		},
	}
	for step := range steps {
		f := &idemtest.Failing{Store: &idemtest.Memory{}, Always: map[idemtest.Step]idemtest.Failure{step: idemtest.LoseReply}}
		for other, also := range steps {
			if err := also(f); errors.Is(err, idemtest.ErrInjected) != (other == step) {
				t.Errorf("with %s failing, %s returned %v", step, other, err)
			}
		}
		if f.Calls(step) != 1 {
			t.Errorf("%s was counted %d times", step, f.Calls(step))
		}
	}
}
