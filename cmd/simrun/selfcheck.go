package main

import (
	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/scenarios"
)

type selfcheckOptions struct {
	runs int
	seed uint64
	with string
}

func (o *selfcheckOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "selfcheck",
		Short:   "Check that the simulation is deterministic",
		Long:    `The same random runs must give the same journals in different processes.`,
		Example: `  simrun selfcheck --runs 30 --with ./simrun-race`,
		Args:    noArguments,
		RunE:    o.run,
	}
	f := flagSet{cmd}
	o.runs, o.seed = 200, 1
	f.number(&o.runs, "runs", 1, maxRuns, "number of runs")
	f.seed(&o.seed, "random seed")
	f.text(&o.with, "with", "FILE", "also compare with this build of simrun")
	f.quiet()
	return cmd
}

func (o *selfcheckOptions) run(cmd *cobra.Command, _ []string) error {
	return verdict(campaign.Selfcheck(o.seed, o.runs, o.with, cmd.OutOrStdout(), cmd.ErrOrStderr()))
}

// injectedBug lets tests add nondeterminism to the children of selfcheck.
var injectedBug scenarios.Bug

func selfcheckChildCommand() *cobra.Command {
	return &cobra.Command{
		Use: "testify", Hidden: true, DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			return campaign.SelfcheckChild(args, injectedBug, cmd.OutOrStdout())
		},
	}
}
