package campaign

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// hanging is a subject whose runs call interrupt, and then wait for release.
type hanging struct {
	interrupt func()
	release   chan struct{}
}

func (h hanging) Run(faults.Plan, uint64, world.Hooks) (*finding.Outcome, error) {
	h.interrupt()
	<-h.release
	return nil, errors.New("released")
}

func TestASignalEndsShrinkingEvenInARunThatHangs(t *testing.T) {
	scenario, err := scenarios.Lookup("crash-before-handler")
	if err != nil {
		t.Fatal(err)
	}
	run, err := scenario.Run(scenarios.Options{Variant: scenarios.DefaultVariant, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	found := (&explore.Failure{Outcome: explore.Judge(run)}).Core()
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		subject := hanging{interrupt, make(chan struct{})}
		defer close(subject.release)
		found.Subject = subject
		if got := shrink(ctx, found); !got.Unfinished || got.Outcome != found.Outcome {
			t.Errorf("got %+v, want the failure as it was found", got)
		}
	})
}
