package mutate

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"time"

	"golang.org/x/tools/go/packages"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/mutate/operators"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/mutation"
	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
)

const command = module + "cmd/simrun/internal/judge"

// splitByEvaluator splits the source into the packages that simulated runs link, and the others.
func splitByEvaluator(source *operators.Source) (simulated, others *operators.Source, err error) {
	linked := map[string]bool{}
	if slices.ContainsFunc(source.Packages, func(p operators.Package) bool {
		return strings.HasPrefix(p.Path, module)
	}) {
		const mode = packages.NeedName | packages.NeedImports | packages.NeedDeps
		loaded, err := packages.Load(&packages.Config{Mode: mode, Dir: source.Root}, command)
		if err != nil {
			return nil, nil, err
		}
		packages.Visit(loaded, nil, func(p *packages.Package) { linked[p.PkgPath] = true })
	}
	simulated = source.Only(func(p operators.Package) bool { return linked[p.Path] })
	return simulated, source.Only(func(p operators.Package) bool { return !linked[p.Path] }), nil
}

// allTrials is a variable so that tests can run fewer.
var allTrials = func(random int) []trials.Trial { return append(trials.All(random), trials.Swept()...) }

// simulation kills mutants by simulated runs.
type simulation struct {
	program    string
	randomRuns int
	hunter     trials.Hunter
	failing    []string // runs that fail without a mutant, and are left out
}

func (s *simulation) prepare(ctx context.Context, source *operators.Source, say func(string)) error {
	say("building a program with the mutants")
	if err := source.Build(ctx, rewrite.Target{Package: command, Output: s.program, Watched: true}); err != nil {
		return err
	}
	s.hunter = trials.Hunter{Watch: operators.Watch, Command: func(mutant string) *exec.Cmd {
		return mutation.Command(ctx, s.program, mutant)
	}}
	say("running the baseline")
	failing, err := s.hunter.Survey(ctx, allTrials(s.randomRuns))
	for _, one := range failing {
		s.failing = append(s.failing, one.Trial.String()+": "+one.Violation)
	}
	return err
}

func (s *simulation) try(ctx context.Context, one *operators.Mutant, budget time.Duration) (trials.Result, error) {
	return s.hunter.Hunt(ctx, one.Name, one.Statement, budget)
}
