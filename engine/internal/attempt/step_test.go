package attempt_test

import (
	"context"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
)

func TestAStepThatIsSkippedWithOtherDataFails(t *testing.T) {
	ctx, step, ran := deliver(t, 0), new(attempt.Step), false
	once := func(context.Context) (skipped bool, _ error) {
		skipped, ran = ran, true
		return skipped, nil
	}
	for i, line := range []string{"first line", "first line", "second line"} {
		if err := step.Run(ctx, attempt.Key{Event: "order"}, []string{line}, once); (err != nil) != (i == 2) {
			t.Errorf("call %d: %v", i+1, err)
		}
	}
}
