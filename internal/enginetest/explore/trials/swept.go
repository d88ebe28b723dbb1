package trials

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
)

// Swept lists the runs that "go test ./properties" aims at the engine's steps. Finding them takes a
// whole sweep, which a child process is spared.
func Swept() []Trial {
	cases, err := sweep.New(sweep.Usual).All()
	if err != nil {
		panic(err) // the sweep is part of the program
	}
	return Saved(append(sweep.Decisive(), cases...))
}

// Saved returns a trial for each case, which carries the case as the text of a saved run.
func Saved(cases []explore.Case) (all []Trial) {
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
