package study

// Workers may run one job twice without any fault, as when their claim is not atomic. The runs
// without faults are then no reference, so they are compared with the runs of a single worker.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/reports"
)

// Repeated is a run without faults that has doubled what a single worker does.
type Repeated struct {
	Round  *player.Round
	Checks []reports.Check
}

// findRepeatedJob returns nil if no round has one. Workers with different commands may have
// different roles, and so cannot be compared with one of them.
func (s *Study) findRepeatedJob(rounds []*player.Round) (*Repeated, error) {
	q := s.Queue()
	i := slices.IndexFunc(rounds, func(round *player.Round) bool { return q.HasSharedEffect(round.Trace) })
	if i < 0 || q.IsProtocol() || len(s.options.Service.Workers) > 1 || s.options.Database != "" {
		return nil, nil
	}
	options := s.options
	options.Workers = 1
	alone, err := options.openPool(s.pool.ctx, s.profile)
	if err != nil {
		return nil, err
	}
	defer alone.close()
	alone.isSingleUse.Store(s.pool.isSingleUse.Load())
	usual, err := s.sample(alone, 1)
	if err != nil {
		return nil, err
	}
	checks := s.referenceFrom(usual).Repeats(rounds[i].Data)
	if len(checks) == 0 {
		return nil, nil
	}
	return &Repeated{rounds[i], checks}, nil
}
