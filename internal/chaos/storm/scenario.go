package storm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Faster is the factor by which all durations are shortened from the simulation, where waiting is
// free: a lease lasts 2 s instead of 30.
const Faster = 15

// ErrUnfit is wrapped by errors about scenarios that cannot run on real processes.
var ErrUnfit = errors.New("chaos: not for real processes")

// Scenario runs a simulation scenario on real processes. The result can be checked and rendered
// like a simulated run. An error means that the scenario or the database is unusable.
func Scenario(ctx context.Context, options player.Options, scenario *scenarios.Scenario, variant scenarios.Variant) (result *Result, err error) {
	if err := Fits(scenario, variant); err != nil {
		return nil, err
	}
	plan := scenario.Plan(variant, faults.Listed)
	workload := SpeedUp(scenario.Workload.In(variant))
	for i := range plan.Faults {
		plan.Faults[i].Span = (plan.Faults[i].Span / Faster).Round(time.Millisecond)
		// MongoDB reports a write conflict only in a transaction, and the built-in worker has none.
		if plan.Faults[i].Kind == faults.Conflict {
			plan.Faults[i].Kind = faults.Refuse
			plan.Faults[i].Span = player.RefusalSpan
		}
	}
	options.Workload = workload
	r, err := player.Start(ctx, options, workload.Replicas, &director{isBuiltIn: true})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	round, err := play(r, plan.Faults, workload)
	if err != nil {
		return nil, err
	}
	// A worker's timeouts do not shrink with its lease, so fewer heartbeats fit into that.
	isFurtherStall := func(f faults.Fault) bool { return f.Kind == faults.Stall && f.Occurrence > 1 }
	return &Result{Settled: round.Settled, Slow: round.Slow, Run: &scenarios.Run{
		Scenario: scenario, Variant: variant, Workload: workload, Plan: plan, Journal: round.Journal,
		Unstruck: slices.Concat(slices.DeleteFunc(r.Faults.Remaining(), isFurtherStall), r.Drops.Remaining()),
	}}, nil
}

// play runs a workload with some faults, in a single round.
func play(r *player.Run, planned []faults.Fault, workload scenarios.Workload) (*player.Round, error) {
	if slices.ContainsFunc(planned, func(f faults.Fault) bool { return rig.HitsPrimary(f.Kind) }) {
		if why := r.WhyNoStepDown(); why != "" {
			return nil, fmt.Errorf("%w: %s", rig.ErrInconclusive, why)
		}
	}
	r.Plan(planned...)
	r.MarkUp() // a fault may hit a worker that starts
	for _, worker := range r.Workers() {
		worker.Start()
	}
	if len(r.Drops.Remaining()) > 0 {
		if err := r.AwaitStreams(); err != nil {
			return nil, err
		}
	}
	r.Publisher().Start()
	settled, err := r.AwaitSettled(rig.SettleTime, func() bool {
		for i, count := range r.Journal.Published(workload.Topics) {
			if count < workload.Topics[i].Events {
				return false
			}
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	return r.EndRound(settled, true)
}

// Result is the outcome of a run.
type Result struct {
	*scenarios.Run
	Settled bool          // all events settled in time
	Slow    time.Duration // the longest machine stall, if significant
}

// Fits returns an error if the scenario needs a fault or workload that real processes do not
// support. The error lists the scenarios that fit.
func Fits(s *scenarios.Scenario, variant scenarios.Variant) error {
	problem := whyUnsupported(s, variant)
	if problem == "" {
		return nil
	}
	var fitting []string
	for i := range scenarios.All {
		if whyUnsupported(&scenarios.All[i], variant) == "" {
			fitting = append(fitting, scenarios.All[i].Name)
		}
	}
	return fmt.Errorf("%w: %s has %s; these scenarios fit: %s", ErrUnfit, s.Name, problem, strings.Join(fitting, ", "))
}

func whyUnsupported(s *scenarios.Scenario, variant scenarios.Variant) (problem string) {
	for _, fault := range s.Plan(variant, faults.Listed).Faults {
		if !slices.Contains(player.SupportedKinds, fault.Kind) {
			return "the fault " + string(fault.Kind)
		}
	}
	for _, topic := range s.Workload.Topics {
		if topic.Delay > 0 || topic.Do.SnoozeUntil > 0 {
			return "a delay or a snooze in virtual time"
		}
	}
	other := s.Workload
	other.ClientTimeout = 0 // workers always have the recommended one
	other.Topics, other.Workers, other.LockTimeout, other.PollInterval, other.PublishAt = nil, 0, 0, 0, 0
	other.Standby, other.DiscoveryBatch, other.ReconcileBatch, other.Replicas = 0, 0, 0, 0
	if rest := other.String(); rest != "{}" {
		return "a load that needs the simulation: " + rest
	}
	return ""
}

// SpeedUp divides the workload's durations by Faster, after applying the engine's defaults.
func SpeedUp(w scenarios.Workload) scenarios.Workload {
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
		topic.Options.Timeout /= Faster
		if topic.Options.RetryDelay != engine.NoDelay {
			defaults(&topic.Options.RetryDelay, time.Second)
		}
	}
	return w
}
