package explore

import (
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Trial is a case that a strategy wants to have run.
type Trial struct {
	Case
	// Name says where a failure was found.
	Name string
	// Bug, if set, replaces that of the search, for example by a probe of this run alone.
	Bug *scenarios.Bug
	// Uncounted marks a run that every shard needs, in all shards but the one that counts it.
	Uncounted bool
	// Then, if set, gets the finished run, concurrently with the others of its round. It can add
	// to the run's counts, and returns the trials that follow from it. It must not keep the
	// journal.
	Then func(outcome *Outcome, counts *Result) []Trial
}

// A Strategy yields the rounds of a search. It is resumed when the trials of a round have run, and
// all that follow from them, so it can choose the next round by what they have shown.
type Strategy = iter.Seq[[]Trial]

// Once is the strategy of a single round.
func Once(trials ...Trial) Strategy { return slices.Values([][]Trial{trials}) }

// TrialsOf returns a trial for each case.
func TrialsOf(cases ...Case) (trials []Trial) {
	for _, c := range cases {
		trials = append(trials, Trial{Case: c})
	}
	return trials
}

// Aimed returns the trial of a case with a further fault, which is aimed at a step of the case's
// run. If it does not fire, the result lists it as Unstruck.
func Aimed(name string, c Case, fault faults.Fault) Trial {
	return Trial{Name: name, Case: c.With(fault), Then: func(o *Outcome, counts *Result) []Trial {
		counts.fired(name, o, fault)
		return nil
	}}
}

// Watching makes each trial of a round also pass its run to watch, with its index.
func Watching(round []Trial, watch func(i int, outcome *Outcome)) []Trial {
	for i, trial := range round {
		round[i].Then = func(o *Outcome, counts *Result) []Trial {
			if watch(i, o); trial.Then == nil {
				return nil
			}
			return trial.Then(o, counts)
		}
	}
	return round
}

// Shard is one of several equal parts of a search, each of which can run on its own machine. The
// zero value is the whole search.
type Shard = search.Shard

// Limits bounds a search. The zero value of a field sets no bound.
type Limits struct {
	// Budget limits the real time.
	Budget time.Duration
	// Stop ends the search when it is closed. Runs in progress finish.
	Stop <-chan struct{}
	// Failures is the number of failing runs that ends the search.
	Failures int
	// Progress, if set, is called with the number of finished runs, from one goroutine at a time.
	Progress func(runs, failures int)
	// Observe, if set, is called with every run, concurrently. The journal of a passing run is
	// recycled afterwards.
	Observe func(*Outcome)
}

// Search runs the trials of a strategy, with a bug planted or the zero Bug, until there are no more
// or a limit is reached. It returns an error if a case is invalid.
func Search(strategy Strategy, bug scenarios.Bug, limits Limits) (*Result, error) {
	s := &searcher{
		bug: bug, observe: limits.Observe, all: newResult(),
		budget: &search.Budget{Stop: limits.Stop, Failures: limits.Failures, Progress: limits.Progress},
	}
	if limits.Budget > 0 {
		s.budget.Deadline = time.Now().Add(limits.Budget)
	}
	var err error
	for round := range strategy {
		if err = s.runAll(round); err != nil {
			break
		}
	}
	s.all.sort()
	s.all.Complete, err = search.Completed(err)
	return s.all, err
}

// searcher is the state of a running Search.
type searcher struct {
	bug     scenarios.Bug
	observe func(*Outcome)
	budget  *search.Budget
	mutex   sync.Mutex // guards all
	all     *Result
}

// runAll runs the trials on all cores, and then those that follow from them.
func (s *searcher) runAll(trials []Trial) (err error) {
	for len(trials) > 0 && err == nil {
		next := make([][]Trial, len(trials))
		err = Each(len(trials), func(i int) (err error) {
			next[i], err = s.run(trials[i])
			return err
		})
		trials = slices.Concat(next...)
	}
	return err
}

func (s *searcher) run(t Trial) (next []Trial, err error) {
	bug := s.bug
	if t.Bug != nil {
		bug = *t.Bug
	}
	outcome, err := t.Judge(bug)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.Plan, err)
	}
	counts := newResult()
	if !t.Uncounted {
		counts.addRun(t, outcome, s.bug)
	}
	if t.Then != nil {
		next = t.Then(outcome, counts)
	}
	if s.observe != nil {
		s.observe(outcome)
	}
	if len(outcome.Violations) == 0 {
		outcome.Journal.Recycle()
	}
	s.mutex.Lock()
	s.all.add(counts)
	s.mutex.Unlock()
	return next, s.budget.Spend(len(counts.Failed) > 0)
}

// Counter returns a function that counts finished work and calls show, like Limits.Progress. It is
// safe for concurrent use.
func Counter(show func(done, failed int)) func(failed bool) {
	unlimited := &search.Budget{Progress: show}
	return func(failed bool) { _ = unlimited.Spend(failed) }
}

// Each calls work with the numbers from 0 to n-1 on all cores. It starts the calls in order, and
// waits for them.
func Each(n int, work func(i int) error) error { return search.Each(n, work) }
