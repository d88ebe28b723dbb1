package player

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
)

func TestAReplicaSetThatDoesNotRecoverIsNoViolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &run{clock: &clock.Clock{}, context: t.Context(), record: &record{}}
		r.failovers.Add(1)
		if _, err := r.settle(settleTime, func() bool { return true }); !errors.Is(err, ErrInconclusive) {
			t.Errorf("got %v", err)
		}

		time.AfterFunc(2*settleTime, func() { r.failovers.Add(-1) })
		if err := r.awaitFailovers(); err != nil {
			t.Errorf("a slow member: %v", err)
		}
	})
}

func TestAServiceMayTakeLongWhileItsBacklogShrinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &run{clock: &clock.Clock{}, context: t.Context(), record: newRecord(&clock.Clock{}), options: Options{Service: &Service{}}, errs: make(chan error, 1)}
		r.record.groups = []group{{name: "billing", topic: "order"}}
		r.record.events = []published{{id: "a", topic: "order"}, {id: "b", topic: "order"}, {id: "c", topic: "order"}}
		errStillWaiting := errors.New("still waiting")
		go func() {
			for _, id := range []string{"a", "b"} {
				time.Sleep(settleTime - time.Second)
				r.record.mu.Lock()
				r.record.ended["billing "+id] = true
				r.record.mu.Unlock()
			}
			time.Sleep(settleTime - time.Second)
			r.fail(errStillWaiting)
		}()
		if _, err := r.settle(settleTime, func() bool { return true }); !errors.Is(err, errStillWaiting) {
			t.Errorf("want the wait to outlast two timeouts, got %v", err)
		}
	})
}
