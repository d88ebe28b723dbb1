package explore

import (
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/search"
)

// Limits bounds an exploration. The zero value of a field sets no bound.
type Limits struct {
	// Budget is how long it may take, by the wall clock.
	Budget time.Duration
	// Stop, if it is closed, ends it: the runs that are under way are its last ones.
	Stop <-chan struct{}
	// Failures is after how many failing runs it stops.
	Failures int
	// Progress, if set, is told now and then how many runs are over, from one goroutine at a time.
	Progress func(runs, failures int)
	// Observe, if set, is shown every run, on several goroutines at once. The journal of a run that
	// holds is gone afterwards.
	Observe func(*Outcome)
}

// tally shows runs to their observers, and charges them to the budget.
type tally struct {
	budget   search.Budget
	parallel func(*Outcome) // Limits.Observe
	observe  func(*Outcome) // gets one run at a time
	mutex    sync.Mutex
}

func newTally(limits Limits) *tally {
	t := &tally{
		budget:   search.Budget{Stop: limits.Stop, Failures: limits.Failures, Progress: limits.Progress},
		parallel: limits.Observe,
	}
	if limits.Budget > 0 {
		t.budget.Deadline = time.Now().Add(limits.Budget)
	}
	return t
}

// add counts a run. It returns search.ErrSpent when a limit is reached.
func (t *tally) add(outcome *Outcome) error {
	if t.parallel != nil {
		t.parallel(outcome)
	}
	if t.observe != nil {
		t.mutex.Lock()
		defer t.mutex.Unlock()
		t.observe(outcome)
	}
	return t.budget.Spend(len(outcome.Violations) > 0)
}

// addLast is add for a run that nobody looks at any more, unless it failed.
func (t *tally) addLast(outcome *Outcome) error {
	err := t.add(outcome)
	if len(outcome.Violations) == 0 {
		outcome.Journal.Recycle()
	}
	return err
}

// Counter returns a function that counts what is done, on any goroutine, and tells show; see
// Limits.Progress.
func Counter(show func(done, failed int)) func(failed bool) {
	unlimited := &search.Budget{Progress: show}
	return func(failed bool) { _ = unlimited.Spend(failed) }
}

// Each calls work with the numbers from 0 to n-1 on all cores, in order of the beginning, and waits
// for all.
func Each(n int, work func(i int) error) error { return search.Each(n, work) }
