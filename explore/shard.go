package explore

import (
	"errors"
	"fmt"
	"slices"
)

// Shard is one of several equal parts of a search, for a machine of its own. The zero value is all
// of it.
type Shard struct {
	Number int // from 0
	Of     int
}

// ErrShards is wrapped by errors about shards that do not make up a search.
var ErrShards = errors.New("explore: shards")

// Merge puts together what the shards have found: the same as if the search had been made at once,
// unless a limit cut one of them short. Runs that failed are made again.
func (r Random) Merge(shards []*Search) (*Search, error) {
	whole := &Search{Covered: NewCovered(), Complete: true}
	for _, part := range shards {
		whole.add(part)
		whole.Complete = whole.Complete && part.Complete
		whole.Failed = append(whole.Failed, part.Failed...)
	}
	slices.Sort(whole.Failed)
	if whole.Complete && whole.Runs != r.Runs {
		return nil, fmt.Errorf("%w: they have %d runs together; the search has %d", ErrShards, whole.Runs, r.Runs)
	}
	for _, number := range whole.Failed {
		c := r.Case(number)
		outcome, err := Load{c.Workload, r.Bug}.Run(c.Plan, c.Seed, nil)
		if err != nil {
			return nil, err
		}
		if len(outcome.Violations) == 0 {
			return nil, fmt.Errorf("%w: run %d fails in its shard, and not here: another version?", ErrShards, number)
		}
		whole.keep(seen(Load{c.Workload, r.Bug}, outcome).Failures)
	}
	return whole, nil
}
