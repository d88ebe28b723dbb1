package sweep

// What a sweep's faults have reached.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// A Command is a point of the protocol, as one kind of task sends it.
type Command struct{ Task, Point string }

// CommandsIn lists the engine's commands in a run, each once.
func CommandsIn(j *journal.Journal) (all []Command) {
	for _, v := range visitsIn(j, nil) {
		c := Command{v.site.task, v.Point}
		if v.isCommand() && !slices.Contains(all, c) {
			all = append(all, c)
		}
	}
	return all
}

// Crossings counts the runs that have crossed each size.
func (s *Sweep) Crossings() map[sizes.Name]int {
	runs := map[sizes.Name]int{}
	for _, name := range s.crossed {
		runs[name]++
	}
	return runs
}

// Faulted returns the commands at which some run has a fault. Actions do not count.
func (s *Sweep) Faulted() map[Command]bool {
	faulted := map[Command]bool{}
	for a, c := range s.tried {
		if !a.kind.IsAction() && len(c.contexts) > 0 {
			faulted[Command{a.step.task, a.step.point}] = true
		}
	}
	return faulted
}
