package search

// A service spends most of its calls on starting and stopping. The bugs that its users meet lie in
// between, so that is where a search spends its budget.

import (
	"math"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// Phase is a part of a run.
type Phase int

// The phases.
const (
	Workload Phase = iota
	StartUp
	Shutdown
)

// Phases divides a run.
type Phases struct {
	ready       map[string]time.Duration // when the start-up of each process ends
	closing     time.Duration            // when the shutdown begins, or else the run ends
	closingStep int
}

// PhasesOf infers the phases of a run. A process starts up until it first waits, hears from another
// process, or reports to an invariant, provided that it does anything later. If ready is positive,
// all start-up ends then instead.
func PhasesOf(j *journal.Journal, ready time.Duration) Phases {
	p := Phases{ready: map[string]time.Duration{}}.endingAs(j)
	if ready > 0 {
		for _, process := range j.Processes {
			p.ready[process] = ready
		}
		return p
	}
	type burst struct {
		calls int
		last  time.Duration
		over  bool
	}
	bursts := map[string]*burst{}
	for _, process := range j.Processes {
		bursts[process] = &burst{}
	}
	for _, s := range Calls(j) {
		if s.Step >= p.closingStep {
			break
		}
		if receiver := bursts[s.Peer]; receiver != nil && s.Verb != "dial" && receiver.calls > 0 {
			receiver.over = true
		}
		own := bursts[s.Process]
		if own.over = own.over || s.Acted || own.calls > 0 && s.Time-own.last >= minWait; !own.over {
			own.calls, own.last = own.calls+1, s.Time
		} else if own.calls >= minStartUp {
			p.ready[s.Process] = min(own.last+1, s.Time)
			own.calls = 0
		}
	}
	return p
}

// endingAs returns the phases with the shutdown of another run.
func (p Phases) endingAs(j *journal.Journal) Phases {
	p.closingStep = math.MaxInt
	for i := range j.Events {
		if p.closing = j.Events[i].Time; j.Events[i].Kind == journal.ProcessClosing {
			p.closingStep = j.Events[i].Step
			break
		}
	}
	return p
}

// At returns the phase of what a process does at a step and a time. The step is 0 if it is unknown.
func (p Phases) At(process string, step int, at time.Duration) Phase {
	switch {
	case step >= p.closingStep, step == 0 && at > p.closing:
		return Shutdown
	case at < p.ready[process]:
		return StartUp
	}
	return Workload
}

// Of returns the phase of a site. A fault at the start of a process, such as a skewed clock, lasts
// into the workload, and a notification has no time.
func (p Phases) Of(s Site) Phase {
	if s.Point == faultspec.ProcessStart || s.Point == "" {
		return Workload
	}
	return p.At(s.Process, s.Step, s.Time)
}

// workload returns when the last start-up ends, and when the shutdown begins.
func (p Phases) workload() (from, to time.Duration) {
	for _, ready := range p.ready {
		from = max(from, ready)
	}
	return min(from, p.closing), p.closing
}
