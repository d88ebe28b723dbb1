package mutate

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"golang.org/x/tools/go/packages"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/mutate/operators"
	"github.com/fencepost-sim/fencepost/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
)

const command = module + "cmd/simrun/internal/judge"

// bySimulation takes the source apart: what simulated runs go through, and each other package.
func bySimulation(source *operators.Source) (simulated *operators.Source, others []*operators.Source, err error) {
	linked := map[string]bool{}
	if slices.ContainsFunc(source.Packages, func(p operators.Package) bool {
		return strings.HasPrefix(p.Path, module)
	}) {
		loaded, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps, Dir: source.Root}, command)
		if err != nil {
			return nil, nil, err
		}
		packages.Visit(loaded, nil, func(p *packages.Package) { linked[p.PkgPath] = true })
	}
	simulated = source.Only(func(p operators.Package) bool { return linked[p.Path] })
	for _, p := range source.Packages {
		if one := source.Only(func(other operators.Package) bool { return other == p }); !linked[p.Path] && len(one.Mistakes) > 0 {
			others = append(others, one)
		}
	}
	return simulated, others, nil
}

// allTrials lists the runs that judge. Tests take fewer.
var allTrials = trials.All

// simulation judges by simulated runs.
type simulation struct {
	program string
	drawn   int
	hunter  trials.Hunter
	failing []string // runs that fail without a mistake, and say nothing of those with one
}

func (s *simulation) prepare(ctx context.Context, source *operators.Source, say func(string)) error {
	say("building a program with the mutants")
	if err := source.Build(ctx, rewrite.Target{Package: command, Output: s.program, Watched: true}); err != nil {
		return err
	}
	s.hunter = trials.Hunter{Watch: operators.Watch, Command: func(mutation string) *exec.Cmd {
		child := exec.CommandContext(ctx, s.program)
		// there is a process for each core
		child.Env = append(os.Environ(), rewrite.Switch+"="+mutation, "GOMAXPROCS=1")
		return child
	}}
	say("running the baseline")
	failing, err := s.hunter.Survey(ctx, allTrials(s.drawn))
	for _, one := range failing {
		s.failing = append(s.failing, one.Trial.String()+": "+one.Violation)
	}
	return err
}

func (s *simulation) try(ctx context.Context, one *operators.Mistake, budget time.Duration) (trials.Result, error) {
	return s.hunter.Hunt(ctx, one.Name, one.Statement, budget)
}
