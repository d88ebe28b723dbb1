package rig

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func rigWithoutPrograms(t *testing.T) *Rig {
	return &Rig{Clock: &clock.Clock{}, Context: t.Context(), Began: time.Now()}
}

func backlogOf(size *atomic.Int64) Backlog {
	return Backlog{
		Size: func() int { return int(size.Load()) }, IsComplete: func() bool { return true }, CatchUp: func() error { return nil },
	}
}

func TestAReplicaSetThatDoesNotRecoverIsNoViolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rigWithoutPrograms(t)
		r.failovers.Add(1)
		if _, err := r.Settle(SettleTime, backlogOf(&atomic.Int64{})); !errors.Is(err, ErrInconclusive) {
			t.Errorf("got %v", err)
		}

		time.AfterFunc(2*SettleTime, func() { r.failovers.Add(-1) })
		if err := r.awaitFailovers(); err != nil {
			t.Errorf("a slow member: %v", err)
		}
	})
}

func TestOnlyASlowBacklogMayTakeLongWhileItShrinks(t *testing.T) {
	for _, mayBeSlow := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var size atomic.Int64
			size.Store(3)
			var worker sync.WaitGroup
			defer worker.Wait()
			worker.Go(func() {
				for range 3 {
					time.Sleep(SettleTime - time.Second)
					size.Add(-1)
				}
			})
			backlog := backlogOf(&size)
			backlog.MayBeSlow = mayBeSlow
			if settled, err := rigWithoutPrograms(t).Settle(SettleTime, backlog); settled != mayBeSlow || err != nil {
				t.Errorf("want settled %v, got %v, %v", mayBeSlow, settled, err)
			}
		})
	}
}
