package chaos

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestAReplicaSetThatDoesNotRecoverIsNoViolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &run{context: t.Context(), record: &record{}}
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
