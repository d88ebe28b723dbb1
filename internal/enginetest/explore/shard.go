package explore

import (
	"errors"
	"fmt"
	"slices"
)

// Shard is one of several equal parts of a search, each of which can run on its own machine. The
// zero value is the whole search.
type Shard struct {
	Number int // from 0
	Of     int
}

// ErrShards is wrapped by errors about shards that do not make up a search.
var ErrShards = errors.New("explore: shards")

// Merge combines the results of all shards. The result equals that of an unsharded search, unless a
// limit cut a shard short. Failed runs are replayed.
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
		outcome, err := Load{c.Workload, r.Bug}.Run(c.Plan, c.Seed)
		if err != nil {
			return nil, err
		}
		if len(outcome.Violations) == 0 {
			return nil, fmt.Errorf("%w: run %d fails in its shard, and not here: another version?", ErrShards, number)
		}
		whole.keep(summarize(Load{c.Workload, r.Bug}, outcome).Failures)
	}
	return whole, nil
}
