package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/mutate"
)

type mutateOptions struct {
	mutate.Options
	minScore int
	json     bool
}

func (o *mutateOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "mutate [PACKAGE...]",
		Short: "Run mutation testing on Go packages",
		Long: `Your packages are judged by their tests. The engine's packages, the default,
are judged by simulated runs first. It needs the go command.`,
		Example: `  simrun mutate ./billing
  simrun mutate --sample 100 --least 80 ./...`,
		RunE: o.run,
	}
	f := flagSet{cmd}
	o.define(f)
	f.quiet()
	return cmd
}

func (o *mutateOptions) define(f flagSet) {
	o.Options = mutate.Options{Seed: 1, Runs: 500, Budget: 5 * time.Second, Tests: true}
	f.text(&o.Only, "only", "TEXT", "only mutants with this in their name, or at FILE or FILE:LINE")
	f.number(&o.Sample, "sample", 1, maxRuns, "size of a random sample")
	f.seed(&o.Seed, "random seed of the sample")
	f.duration(&o.Budget, "budget", "time limit for each mutant")
	f.number(&o.Runs, "runs", 1, maxRuns, "random runs among the simulated ones")
	f.text(&o.Equivalent, "equivalent", "FILE", "list of equivalent mutants to leave out")
	f.number(&o.minScore, "least", 0, 100, "fail if a lower percentage is killed")
	f.toggle(&o.Tests, "tests", "run tests on the survivors of the simulation")
	f.json(&o.json)
}

func (o *mutateOptions) run(cmd *cobra.Command, args []string) error {
	ctx, stop := untilStopped(cmd.Context())
	defer stop()
	context.AfterFunc(ctx, stop)
	o.Packages = args
	score, err := mutate.Run(ctx, o.Options, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	holds := score.Percent >= float64(o.minScore) && len(score.Failing) == 0 && !score.Interrupted
	if o.json {
		return verdict(holds, campaign.WriteJSON(cmd.OutOrStdout(), score))
	}
	_, err = fmt.Fprint(cmd.OutOrStdout(), score)
	return verdict(holds, err)
}
