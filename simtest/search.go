package simtest

// A test as a subject of package search.

import (
	"cmp"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// searcher is the state of one search.
type searcher struct {
	search.Staged
	subject subject
	engine  bool // the world has one
	report  *Report
	triage  *triage
}

func (s subject) search(baseline *journal.Journal, report *Report) error {
	o, deadline := s.options, time.Now().Add(s.options.Budget)
	shard, _ := o.shard()
	h := &searcher{subject: s, engine: hasEngine(baseline), report: report, triage: newTriage(s)}
	h.Staged = search.Staged{
		Run: h.run, Baseline: baseline, Seed: o.Seed, Shard: shard, Deadline: deadline, KeepGoing: o.KeepGoing,
		Setting:  injection.Setting{Allows: h.allows, LeaseSpans: faultSpans(baseline, o.Lease), ClockSkew: o.ClockSkew},
		Progress: func(extent string) { o.progress("searching: " + extent) }, UseAtomics: *s.seen.atomicHosts.Load(),
	}
	if o.Strategy == "" && o.Runs > 0 {
		h.Budget = o.Budget
	}
	s.seen.deadline.Store(&deadline)
	if err := cmp.Or(h.applyScope(), h.survey()); err != nil {
		return err
	}
	h.KnowPID = *s.seen.pidHosts.Load()
	h.Begin()
	report.Windows = len(search.Calls(baseline))
	if h.Err = s.checkBaseline(baseline); h.engine {
		h.Err = checkEngineBaseline(baseline)
	}
	named := search.ByName(string(o.Strategy))
	if h.engine && named.Stages == nil {
		h.everyCrash()
	}
	switch {
	case named.Stages != nil && o.Long:
		named.Stages(&h.Staged, search.Endless)
	case named.Stages != nil:
		named.Stages(&h.Staged, o.Runs)
	case o.Pairs:
		h.Standard(o.Runs, 100*o.Runs)
	default:
		h.Standard(o.Runs, o.Runs)
	}
	if o.Long {
		h.SpendBudget(deadline)
	}
	if h.Cut != "" {
		report.Cut = fmt.Sprintf("the budget of %v was spent after %s. World.Until ends runs earlier, "+
			"Options.Budget gives more time.", o.Budget, h.Cut)
	}
	if h.FirstFailure > 0 {
		report.FirstFailure = report.Runs + h.FirstFailure
	}
	report.Runs, report.Stages, report.Tried, report.NotTried = report.Runs+h.Runs, h.Stages, h.Tried, h.notTried()
	report.InWorkload, report.Accepted = h.Covered.Faults, h.triage.accepted
	report.CallSitesHit, report.CallSites = h.Covered.CallSites()
	return cmp.Or(h.Err, h.checkReached())
}

func (h *searcher) allows(kind faults.Kind) bool {
	d, _ := injection.Lookup(kind)
	return h.subject.options.allows(kind) && (!d.OptIn || h.subject.seen.optedIn(kind))
}

// survey repeats the fault-free run, to learn its call sites and where its goroutines synchronize.
func (h *searcher) survey() error {
	h.report.Runs++
	hooks := world.Hooks{Issuing: h.Survey.Issuing, Synchronizing: h.Survey.Synchronizing, Accessing: h.Survey.Accessing}
	_, err := h.subject.Run(faults.Plan{}, h.Seed, hooks)
	return err
}

func (h *searcher) run(trial search.Trial, hooks search.Hooks) (j *journal.Journal, record func(), err error) {
	outcome, err := h.subject.Run(trial.Plan, trial.Seed, hooks)
	if err != nil {
		return nil, nil, err
	}
	j, outcome.Journal = outcome.Journal, nil // Shrink recreates it
	failures, err := h.triage.unexplained(h.subject.failures(fmt.Sprintf("seed %d", trial.Seed), outcome))
	if h.KeepGoing {
		failures = h.triage.distinct(failures)
	}
	if failures != nil {
		record = func() { h.report.failures = append(h.report.failures, failures...) }
	}
	return j, record, err
}

// everyCrash crashes an engine in every window, since it promises to survive each. That is bounded
// only by a budget that the user has set.
func (h *searcher) everyCrash() {
	o := h.subject.options
	if o.defaultBudget {
		h.Deadline = time.Time{}
		defer func() {
			h.Deadline = time.Now().Add(o.Budget)
			h.subject.seen.deadline.Store(new(h.Deadline))
		}()
	}
	h.report.Windows = len(search.Windows(h.Baseline))
	if missed := h.EveryCrash(); missed > 0 {
		h.report.Cut = fmt.Sprintf("%d crashes never reached their injection point, since runs differ", missed)
	}
	if o.Pairs {
		h.SecondCrashes()
	}
}
