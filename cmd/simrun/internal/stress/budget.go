package stress

// How the tests share the budget. Each test gets a short first slice while the packages are built.
// Then the test that has had the least time for its weight gets the next slice.

import (
	"cmp"
	"slices"
	"time"
)

const (
	// firstLookShare and raceShare are the parts of the budget for first slices and for data races.
	firstLookShare, raceShare = 0.3, 0.2
	// longestFirstSlice lets every test have its turn early, however large the budget is.
	longestFirstSlice = time.Second
	// shortestSlice is worth the start of a process. longestSlice bounds what an interruption
	// loses.
	shortestSlice, longestSlice = 300 * time.Millisecond, 10 * time.Second
	// Shrinking may overrun the budget by a quarter, and confirming by a half. These are the least
	// overruns, for short budgets.
	leastShrinking, leastConfirming = 5 * time.Second, 15 * time.Second
	// longestShrinking is the most for the failures of one slice.
	longestShrinking = 20 * time.Second
)

// budget is the clock of a search. During the first slices it only counts what those have spent,
// since builds and first runs come on top. After that it follows the wall clock.
type budget struct {
	total time.Duration
	cores int
	now   func() time.Time

	charged time.Duration
	// since is when the clock began to follow the wall clock. It is zero while it does not.
	since time.Time
}

func (b *budget) used() time.Duration {
	if b.since.IsZero() {
		return b.charged
	}
	return b.charged + b.now().Sub(b.since)
}

// left returns the time until a part of the budget is spent.
func (b *budget) left(part float64) time.Duration {
	return max(0, time.Duration(part*float64(b.total))-b.used())
}

// charge counts the time that some of the cores have spent while the clock stood still.
func (b *budget) charge(spent time.Duration, cores int) {
	b.charged += max(0, spent) * time.Duration(cores) / time.Duration(b.cores)
}

func (b *budget) start() { b.since = b.now() }

func (b *budget) stop() {
	b.charged = b.used()
	b.since = time.Time{}
}

// forgiveBeyond sets the clock back to a part of the budget, if it is beyond that.
func (b *budget) forgiveBeyond(part float64) {
	b.charged -= max(0, b.used()-time.Duration(part*float64(b.total)))
}

// firstSlice returns the time for a test's first slice. The packages get equal parts, since the
// tests of later packages are not known yet.
func (b *budget) firstSlice(packages, testsOfPackage int) time.Duration {
	all := time.Duration(firstLookShare * float64(b.total) * float64(b.cores))
	return min(all/time.Duration(packages*testsOfPackage), longestFirstSlice, b.left(firstLookShare))
}

// forShrinking returns the time that a slice gets for shrinking, if it finds a failure.
func (b *budget) forShrinking() time.Duration {
	const least = 100 * time.Millisecond
	extra := max(b.total/4, leastShrinking)
	return max(least, min(extra, longestShrinking, b.total+extra-b.used()))
}

// forConfirming returns the time that remains for real runs.
func (b *budget) forConfirming() time.Duration {
	return max(0, b.total+max(b.total/2, leastConfirming)-b.used())
}

// weight is a test's claim on the budget.
func (t *Test) weight() float64 {
	state := &t.plain.state
	weight := 1.0
	if state.NewPairs() > 0 {
		weight *= 2 // its search still reaches new orders
	}
	if t.reachesChange {
		weight *= 4
	}
	if !state.Concurrent && state.Rounds > 0 {
		weight /= 4
	}
	if t.Fails() {
		weight /= 4 // it fails the command already
	}
	return weight
}

// nextSlice chooses among the open tests, and returns the time for its slice. left is the time
// until the search ends, and workers the number of slices at once. It returns nil if every open
// test is running.
func nextSlice(open []*Test, race bool, left time.Duration, workers int) (*Test, time.Duration) {
	weights := map[*Test]float64{}
	sum := 0.0
	for _, t := range open {
		weights[t] = t.weight()
		sum += weights[t]
	}
	waiting := slices.DeleteFunc(slices.Clone(open), func(t *Test) bool { return t.progress(race).running })
	if len(waiting) == 0 {
		return nil, 0
	}
	next := slices.MinFunc(waiting, func(a, b *Test) int {
		return cmp.Or(
			cmp.Compare(float64(a.progress(race).spent)/weights[a], float64(b.progress(race).spent)/weights[b]),
			cmp.Compare(weights[b], weights[a]),
		)
	})
	// It gets only half of its share now, so that time which others leave unused is shared later.
	slice := time.Duration(float64(left) * float64(workers) * weights[next] / sum / 2)
	if next.progress(race).spent > 0 {
		slice = max(slice, shortestSlice)
	}
	return next, min(slice, longestSlice, left)
}
