package engine_test

import (
	"context"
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

// noopHeartbeatStore answers heartbeats like a database whose clock has not advanced since the last
// one: the lease matches, but nothing is modified.
type noopHeartbeatStore struct {
	store.Store
	heartbeats *int
}

func (s noopHeartbeatStore) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	reply, err := s.Store.Run(ctx, command)
	if command.Point == protocol.AttemptHeartbeat || command.Point == protocol.OrderHeartbeat {
		reply.Modified = 0
		*s.heartbeats++
	}
	return reply, err
}

// The replies to two heartbeats are so late that the worker gives up a lease that it still holds.
func TestSuccessAfterCancellationIsRecorded(t *testing.T) {
	late := scenarios.SilentHeartbeats(protocol.AttemptHeartbeat, faults.Unanswered, 25*time.Second)[:2]
	w, err := sim.New(sim.Config{Limit: 5 * time.Minute, Plan: faults.Plan{Faults: late}})
	if err != nil {
		t.Fatal(err)
	}
	handled, stopped := 0, false
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", LockTimeout: 30 * time.Second})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error {
				handled++
				err := sim.Sleep(context.WithoutCancel(ctx), 32*time.Second)
				stopped = ctx.Err() != nil
				return err
			})
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	if w.Run(); handled != 1 || !stopped {
		t.Errorf("%d handlers ran, the first was stopped: %v", handled, stopped)
	}
}

func TestAHeartbeatThatChangesNothingIsNotALostLease(t *testing.T) {
	heartbeats, starts, succeeded := 0, 0, 0
	decorate := func(_ string, inner store.Store) store.Store { return noopHeartbeatStore{inner, &heartbeats} }
	for _, event := range runMinuteHandler(t, sim.Config{Decorate: decorate}).Events {
		switch event.Kind {
		case journal.HandlerCancelled, journal.ErrorReported:
			t.Errorf("%s: %+v", event.Kind, event.Data)
		case journal.HandlerStarted:
			starts++
		case journal.HandlerEnded:
			if event.Data.(*journal.Attempt).Error == "" {
				succeeded++
			}
		}
	}
	if heartbeats < 8 || starts != 1 || succeeded != 1 {
		t.Errorf("%d heartbeats, %d starts, %d successes; want 8 at least (the attempt's and the order's), 1, 1",
			heartbeats, starts, succeeded)
	}
}

// The first heartbeat fails after 8 s. The next regular one would come after the worker has given
// up the lease.
func TestAHeartbeatThatHungIsRepeatedInTime(t *testing.T) {
	first := faults.Fault{Process: "process", Point: string(protocol.AttemptHeartbeat), Position: faults.Before, Occurrence: 1}
	hangs, fails := first, first
	hangs.Kind, hangs.Span, fails.Kind = faults.Stall, 8*time.Second, faults.LoseCall
	for _, event := range runMinuteHandler(t, sim.Config{Plan: faults.Plan{Faults: []faults.Fault{hangs, fails}}}).Events {
		if event.Kind == journal.HandlerCancelled {
			t.Errorf("at %v the handler is stopped: %+v", event.Time, event.Data)
		}
	}
}
