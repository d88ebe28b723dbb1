package crashtable

// The row of the generated workloads. All of them run without a fault. Faults go only where one
// makes a call, or comes into a state, that no run before it has had.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

const otherWorkloads = "other workloads"

// maxNewCalls and maxNewStates bound those that get faults in the table. The search has the rest.
const maxNewCalls, maxNewStates = 4, 2

// Reach is what the fault-free run of a generated workload has that no scene has.
type Reach struct {
	trial  Trial
	calls  []call
	states []history.Situation
}

// Workloads adds the small workloads to the first column, and returns their plans.
func (p *Planner) Workloads() []Plan {
	if len(p.subject.Grammar.Fields) == 0 {
		return nil
	}
	var plans []Plan
	for _, workload := range p.subject.Grammar.Small() {
		plans = append(plans, Plan{Trial: Trial{Scene: Generated, Workload: workload}, Cell: p.Table.index(otherWorkloads, noFault)})
	}
	p.Table.Cell(otherWorkloads, noFault).Plans += len(plans)
	return plans
}

// ReachOf reads the run of such a plan. It may be called concurrently.
func (p *Planner) ReachOf(trial Trial, run *Run, j *journal.Journal, sites []search.Site) Reach {
	reach := Reach{trial: trial}
	for _, c := range callsOf(j, sites) {
		// Packets differ in their payload, which says nothing about the code behind them.
		if !p.usualCalls[c.key] && c.Event < run.FirstCheckup.Event && p.subject.isWorker(c.Process) && !c.Of(faultspec.Network) {
			reach.calls = append(reach.calls, c)
		}
	}
	reach.states = slices.DeleteFunc(run.Situations(), func(s history.Situation) bool { return s.At >= run.FirstCheckup.Time })
	return reach
}

// Extend returns the plans with faults for what the workloads have reached.
func (p *Planner) Extend(reaches []Reach) []Plan {
	known := len(p.Plans)
	var calls, states int
	for _, reach := range reaches {
		p.trial = reach.trial
		for _, c := range reach.calls {
			if !p.usualCalls[c.key] && calls < maxNewCalls {
				p.usualCalls[c.key] = true
				calls++
				p.span = Span{Window: otherWorkloads, Shape: Serving, Process: c.Process}
				p.atCall(c)
			}
		}
		for _, s := range reach.states {
			if !p.usualStates[s.State] && states < maxNewStates {
				p.usualStates[s.State] = true
				states++
				p.span = Span{Window: otherWorkloads, Shape: During, Process: s.Process}
				p.ofProcess(timeSite(s.Process, s.At), p.position())
			}
		}
	}
	return p.Plans[known:]
}
