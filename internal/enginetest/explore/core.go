package explore

// Subjects and failures as the core sees them, which shrinks and explains them.

import (
	"iter"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/scenarios"
)

type (
	// Line is a line of source that issues a command, or calls a function that does.
	Line = finding.Line
	// Callers maps the commands of a run to the code that issued them.
	Callers = finding.Callers
	// NoReturn is the point of no return: the step after which a violation was inevitable.
	NoReturn = finding.NoReturn
)

// Traced is a subject that can report which code issues its commands.
type Traced interface {
	Subject
	// Trace runs a plan and calls issuing for every command; see sim.World.Issuing.
	Trace(plan faults.Plan, seed uint64, issuing func(event int, stack []uintptr)) error
}

// Trace implements Traced.
func (l Load) Trace(plan faults.Plan, seed uint64, issuing func(event int, stack []uintptr)) error {
	world, err := l.Workload.World(plan, seed, l.Bug)
	if err != nil {
		return err
	}
	world.Issuing(issuing)
	l.Workload.Finished(world, plan, seed)
	return nil
}

// CallersOf replays a run to record the stack of each command. The result is empty if the subject
// is not Traced or the replay fails.
func CallersOf(subject Subject, outcome *Outcome) *Callers {
	return finding.CallersOf(toCore(subject), outcome.core())
}

// NoReturn finds the point of no return by replaying prefixes of the run's faults and scheduling
// decisions. It returns false if the failure does not replay.
func (f *Failure) NoReturn() (NoReturn, bool) { return f.Core().NoReturn() }

// Core returns the same failure as the core's type.
func (f *Failure) Core() *finding.Failure {
	return &finding.Failure{Name: f.Name, Subject: toCore(f.Subject), Outcome: f.Outcome.core(), Violation: f.Violation}
}

// FailureOf is the inverse of [Failure.Core].
func FailureOf(f *finding.Failure) *Failure {
	var subject Subject = fromCore{f.Subject}
	if own, is := f.Subject.(forCore); is {
		subject = own.Subject
	}
	return &Failure{f.Name, subject, outcomeFrom(f.Outcome), f.Violation}
}

func (o *Outcome) core() *finding.Outcome {
	return &finding.Outcome{
		Seed: o.Seed, Plan: o.Plan, Journal: o.Journal.Core(), Deviations: o.Deviations, Unstruck: o.Unstruck,
		Violations: o.Violations, Source: o,
	}
}

func outcomeFrom(o *finding.Outcome) *Outcome {
	outcome, run := Outcome{}, scenarios.Run{}
	if own, is := o.Source.(*Outcome); is {
		outcome, run = *own, *own.Run
	}
	run.Seed, run.Plan, run.Journal, run.Deviations, run.Unstruck = o.Seed, o.Plan, (*journal.Journal)(o.Journal), o.Deviations, o.Unstruck
	outcome.Run, outcome.Violations = &run, o.Violations
	return &outcome
}

func toCore(subject Subject) finding.Subject {
	if foreign, is := subject.(fromCore); is || subject == nil {
		return foreign.Subject
	}
	return forCore{subject}
}

type forCore struct{ Subject }

// Run returns no outcome for a trace, as Traced has none.
func (s forCore) Run(plan faults.Plan, seed uint64, hooks world.Hooks) (*finding.Outcome, error) {
	if traced, is := s.Subject.(Traced); is && hooks.Issuing != nil {
		return nil, traced.Trace(plan, seed, hooks.Issuing)
	}
	run := s.Subject.Run
	if load, is := s.Subject.(Load); is {
		run = func(plan faults.Plan, seed uint64) (*Outcome, error) {
			return load.runUntil(hooks.LastStep, plan, seed)
		}
	}
	outcome, err := run(plan, seed)
	if err != nil {
		return nil, err
	}
	return outcome.core(), nil
}

func (s forCore) Simpler() iter.Seq[finding.Subject] {
	return func(yield func(finding.Subject) bool) {
		if whole, is := s.Subject.(Simpler); is {
			whole.Simpler()(func(simpler Subject) bool { return yield(toCore(simpler)) })
		}
	}
}

type fromCore struct{ finding.Subject }

func (s fromCore) Run(plan faults.Plan, seed uint64) (*Outcome, error) {
	outcome, err := s.Subject.Run(plan, seed, world.Hooks{})
	if err != nil {
		return nil, err
	}
	return outcomeFrom(outcome), nil
}

func (s fromCore) Trace(plan faults.Plan, seed uint64, issuing func(event int, stack []uintptr)) error {
	_, err := s.Subject.Run(plan, seed, world.Hooks{Issuing: issuing})
	return err
}
