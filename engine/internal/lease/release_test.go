package lease

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/process/processtest"
	"github.com/fencepost-sim/fencepost/engine/store"
)

func TestReleaseIsRetriedOnlyIfTheRequestMayStillArrive(t *testing.T) {
	for _, c := range []struct {
		requestErr    error
		held, retried bool
	}{{store.ErrUnknownOutcome, false, true}, {store.ErrUnknownOutcome, true, false}, {errors.New("refused"), false, false}} {
		m := &Manager{Process: processtest.New(process.Config{}), retrying: true}
		err := m.ReleaseAfterError(t.Context(), nil, c.requestErr, func(context.Context) (bool, error) { return c.held, nil })
		if retried := len(m.pending) > 0; err != nil || retried != c.retried {
			t.Errorf("%+v: retried: %v, %v", c, retried, err)
		}
	}
}

func TestExpiredLeaseNeedsNoRelease(t *testing.T) {
	released := ""
	release := func(name string) ReleaseFunc {
		return func(context.Context) (bool, error) { released += name; return false, nil }
	}
	m := &Manager{
		Process: processtest.New(process.Config{Host: processtest.Host{Time: time.Second}, LockTimeout: time.Second}),
		pending: []pendingRelease{{0, nil, release("old")}, {time.Millisecond, nil, release("recent")}},
	}
	if err := m.retryAll(); err != nil || released != "recent" || len(m.pending) != 0 {
		t.Errorf("released %q; %d are left; %v", released, len(m.pending), err)
	}
}
