package sim

import (
	"context"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// plugin attaches MongoDB, the engines and the guards' stores to the core's world.
type plugin struct{ *World }

func worldOf(w *world.World) *World { return w.Plugin().(plugin).World }

func processOf(p *world.Process) *Process { return worldOf(p.World()).processes[p.Index()-1] }

func (w plugin) RunStarted() {
	w.recordWrites(noAuthor) // the documents from Insert
	w.initialWrites = w.model.OplogLen()
	w.core.Every(ttlInterval, w.expire)
}

func (w plugin) ProcessStarted(started *world.Process) {
	p := processOf(started)
	p.instance, p.engines, p.closers, p.postgres = started.Instance(), nil, nil, nil
	p.lifetimes = nil
	p.draining = 0
	p.ids = world.NewRandom(w.config.Seed, uint64(p.index)<<16|uint64(p.Incarnation()))
}

func (plugin) CloseProcess(p *world.Process) {
	_ = processOf(p).closeEngines(context.Background()) // the journal records the error
}

func (plugin) ProcessDied(p *world.Process) { processOf(p).disconnect() }
func (w plugin) TurnEnded()                 { w.watchContexts() }
func (w plugin) Writes() int                { return w.model.OplogLen() }
func (w plugin) RunEnded()                  { w.model.Recycle() }

func (w plugin) LinksCut(isCut func(from, to string) bool) {
	for _, f := range w.feeds {
		if isCut(operation.MongoDB, f.process.Name()) {
			f.fail(errPartitioned)
		}
	}
}

// The names that the definitions of faults use most.
type (
	definition = injection.Definition
	try        = injection.Try
	site       = injection.Site
	setting    = injection.Setting
)

const before, unanswered = faults.Before, faults.Unanswered

var restarting = injection.Lasting(injection.RestartDelay)

func define(d definition, apply func(*Process, faults.Fault)) {
	injection.Define(d)
	setEffect(d.Kind, apply)
}

// setEffect gives a fault its effect in the worlds of this package.
func setEffect(kind faults.Kind, apply func(*Process, faults.Fault)) {
	world.SetEffect(kind, func(t *world.Task, f faults.Fault) {
		if _, ours := t.Process().World().Plugin().(plugin); ours {
			apply(processOf(t.Process()), f)
		}
	})
}
