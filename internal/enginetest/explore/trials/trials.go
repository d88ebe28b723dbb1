// Package trials lists the simulated runs that mutants of the engine are tested against: scenarios,
// regressions, single faults and random runs. Each has a name, so a child process can run it. It is
// the harness's own; users want [simtest].
//
// [simtest]: https://pkg.go.dev/github.com/fencepost-sim/fencepost/simtest
package trials

import (
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/regressions"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Trial names a run. Exactly one of the first six fields is set.
type Trial struct {
	Scenario string `json:"scenario,omitempty"`
	// Fault is a line of a plan, injected into Base.
	Fault string `json:"fault,omitempty"`
	// Mutant names a known mutant. Its workload and faults run, without the mutant itself.
	Mutant string `json:"mutant,omitempty"`
	// Regression is a kept plan that once found a bug.
	Regression string `json:"regression,omitempty"`
	// Drawn is the number of a random run, from 1.
	Drawn int `json:"random,omitempty"`
	// Saved is the text of a saved run; see Swept.
	Saved string `json:"saved,omitempty"`

	Variant string `json:"variant,omitempty"` // of the scenario
	// Silent drops all notifications of the scenario. Much of the engine is a fallback, whose
	// mutants survive as long as change streams work.
	Silent bool `json:"silent,omitempty"`
	// Base is the base run for Fault. Default: the first in which the fault fires.
	Base string `json:"base,omitempty"`
}

func (t Trial) String() string {
	switch {
	case t.Silent:
		return fmt.Sprintf("scenario %s, %s, without change streams", t.Scenario, t.Variant)
	case t.Scenario != "":
		return fmt.Sprintf("scenario %s, %s", t.Scenario, t.Variant)
	case t.Fault != "":
		return fmt.Sprintf("base %q with %s", t.Base, t.Fault)
	case t.Mutant != "":
		return "the run that shows " + t.Mutant
	case t.Regression != "":
		return "internal/enginetest/regressions/" + t.Regression
	case t.Saved != "":
		return "the saved run " + strconv.Quote(t.Saved)
	}
	return fmt.Sprintf("random run %d", t.Drawn)
}

// All lists the trials, including that many random runs.
func All(random int) (all []Trial) {
	for i := range scenarios.All {
		for _, variant := range scenarios.Variants() {
			trial := Trial{Scenario: scenarios.All[i].Name, Variant: variant.String()}
			all = append(all, trial)
			if trial.Silent = variant.Delivery == engine.AtLeastOnce && variant.Replicas > 1; trial.Silent {
				all = append(all, trial)
			}
		}
	}
	for _, name := range mutants.Names() {
		all = append(all, Trial{Mutant: name})
	}
	for _, name := range Regressions() {
		all = append(all, Trial{Regression: name})
	}
	var single []Trial
	for _, fault := range slices.Concat(explore.DeclaredFaults(), laterOccurrences(explore.DeclaredFaults())) {
		single = append(single, Trial{Fault: fault.String()})
	}
	return append(all, interleave(append(single, lostRequestTrials()...), random)...)
}

// lostRequestTrials lose one request of each call site.
func lostRequestTrials() (all []Trial) {
	cases, err := explore.LostRequests()
	if err != nil {
		panic(err) // the bases are part of the program
	}
	for _, one := range cases {
		all = append(all, Trial{Fault: one.Plan.Faults[len(one.Plan.Faults)-1].String(), Base: one.Name})
	}
	return all
}

// Regressions names the runs that once found a bug, and were kept.
func Regressions() []string {
	names, _ := fs.Glob(regressions.Files, regressions.Bugs) // the pattern is valid
	return names
}

// maxOccurrence bounds the occurrences of a step that lose their request. Code that sends several
// commands of one step, or retries, may handle the first failure and not the next.
const maxOccurrence = 4

// laterOccurrences repeats each lost request at the following occurrences of its step.
func laterOccurrences(declared []faults.Fault) (all []faults.Fault) {
	for _, fault := range declared {
		for fault.Kind == faults.LoseCall && fault.Occurrence < maxOccurrence {
			fault.Occurrence++
			all = append(all, fault)
		}
	}
	return all
}

// interleave spreads the random runs evenly among the single faults. Most mutants get only some
// trials, and each kind kills mutants that the other misses.
func interleave(single []Trial, random int) (all []Trial) {
	next := 0
	for i, one := range single {
		for ; next*len(single) < i*random; next++ {
			all = append(all, Trial{Drawn: next + 1})
		}
		all = append(all, one)
	}
	for ; next < random; next++ {
		all = append(all, Trial{Drawn: next + 1})
	}
	return all
}

// Verdict is the result of a trial.
type Verdict struct {
	// Trial has its Base filled in.
	Trial
	Run *scenarios.Run
	// Violations describes the violated invariants and unmet expectations of the scenario.
	Violations []string
}

// Bench runs trials. The zero value is ready.
type Bench struct {
	bases  []explore.Base
	visits map[string][]string // by injection point: the bases that reach it
}

// Run runs a trial. It returns an error if the trial is unknown.
func (b *Bench) Run(t Trial) (*Verdict, error) {
	switch {
	case t.Scenario != "":
		return b.scenario(t)
	case t.Fault != "":
		return b.fault(t)
	case t.Mutant != "":
		return b.mutant(t)
	case t.Regression != "":
		return b.regression(t)
	case t.Saved != "":
		return b.saved(t)
	}
	random := swarm.Random(1, 0).Case(t.Drawn - 1)
	return runTrial(t, random.Workload, random.Plan, random.Seed)
}

var dropNotifications = faults.Fault{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}

func (b *Bench) scenario(t Trial) (*Verdict, error) {
	s, err := scenarios.Lookup(t.Scenario)
	if err != nil {
		return nil, err
	}
	variant, err := scenarios.ParseVariant(t.Variant)
	if err != nil {
		return nil, err
	}
	plan := s.Plan(variant, faults.Listed)
	if t.Silent {
		plan.Faults = append(slices.Clip(plan.Faults), dropNotifications)
	}
	v, err := runTrial(t, s.Workload.In(variant), plan, 1)
	if err != nil || t.Silent { // the expectations hold only for the unchanged scenario
		return v, err
	}
	v.Run.Scenario, v.Run.Variant = s, variant
	v.Violations = append(v.Violations, v.Run.Unexpected()...)
	return v, nil
}

func (b *Bench) mutant(t Trial) (*Verdict, error) {
	at := slices.Index(mutants.Names(), t.Mutant)
	if at < 0 {
		return nil, fmt.Errorf("%w mutant %q", scenarios.ErrUnknown, t.Mutant)
	}
	m := &mutants.All[at]
	if m.Known != 0 {
		return runTrial(t, m.Workload, faults.Plan{Faults: m.Faults, Schedule: faults.Seeded}, m.Known)
	}
	return runTrial(t, m.Workload, faults.Plan{Faults: m.Faults, Schedule: faults.Listed}, 1)
}

// ReadRegression reads one of the Regressions.
func ReadRegression(name string) (*savedrun.File, error) {
	file, err := regressions.Files.Open(name)
	if err != nil {
		return nil, fmt.Errorf("%w regression %q", scenarios.ErrUnknown, name)
	}
	defer file.Close()
	return savedrun.Read(file)
}

func (b *Bench) regression(t Trial) (*Verdict, error) {
	kept, err := ReadRegression(t.Regression)
	if err != nil {
		return nil, err
	}
	return runTrial(t, kept.Workload, kept.Plan, kept.Seed)
}

// fault runs the base of the trial, or each base in turn until the fault fires.
func (b *Bench) fault(t Trial) (*Verdict, error) {
	fault, err := faults.ParseFault(strings.Fields(t.Fault))
	if err != nil {
		return nil, err
	}
	if b.bases == nil {
		b.bases = explore.Loads()
	}
	names := []string{t.Base}
	if t.Base == "" {
		if names, err = b.basesReaching(fault.Point); err != nil {
			return nil, err
		}
	}
	var last *Verdict
	for _, name := range names {
		at := slices.IndexFunc(b.bases, func(base explore.Base) bool { return base.Name == name })
		if at < 0 {
			return nil, fmt.Errorf("%w base %q", scenarios.ErrUnknown, name)
		}
		base := b.bases[at]
		t.Base = name
		plan := base.Plan
		plan.Faults = append(slices.Clone(plan.Faults), fault)
		if last, err = runTrial(t, base.Workload, plan, 1); err != nil || !slices.Contains(last.Run.Unstruck, fault) {
			return last, err
		}
	}
	return last, nil
}

// basesReaching lists the bases that reach a point, or all bases for "".
func (b *Bench) basesReaching(point string) ([]string, error) {
	if b.visits == nil {
		b.visits = map[string][]string{}
		for _, base := range b.bases {
			run, err := base.Workload.Run(base.Plan, 1, scenarios.Bug{})
			if err != nil {
				return nil, err
			}
			b.visits[""] = append(b.visits[""], base.Name)
			for _, window := range explore.Windows(run.Journal) {
				if there := b.visits[window.Point]; len(there) == 0 || there[len(there)-1] != base.Name {
					b.visits[window.Point] = append(there, base.Name)
				}
			}
		}
	}
	if len(b.visits[point]) == 0 {
		return nil, fmt.Errorf("no base comes to %s", point)
	}
	return b.visits[point], nil
}

// When a run that never finishes its work is closed, not counting its handlers' time. Healthy runs
// end earlier.
const closeAt = 20 * time.Minute

// handlerTime is how long the handlers of a group take, one after the other.
func handlerTime(w scenarios.Workload) (sum time.Duration) {
	for _, topic := range w.Topics {
		calls := max(1, w.Publishers) * topic.Events * (topic.Do.Publish + 1) * (topic.Do.FailFirst + 1)
		sum += time.Duration(calls) * max(topic.Do.Time, topic.Do.Later)
	}
	return sum
}

func runTrial(t Trial, workload scenarios.Workload, plan faults.Plan, seed uint64) (*Verdict, error) {
	if workload.CloseAt == 0 {
		workload.CloseAt = closeAt + 2*handlerTime(workload)
	}
	run, err := workload.Run(plan, seed, scenarios.Bug{})
	if err != nil {
		return nil, err
	}
	outcome := explore.Judge(run)
	v := &Verdict{Trial: t, Run: outcome.Run}
	for _, violation := range outcome.Violations {
		v.Violations = append(v.Violations, violation.String())
	}
	return v, nil
}
