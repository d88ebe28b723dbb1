package trials

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Swept lists the runs that "go test ./properties" aims at the engine's steps. Each round of them
// follows from the one before, so it has to run them all. The trials carry their workloads and
// plans, which spares a child process that work.
func Swept() []Trial {
	all := savedTrials(sweep.Decisive())
	for s := sweep.New(sweep.Usual); len(s.Cases()) > 0; {
		cases := s.Cases()
		all = append(all, savedTrials(cases)...)
		err := s.Round(func(i int) (*journal.Journal, error) {
			run, err := cases[i].Run(scenarios.Bug{})
			if err != nil {
				return nil, err
			}
			return run.Journal, nil
		})
		if err != nil {
			panic(err) // the sweep is part of the program
		}
	}
	return all
}

func savedTrials(cases []explore.Case) (all []Trial) {
	for _, c := range cases {
		var text strings.Builder
		saved := savedrun.File{Workload: c.Workload, Plan: c.Plan, Seed: c.Seed}
		_ = saved.Write(&text) // a Builder does not fail
		all = append(all, Trial{Saved: text.String()})
	}
	return all
}

func (b *Bench) saved(t Trial) (*Verdict, error) {
	kept, err := savedrun.Read(strings.NewReader(t.Saved))
	if err != nil {
		return nil, err
	}
	return runTrial(t, kept.Workload, kept.Plan, kept.Seed)
}
