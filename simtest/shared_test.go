package simtest_test

import (
	"context"
	"errors"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// The processes share a counter without a lock, as tests often do. The race detector must not
// object.
func TestProcessesMayShareVariables(t *testing.T) {
	violations := runPlan(t, "schedule listed", func(w *simtest.World) {
		count := 0
		for _, name := range []string{"a", "b", "c"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				for range 50 {
					if err := simmongo.Client(p).Ping(ctx, nil); err != nil {
						return err
					}
					count++
				}
				return nil
			})
		}
		w.Finally("each is counted", func() error {
			if count != 150 {
				return errors.New("some are not")
			}
			return nil
		})
	})
	if violations != "" {
		t.Error(violations)
	}
}
