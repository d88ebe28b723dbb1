package trials

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/regressions"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
)

// Swept lists the runs that "go test ./properties" aims at the engine's steps. Finding them takes a
// whole sweep, which a child process is spared.
func Swept() []Trial {
	kills, unread := Kept(regressions.Kills)
	cases, err := sweep.New(sweep.Usual).All()
	if err := errors.Join(unread, err); err != nil {
		panic(err) // both are part of the program
	}
	return Saved(append(kills, cases...))
}

// Kept returns the saved runs whose names match a pattern of package regressions.
func Kept(pattern string) (cases []explore.Case, err error) {
	names, err := fs.Glob(regressions.Files, pattern)
	for _, name := range names {
		kept, err := ReadRegression(name)
		if err != nil {
			return nil, err
		}
		cases = append(cases, explore.Case{Workload: kept.Workload, Plan: kept.Plan, Seed: kept.Seed})
	}
	return cases, err
}

// OfMutants returns the run that shows each named mutant.
func OfMutants() (cases []explore.Case) {
	for _, m := range mutants.All {
		c := explore.Case{Workload: m.Workload, Plan: faults.Plan{Faults: m.Faults}, Seed: 1}
		if m.Known != 0 {
			c.Plan.Schedule = faults.Seeded
			c.Seed = m.Known
		}
		cases = append(cases, c)
	}
	return cases
}

// Known returns every run that has exposed a bug, planted or real.
func Known() ([]explore.Case, error) {
	bugs, err := Kept(regressions.Bugs)
	kills, unread := Kept(regressions.Kills)
	return slices.Concat(OfMutants(), bugs, kills), errors.Join(err, unread)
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
