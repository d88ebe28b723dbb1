package chaos

// Workers may run one job twice without any fault, as when their claim is not atomic. The runs
// without faults are then no reference, so they are compared with the runs of a single worker.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/reports"
)

// repeatedJob is a run without faults that has doubled what a single worker does.
type repeatedJob struct {
	round  *player.Round
	checks []reports.Check
}

// findRepeatedJob returns nil if no round has one. Workers with different commands may have
// different roles, and so cannot be compared with one of them.
func (s *service) findRepeatedJob(rounds []*player.Round) (*repeatedJob, error) {
	i := slices.IndexFunc(rounds, func(round *player.Round) bool { return s.life.HasSharedEffect(round.Trace) })
	if i < 0 || s.queue == nil || len(s.Service.Workers) > 1 || s.Database != "" {
		return nil, nil
	}
	config := *s.Config
	config.Plan.Workers = 1
	pool, err := config.openPool(s.pool.ctx, s.pool.options)
	if err != nil {
		return nil, err
	}
	defer pool.close()
	alone := &service{Config: &config, pool: pool, queue: pool.first.Queue()}
	samples, err := alone.sample(1)
	if err != nil {
		return nil, err
	}
	var runs []player.Data
	for _, round := range samples {
		runs = append(runs, round.Data)
	}
	harms := slices.DeleteFunc(newReference(runs, s.Service.Ignored, s.life).compare(rounds[i].Data), func(h harm) bool {
		return h.kind != doubled || slices.Contains(s.life.Queue, h.source)
	})
	if len(harms) == 0 {
		return nil, nil
	}
	return &repeatedJob{rounds[i], dataChecks(harms)}, nil
}

// reportRepeatedJob makes that run the only row of a table.
func (t *Table) reportRepeatedJob(service *service, result *TableReport) {
	trial := player.Sample(1, false)
	row := t.rowReport(trial.Name)
	row.life = service.life
	row.judgeRow(trial, service.repeated.round, service.repeated.checks)
	result.Reports = []*Report{row}
	result.addRows("service", nil)
	rest := t.newReport()
	rest.Result.Name = "the faults"
	rest.isSummary = true
	rest.inconclusive("none was injected, since several workers run one job even without a fault; " +
		"if only one process of your service ever runs, give --workers 1")
	result.Reports = append(result.Reports, rest)
}
