package engine_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/sim"
)

func TestDataSizeLimitLeavesRoomForMetadata(t *testing.T) {
	const maxSize = 16<<20 - 16<<10
	texts := engine.NewTopic[string]("texts")
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			t.Fatal(err)
		}
		text := strings.Repeat("x", maxSize-5) // minus the length prefix and terminator
		if _, err := texts.Publish(ctx, eng, text); err != nil {
			t.Errorf("the largest data: %v", err)
		}
		if _, err := texts.Publish(ctx, eng, text+"x"); !errors.Is(err, engine.ErrConfiguration) ||
			!strings.Contains(err.Error(), "at most 16760832 bytes") {
			t.Errorf("one byte more: %v", err)
		}
	})
}
