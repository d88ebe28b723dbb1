package scenarios

// Workloads that are scripts of calls; see package internal/enginetest/calls.

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/internal/enginetest/calls"
	"github.com/fencepost-sim/fencepost/sim"
)

func (w Workload) checkCalls() error {
	if _, err := calls.Parse(w.Calls); err != nil {
		return fmt.Errorf("scenarios: workload: %w", err)
	}
	return nil
}

// buildCalls panics if the script is invalid. World and ParseWorkload return that as an error.
func (w Workload) buildCalls(world *sim.World) (done func(*sim.World) bool) {
	script, err := calls.Parse(w.Calls)
	if err != nil {
		panic(err)
	}
	return calls.Build(world, script, func(p *sim.Process, small map[string]int) host.Host {
		return Workload{Sizes: small}.hostOf(p)
	})
}
