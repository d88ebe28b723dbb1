package finding

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// Subject is the system under test. Run runs a plan in a new world, and is called concurrently.
type Subject interface {
	Run(plan faults.Plan, seed uint64, hooks world.Hooks) (*Outcome, error)
}

// Outcome is a finished run and what it violated.
type Outcome struct {
	Seed       uint64
	Plan       faults.Plan
	Journal    *journal.Journal
	Deviations []faults.Choice // the scheduling decisions that were not the default
	Unstruck   []faults.Fault  // the faults that were not triggered
	Violations []Violation
	// Repeats has further failures of an ordinary test at the lines of Violations, such as those of
	// other rows of a table.
	Repeats []Violation
	// MetAccepted says that the run has gone on after a violation that its user accepts.
	MetAccepted bool
	// Abandoned says why a run was cut off before it had a verdict.
	Abandoned string
	// Took is the real time of the run, if its subject measures that.
	Took time.Duration
	// Measures says that an ordinary test has read memory statistics, at whatever point.
	Measures bool
	// Source is the subject's own record of the run, if it keeps one.
	Source interface{ Listed() faults.Plan }
}

// Violates reports whether the run violated the named invariant.
func (o *Outcome) Violates(property string) bool {
	return slices.ContainsFunc(o.Violations, func(v Violation) bool { return v.Property == property })
}

// Listed returns a plan that repeats the run without a random schedule, and without the faults that
// were not triggered.
func (o *Outcome) Listed() faults.Plan {
	plan := search.WithoutFaults(o.Plan)
	plan.Choices, plan.Schedule = o.Deviations, faults.Listed
	if o.Journal != nil && plan.Goroutines != nil {
		plan.Goroutines = &faults.Interleaving{Switches: o.Journal.Goroutines.Switches}
	}
	if o.Journal != nil && o.Journal.Workload != nil {
		plan.Workload = o.Journal.Workload
	}
	for _, fault := range o.Plan.Faults {
		if !slices.Contains(o.Unstruck, fault) {
			plan.Faults = append(plan.Faults, fault)
		}
	}
	return plan
}

// Failure is one violation of a run.
type Failure struct {
	Name      string // of the run
	Subject   Subject
	Outcome   *Outcome
	Violation Violation
	// roles is a pointer, so that failures stay comparable.
	roles *[]string
	// Shrunk says that the plan has been shrunk. Unfinished says that the time for that ran out, so
	// the plan may have more than the failure needs.
	Shrunk, Unfinished bool
}

func (f *Failure) String() string { return fmt.Sprintf("%s: %s", f.Name, f.Violation) }

// Shrink returns a minimal failure with the same violation.
func (f *Failure) Shrink() *Failure { return f.ShrinkUntil(func() bool { return false }) }

// ShrinkUntil is Shrink, but starts no further run once isStopped holds.
func (f *Failure) ShrinkUntil(isStopped func() bool) *Failure {
	var rules search.Rules
	if ruled, ok := f.Subject.(search.Ruled); ok {
		rules = ruled.ShrinkRules()
	}
	rules.IsStopped = isStopped
	return f.shrink(rules)
}

// ShrinkWithin is Shrink for a user's test, with a limit on the real time.
func (f *Failure) ShrinkWithin(budget time.Duration) *Failure {
	return f.shrink(search.Rules{Budget: max(budget, time.Nanosecond), KeepsBug: true})
}

func (f *Failure) shrink(rules search.Rules) *Failure {
	smallest := f.Outcome
	s := search.Shrinker[Subject]{
		Subject: f.Subject, Trial: search.Trial{Plan: smallest.Plan, Seed: smallest.Seed},
		Listed: smallest.Listed(), Simpler: simpler, Rules: rules,
	}
	same := func(v Violation) bool {
		return v.Property == f.Violation.Property && (!s.Rules.KeepsBug || v.SameFinding(f.Violation))
	}
	s.Run = func(subject Subject, trial search.Trial) search.Verdict {
		outcome, err := subject.Run(trial.Plan, trial.Seed, world.Hooks{})
		if err != nil {
			return search.Verdict{}
		}
		steps := outcome.Journal.Steps()
		if !slices.ContainsFunc(outcome.Violations, same) {
			outcome.Journal.Recycle()
			return search.Verdict{Steps: steps}
		}
		return search.Verdict{Fails: true, Steps: steps, Listed: outcome.Listed(), Adopt: func() { smallest = outcome }}
	}
	if smallest.Journal == nil {
		if verdict := s.Run(s.Subject, s.Trial); verdict.Fails {
			verdict.Adopt()
		}
	}
	if smallest.Journal != nil && s.Rules.KeepsBug {
		s.Fired, s.Listed = search.Injected(smallest.Journal), smallest.Listed()
		s.Concurrent = smallest.Journal.Goroutines.Spawned > 0
	}
	began := time.Now()
	s.Shrink()
	shrunk := *f
	shrunk.Shrunk = true
	shrunk.Unfinished = (rules.Budget > 0 && time.Since(began) > rules.Budget) || (rules.IsStopped != nil && rules.IsStopped())
	// Dozens of switches explain no more than the variant that has chosen them.
	if listed := smallest.Plan.Goroutines; listed != nil && len(listed.Switches) > 4*search.FewSwitches && f.Outcome.Journal != nil {
		return &shrunk
	}
	i := slices.IndexFunc(smallest.Violations, same)
	if i < 0 { // the failure does not replay, which its report says
		return &shrunk
	}
	shrunk.Subject = s.Subject
	shrunk.Outcome = smallest
	shrunk.Violation = smallest.Violations[i]
	return &shrunk
}

func simpler(subject Subject) iter.Seq[Subject] {
	if s, is := subject.(interface{ Simpler() iter.Seq[Subject] }); is {
		return s.Simpler()
	}
	return func(func(Subject) bool) {}
}

// Roles names the kinds of process whose faults the failure needs, if a search has told its ways
// apart. Each is named after the first of its replicas.
func (f *Failure) Roles() []string {
	if f.roles == nil {
		return nil
	}
	return *f.roles
}

// SetRoles sets what Roles returns.
func (f *Failure) SetRoles(roles []string) { f.roles = &roles }
