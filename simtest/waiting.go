package simtest

// A run goes on while a listed job is missing, since background work may outlast the clients.
//
// Whether it has to shows only afterwards: a program may do the job in its shutdown, and waiting
// would then take every run to its limit. So a run ends as soon as it can, and is repeated with the
// wait only if it would fail for a missing job.
//
// The wait must not hide a shutdown that drops the job. So a run that passes with the wait has to
// pass as well if its processes are restarted where it would have ended.

import (
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

func (s subject) simulate(plan faults.Plan, seed uint64, hooks world.Hooks) (*finding.Outcome, error) {
	if s.options.endsEarly {
		return s.simulateOnce(plan, seed, hooks)
	}
	// Hooks count what they see, so they must see one run. If a second is likely, the first is only
	// a probe.
	likely := s.seen.baselineWaits.Load() || (s.rerun && s.seen.someRunWaits.Load())
	probes := likely && !reflect.ValueOf(hooks).IsZero()
	var lacks lacking
	first, firstHooks := s, hooks
	first.endedEarly = &lacks
	if probes {
		first.uncounted = true
		firstHooks = world.Hooks{}
	}
	outcome, err := first.simulateOnce(plan, seed, firstHooks)
	endedEarly := lacks.any()
	// A run that has ended early may have blamed its missing job on a refused call.
	if !endedEarly && (err != nil || !probes) {
		return outcome, err
	}
	if endedEarly {
		s.awaitsJobs = lacks.jobs
		s.awaitsRetries = lacks.retry
		s.seen.someRunWaits.Store(true)
	}
	if endedEarly && isFaultFree(plan) && seed == s.options.Seed {
		s.seen.baselineWaits.Store(true)
	}
	if !probes && !s.rerun && s.options.Plan == "" {
		hooks = world.Hooks{} // the search makes do with what the first run has shown
	}
	outcome, err = s.simulateOnce(plan, seed, hooks)
	if err != nil || !lacks.jobs || len(outcome.Violations) > 0 || !s.shutdownDropsJobs(plan, seed) {
		return outcome, err
	}
	return s.simulateRedeploy(plan, seed, hooks)
}

// shutdownDropsJobs reports false if its run has no verdict, and the result then says so.
func (s subject) shutdownDropsJobs(plan faults.Plan, seed uint64) bool {
	probe := s
	probe.seen = &observations{} // what a restart leads to, such as a refused dial, is no warning
	for refusal, isHarmless := range s.seen.harmless.Range {
		probe.seen.harmless.Store(refusal, isHarmless)
	}
	outcome, err := probe.simulateRedeploy(plan, seed, world.Hooks{})
	if err == nil && outcome.Abandoned != "" {
		err = errors.New("the run was abandoned: " + outcome.Abandoned)
	}
	if err != nil {
		s.seen.limits.add([]limit{{key: uncheckedRestart, text: uncheckedRestart + headlineOf(err.Error())}})
		return false
	}
	return s.hasMissingJob(outcome)
}

const uncheckedRestart = "a restart after the clients' end, which may lose a job, could not be judged: "

const droppedHint = ". It is done if the run waits, but a shutdown and a restart after the clients' end lose it. " +
	"If they may, wait for it with World.Until"

// noteExcludedRestarts names the processes whose shutdown may drop a job unnoticed.
func (w *World) noteExcludedRestarts() {
	for _, process := range w.core.Journal().Processes {
		if w.isSpared(process) && !slices.Contains(w.drivers, process) {
			text := uncheckedRestart + "the options exclude SIGTERM for " + process
			w.limits = append(w.limits, limit{key: text, text: text})
		}
	}
}

// simulateRedeploy judges only the missing jobs, since no fault of the plan has caused the restart.
func (s subject) simulateRedeploy(plan faults.Plan, seed uint64, hooks world.Hooks) (*finding.Outcome, error) {
	s.redeploys = true
	s.uncounted = true
	outcome, err := s.simulateOnce(plan, seed, hooks)
	if err != nil {
		return nil, err
	}
	outcome.Violations = slices.DeleteFunc(outcome.Violations, func(v finding.Violation) bool { return !v.Missing })
	for i := range outcome.Violations {
		v := &outcome.Violations[i]
		job, _, _ := strings.Cut(v.What, limitHintStart)
		v.What = job + droppedHint
		v.Overdue = false
	}
	return outcome, nil
}

// lacking is what a run that is over should have waited for.
type lacking struct{ jobs, retry bool }

func (l lacking) any() bool { return l.jobs || l.retry }

func (s subject) lacks(w *World, plan faults.Plan) lacking {
	jobs := s.lacksJobs(w, plan)
	mayPass := jobs || len(w.violations) == 0
	return lacking{jobs: jobs, retry: mayPass && s.lacksRetry(w, plan)}
}

// lacksRetry is lacksJobs for the attempt that an operator's retry has granted.
func (s subject) lacksRetry(w *World, plan faults.Plan) bool {
	if w.hasUntil || !w.finished || !w.hasPendingRetry() {
		return false
	}
	outcome := &finding.Outcome{Plan: plan, Unstruck: w.core.Unstruck(), Journal: w.core.Journal()}
	return !slices.ContainsFunc(judgeEngine(outcome), func(v finding.Violation) bool {
		return s.filter().Entry(finding.Failure{Outcome: outcome, Violation: v}) >= 0
	})
}

// lacksJobs reports whether a run that is over should have waited. It need not for a job whose loss
// is accepted.
func (s subject) lacksJobs(w *World, plan faults.Plan) bool {
	if w.hasUntil || len(w.violations) == 0 {
		return false
	}
	events := w.core.Journal().Events
	shutdown := slices.IndexFunc(events, func(e journal.Event) bool { return e.Kind == journal.ProcessClosing })
	if shutdown < 0 || events[shutdown].Time >= w.limit() {
		return false
	}
	return s.hasMissingJob(&finding.Outcome{Plan: plan, Unstruck: w.core.Unstruck(), Violations: w.violations})
}

func (s subject) hasMissingJob(outcome *finding.Outcome) bool {
	return slices.ContainsFunc(outcome.Violations, func(v finding.Violation) bool {
		return v.Missing && s.filter().Entry(finding.Failure{Outcome: outcome, Violation: v}) < 0
	})
}

// earlyEndNote explains the failure of an old kept plan that would pass with the wait.
func earlyEndNote(failure *finding.Failure) string {
	s, ok := failure.Subject.(subject)
	if !ok || !s.options.endsEarly || !failure.Violation.Missing {
		return ""
	}
	s.options.endsEarly = false
	s.uncounted = true
	outcome, err := s.Run(failure.Outcome.Plan, failure.Outcome.Seed, world.Hooks{})
	if err != nil || len(outcome.Violations) > 0 {
		return ""
	}
	return "\nlate      This plan was kept when runs did not wait for missing jobs, and replays that way. With the wait it passes, " +
		"also as Options.Plan. Delete it unless the shutdown has to finish the job.\n"
}
