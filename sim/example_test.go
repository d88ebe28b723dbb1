package sim_test

import (
	"context"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// A process crashes just before it first lists the collections, and restarts after five seconds of
// virtual time.
func ExampleNew() {
	w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{{
		Kind: faults.Crash, Process: "worker", Point: string(protocol.ListCollections), Position: faults.Before,
		Occurrence: 1, Span: 5 * time.Second,
	}}}})
	if err != nil {
		panic(err)
	}
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		_, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		return err
	})
	for _, event := range w.Run().Events {
		switch event.Kind {
		case journal.ProcessStarted, journal.ProcessDied, journal.EngineOpened:
			fmt.Println(event.Time, event.Kind)
		}
	}
	// Output:
	// 0s process-started
	// 0s process-died
	// 5s process-started
	// 5s engine-opened
}
