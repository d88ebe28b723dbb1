package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Faster is how much shorter all times are than in the simulation, where waiting costs nothing: a
// lease lasts 2 s instead of 30.
const Faster = 15

// ErrUnfit is wrapped by errors about scenarios that cannot be done to real processes.
var ErrUnfit = errors.New("chaos: not for real processes")

// Scenario does to real processes what the simulation does in a scenario. What came of it can be
// judged and shown like a simulated run. The error says what is wrong with the scenario or the
// database.
func Scenario(ctx context.Context, options Options, scenario *scenarios.Scenario, variant scenarios.Variant) (result *Result, err error) {
	if err := Fits(scenario, variant); err != nil {
		return nil, err
	}
	plan := scenario.Plan(variant, faults.Listed)
	workload := hasten(scenario.Workload.In(variant))
	for i := range plan.Faults {
		plan.Faults[i].Span = (plan.Faults[i].Span / Faster).Round(time.Millisecond)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r, err := start(ctx, options, workload)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.release(cancel)) }()
	if slices.ContainsFunc(plan.Faults, func(f faults.Fault) bool { return hitsPrimary(f.Kind) }) {
		if why := r.database.whyNoStepDown(ctx); why != "" {
			return nil, fmt.Errorf("%w: %s", ErrInconclusive, why)
		}
	}
	r.faults.add(plan.Faults...)
	r.man(workload.Replicas)
	r.begin(r.processes...)
	settled, err := r.settle(time.Minute, r.isPublished)
	if err != nil {
		return nil, err
	}
	over, err := r.turn(r.close())
	if err != nil {
		return nil, err
	}
	return &Result{Settled: settled, Slow: time.Duration(r.slow.Load()), Run: &scenarios.Run{
		Scenario: scenario, Variant: variant, Workload: workload, Plan: plan, Journal: r.journal(over), Unstruck: r.faults.left(),
	}}, nil
}

// Result is what came of a run.
type Result struct {
	*scenarios.Run
	Settled bool          // everything had ended in time
	Slow    time.Duration // the longest that the machine stood still, if that was long
}

// Fits refuses scenarios with something that real processes cannot do, or that cannot be done to
// them. The error names those that fit.
func Fits(s *scenarios.Scenario, variant scenarios.Variant) error {
	problem := misfit(s, variant)
	if problem == "" {
		return nil
	}
	var fitting []string
	for i := range scenarios.All {
		if misfit(&scenarios.All[i], variant) == "" {
			fitting = append(fitting, scenarios.All[i].Name)
		}
	}
	return fmt.Errorf("%w: %s has %s; allowed: %s", ErrUnfit, s.Name, problem, strings.Join(fitting, ", "))
}

func misfit(s *scenarios.Scenario, variant scenarios.Variant) (problem string) {
	for _, fault := range s.Plan(variant, faults.Listed).Faults {
		if !slices.Contains(kinds, fault.Kind) {
			return "the fault " + string(fault.Kind)
		}
	}
	other := s.Workload
	other.Topics, other.Workers, other.LockTimeout, other.PollInterval, other.PublishAt = nil, 0, 0, 0, 0
	other.Standby, other.DiscoveryBatch, other.ReconcileBatch, other.Replicas = 0, 0, 0, 0
	if rest := other.String(); rest != "{}" {
		return "a load that needs the simulation: " + rest
	}
	return ""
}

// hasten makes the times of a load shorter. Options of the engine that are not given have their
// defaults.
func hasten(w scenarios.Workload) scenarios.Workload {
	defaults := func(d *time.Duration, otherwise time.Duration) {
		if *d == 0 {
			*d = otherwise
		}
		*d /= Faster
	}
	defaults(&w.LockTimeout, 30*time.Second)
	defaults(&w.PollInterval, 3*time.Second)
	w.PublishAt /= Faster
	w.Topics = slices.Clone(w.Topics)
	for i := range w.Topics {
		topic := &w.Topics[i]
		topic.Pause /= Faster
		topic.Do.Time /= Faster
		if topic.Options.RetryDelay != engine.NoDelay {
			defaults(&topic.Options.RetryDelay, time.Second)
		}
	}
	return w
}
