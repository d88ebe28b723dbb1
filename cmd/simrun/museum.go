package main

import (
	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
)

type museumOptions struct{ campaign.Museum }

func (o *museumOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "museum [NAME]",
		Short: "Reproduce public bugs of job queues",
		Long:  `Without a name, it runs the faulty and the fixed version of every bug.`,
		Example: `  simrun museum
  simrun museum --runs 100`,
		Args: takes(0, 1, "one name"),
		RunE: o.run,
	}
	f := flagSet{cmd}
	o.Seed, o.Runs = 1, 1
	f.toggle(&o.Fixed, "fixed", "run the fixed version")
	f.seed(&o.Seed, "random seed")
	f.number(&o.Runs, "runs", 1, maxRuns, "number of consecutive seeds")
	f.json(&o.JSON)
	f.report(&o.Report)
	f.quiet()
	return cmd
}

func (o *museumOptions) run(cmd *cobra.Command, args []string) error {
	return verdict(o.Run(operand(args, ""), cmd.OutOrStdout()))
}
