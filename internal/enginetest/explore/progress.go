package explore

import (
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// Limits bounds an exploration. The zero value of a field sets no bound.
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

// tally passes runs to the observers, and charges them to the budget.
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

// addLast is add for the last use of a run: it recycles the journal unless the run failed.
func (t *tally) addLast(outcome *Outcome) error {
	err := t.add(outcome)
	if len(outcome.Violations) == 0 {
		outcome.Journal.Recycle()
	}
	return err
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
