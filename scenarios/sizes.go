package scenarios

// How a workload's Sizes reach its engines and operators.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/host"
	coreworld "github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/sim"
)

// simulatedHost is all that an engine uses of a simulated process's host.
type simulatedHost interface {
	host.Host
	observe.Observer
	observe.Tracker
}

type sizedHost struct {
	simulatedHost
	table *sizes.Table
}

func (h sizedHost) Sizes() *sizes.Table { return h.table }

// hostOf returns the process's host. The journal has the sizes that its work crosses only if the
// workload has Sizes or RecordsSizes.
func (w Workload) hostOf(p *sim.Process) host.Host { return w.withSizes(p, p.Host().(simulatedHost)) }

func (w Workload) withSizes(p *sim.Process, inner simulatedHost) host.Host {
	if len(w.Sizes) == 0 && !w.RecordsSizes {
		return inner
	}
	world := coreworld.Of(p.World())
	record := func(name sizes.Name) {
		if !world.InTask() {
			return
		}
		world.RecordTask(journal.Remarked, world.Current(), &journal.Remark{Text: sizes.Remark, Detail: string(name)})
	}
	return sizedHost{inner, &sizes.Table{Small: w.Sizes, OnCrossed: record}}
}

// openSized is p.Open with the workload's Sizes.
func (w Workload) openSized(ctx context.Context, p *sim.Process, options engine.Options) (*engine.Engine, error) {
	if options.Host == nil {
		options.Host = w.hostOf(p)
	}
	opened := p.Options(options)
	opened.Host = options.Host
	return engine.Open(ctx, opened)
}

func (w Workload) checkSizes() error {
	for _, name := range slices.Sorted(maps.Keys(w.Sizes)) {
		if !slices.Contains(sizes.Names(), sizes.Name(name)) {
			return fmt.Errorf("scenarios: workload: unknown size %.100q; must be one of %v", name, sizes.Names())
		}
		if w.Sizes[name] < 1 {
			return fmt.Errorf("scenarios: workload: size %.100q is %d; it must be positive", name, w.Sizes[name])
		}
	}
	return nil
}
