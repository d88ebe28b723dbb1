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
	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/notes"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// waits says how one simulation of a run treats unfinished work.
type waits struct {
	// mayRepeat says that another simulation follows if this one should have waited.
	mayRepeat bool
	// awaitsJobs makes it go on while a listed job is missing, and awaitsRetries while a delivery
	// is pending that an operator has retried.
	awaitsJobs, awaitsRetries bool
	// redeploys restarts the processes when that wait begins.
	redeploys bool
	// awaitsStarts makes it the simulation of learnConsumers.
	awaitsStarts bool
}

func (e execution) simulate() (result, error) {
	// Hooks count what they see, so they must see one run. If a second is likely, the first is only
	// a probe.
	likely := e.seen.baselineWaits.Load() || (e.Rerun && e.seen.someRunWaits.Load())
	probes := likely && !reflect.ValueOf(e.Hooks).IsZero()
	first := e
	if probes {
		first.Uncounted = true
		first.Hooks = world.Hooks{}
	}
	seen, lacks, err := first.simulateOnce(waits{mayRepeat: true})
	if lacks.consumers {
		e.learnConsumers()
		return e.simulate()
	}
	endedEarly := lacks.any()
	// A run that has ended early may have blamed its missing job on a refused call.
	if !endedEarly && (err != nil || !probes) {
		return seen, err
	}
	if endedEarly {
		e.seen.someRunWaits.Store(true)
	}
	if endedEarly && isFaultFree(e.Plan) && e.Seed == e.options.Seed {
		e.seen.baselineWaits.Store(true)
	}
	if !probes && !e.Rerun && e.options.Plan == "" {
		e.Hooks = world.Hooks{} // the search makes do with what the first run has shown
	}
	mode := waits{awaitsJobs: lacks.jobs, awaitsRetries: lacks.retry}
	seen, _, err = e.simulateOnce(mode)
	if err != nil || !lacks.jobs || len(seen.Violations) > 0 || !e.shutdownDropsJobs(mode) {
		return seen, err
	}
	return e.simulateRedeploy(mode)
}

// shutdownDropsJobs reports false if its run has no verdict, and the result then says so.
func (e execution) shutdownDropsJobs(mode waits) bool {
	probe := e
	probe.Hooks = world.Hooks{}
	probe.budget = &budget.Budget{}
	probe.seen = &observations{} // what a restart leads to, such as a refused dial, is no warning
	probe.seen.consumers.Store(e.seen.consumers.Load())
	for refusal, isHarmless := range e.seen.harmless.Range {
		probe.seen.harmless.Store(refusal, isHarmless)
	}
	outcome, err := probe.simulateRedeploy(mode)
	if err == nil && outcome.Abandoned != "" {
		err = errors.New("the run was abandoned: " + outcome.Abandoned)
	}
	if err != nil {
		e.seen.limits.Add(notes.Note{Key: uncheckedRestart, Text: uncheckedRestart + clip.FirstLine(err.Error())})
		return false
	}
	return e.hasMissingJob(outcome.Outcome)
}

const uncheckedRestart = "a restart after the clients' end, which may lose a job, could not be judged: "

const droppedHint = ". It is done if the run waits, but a shutdown and a restart after the clients' end lose it. " +
	"If they may, wait for it with World.Until"

// noteExcludedRestarts names the processes whose shutdown may drop a job unnoticed.
func (w *World) noteExcludedRestarts() {
	for _, process := range w.core.Journal().Processes {
		if w.isSpared(process) && !slices.Contains(w.drivers, process) {
			text := uncheckedRestart + "the options exclude SIGTERM for " + process
			w.limits = append(w.limits, notes.Of(text))
		}
	}
}

// simulateRedeploy judges only the missing jobs, since no fault of the plan has caused the restart.
func (e execution) simulateRedeploy(mode waits) (result, error) {
	mode.redeploys = true
	e.Uncounted = true
	outcome, _, err := e.simulateOnce(mode)
	if err != nil {
		return result{}, err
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
type lacking struct{ jobs, retry, consumers bool }

func (l lacking) any() bool { return l.jobs || l.retry || l.consumers }

func (e execution) lacksOf(w *World) lacking {
	if w.endsWithClients() && e.seen.consumers.Load() == nil && hasEngine(w.core.Journal()) {
		return lacking{consumers: true}
	}
	jobs := e.lacksJobs(w, e.Plan)
	mayPass := jobs || len(w.violations) == 0
	return lacking{jobs: jobs, retry: mayPass && !w.hasUntil && w.finished && w.plugin.HasPendingRetry()}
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
