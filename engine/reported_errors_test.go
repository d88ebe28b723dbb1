package engine_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

func TestMissedFastPathDeadlineIsNotReported(t *testing.T) {
	w := scenarios.Workload{
		PublishAt: time.Second, Topics: []scenarios.TopicLoad{{Options: engine.SubscribeOptions{Unordered: true}}},
	}
	refused := false
	for occurrence := 1; occurrence <= 4; occurrence++ { // the first claims are speculative
		run, err := w.Run(faults.Plan{Faults: []faults.Fault{{
			Kind: faults.Stall, Process: faults.AnyProcess, Point: string(protocol.AttemptClaim),
			Position: faults.Before, Occurrence: occurrence, Span: 10 * time.Second,
		}}}, 1, scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		wantNoViolations(t, run.Journal)
		for _, event := range run.Journal.Events {
			if reply, ok := event.Data.(*journal.Reply); ok && strings.Contains(reply.Error, "too late") {
				refused = true
			}
			if event.Kind == journal.ErrorReported {
				t.Errorf("reported: %s", event.Data.(*journal.Problem).Error)
			}
		}
	}
	if !refused {
		t.Error("no claim missed its deadline")
	}
}

// timingOut is a store whose change streams time out while they open.
type timingOut struct {
	store.Store
	process *sim.Process
	after   time.Duration
}

func (s timingOut) Watch(ctx context.Context, _ store.Watch) (store.Stream, error) {
	_ = s.process.Sleep(ctx, s.after)
	return nil, fmt.Errorf("%w: %w", store.ErrUnknownOutcome, context.DeadlineExceeded)
}

func TestOnlyATimeoutWithinThePollIntervalIsBlamed(t *testing.T) {
	for timeout, blamed := range map[time.Duration]bool{2 * time.Second: true, 3 * time.Second: true, 5 * time.Second: false} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			var reported string
			eng, err := p.Open(ctx, engine.Options{
				ConsumerGroup: "billing", Store: timingOut{p.Store(), p, timeout},
				OnError: func(err error) { reported = err.Error() },
			})
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
			}
			_ = p.Sleep(ctx, 6*time.Second)
			if err != nil || reported == "" || strings.Contains(reported, "PollInterval") != blamed {
				t.Errorf("timeout of %v: reported %q, %v", timeout, reported, err)
			}
		})
	}
}
