package world

// Calls of the subject's API that a plan puts at an injection point; see faults.Actions.

import (
	"context"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

// act reports false if nobody performs the action. The journal has it as a remark, since the
// invariants make allowances for each fault.
func (w *World) act(t *Task, action faults.Fault) bool {
	if w.Fired == nil || w.closing {
		return false
	}
	w.RecordTask(journal.Remarked, t, &journal.Remark{Text: "▶ ACTION: " + string(action.Kind) + ", " + string(action.Position) + " " + action.Point})
	w.Fired(t.process, action)
	if action.Position == faults.Before && !t.detached {
		t.Sleep(context.Background(), 0) // a timer fires only when no task is ready
	}
	return true
}

// Plans reports whether the plan has a fault or an action of one of the kinds.
func (w *World) Plans(kinds ...faults.Kind) bool {
	return slices.ContainsFunc(w.config.Plan.Faults, func(f faults.Fault) bool { return slices.Contains(kinds, f.Kind) })
}

// IsClosing reports whether the shutdown at the end of the run has begun.
func (w *World) IsClosing() bool { return w.closing }

// Run starts a task that counts as a part of the main function, so its error ends the process. It
// does nothing while the process is dead.
func (p *Process) Run(run func(context.Context) error) {
	if p.dead {
		return
	}
	p.world.Spawn(p, "main", func() {
		if err := run(context.Background()); err != nil {
			p.Report(err)
			p.fail(DiedByExit)
		}
	})
}

// Replace starts the process again a second from now, as after a deploy. Its engines must be
// closed. If it dies meanwhile and awaits a restart, that is its only start.
func (p *Process) Replace() {
	inst := p.instance
	p.world.HoldRun(restartDelay, func() {
		if p.instance == inst && p.restart == nil && !p.world.closing {
			p.Kill(DiedByExit, 0)
			p.Start()
		}
	})
}
