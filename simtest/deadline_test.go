package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// As with the real driver, the error does not include the context's cause.
func TestTimedOutCommandReturnsDeadlineExceeded(t *testing.T) {
	violations := runPlan(t, "fault stall process=a point=driver.ping position=before occurrence=1 span=37s", func(w *simtest.World) {
		var got error
		cause := errors.New("too slow")
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			short, stop := context.WithTimeoutCause(ctx, time.Second, cause)
			defer stop()
			got = simmongo.Client(p).Ping(short, nil)
			return nil
		})
		w.Finally("the error is the deadline", func() error {
			if !errors.Is(got, context.DeadlineExceeded) || errors.Is(got, cause) {
				return fmt.Errorf("got %v", got)
			}
			return nil
		})
	})
	if violations != "" {
		t.Error(violations)
	}
}
