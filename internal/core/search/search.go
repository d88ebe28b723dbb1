// Package search chooses, shards and shrinks plans. It knows nothing of what they run on: the
// caller runs a plan, and package injection says where each fault applies. The only kinds of fault
// that it names are those that choose a schedule of goroutines.
//
// A [Searcher] tries one sequence of plans for a seed. Four sources take turns in it:
//
//   - single faults: each one at each site of the fault-free run, crashes first (order.go);
//   - follow-ups: a second fault where a single one has led (followups.go);
//   - random schedules, with up to two faults and with noise (random.go);
//   - runs with many faults, of a random subset of the kinds (swarm.go).
//
// Their shares are fixed, and the budget only says where to stop. So more time only finds more. The
// search is complete when the single faults are tried and each other source has had its quota.
// Shards take the plans of each source in turn, and follow up their own single faults. tuning.go
// has the constants.
//
// The engine's search also chooses workloads. It numbers its random cases as a [Strategy].
package search

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/fencepost-sim/fencepost/faults"
)

// Trial is the plan and seed that determine a run of a given subject.
type Trial struct {
	Plan faults.Plan
	Seed uint64
}

// Shard is one of several equal parts of a search. The zero value is the whole.
type Shard struct {
	Number int // from 0
	Of     int
}

// Has reports whether the case with the number belongs to the shard.
func (s Shard) Has(number int) bool { return number%max(1, s.Of) == s.Number }

// Share is how many of count cases belong to the shard.
func (s Shard) Share(count int) int {
	of := max(1, s.Of)
	return (count - s.Number + of - 1) / of
}

// Each calls work with the numbers from 0 to n-1 on all cores, and starts none after an error.
func Each(n int, work func(i int) error) (first error) {
	var workers sync.WaitGroup
	var next atomic.Int64
	var failed sync.Once
	for range min(n, runtime.GOMAXPROCS(0)) {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if err := work(i); err != nil {
					next.Store(int64(n))
					failed.Do(func() { first = err })
				}
			}
		})
	}
	workers.Wait()
	return first
}
