package main

import (
	"errors"
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
)

type replayOptions struct{ campaign.Replay }

func (o *replayOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "replay FILE",
		Short: "Run a saved run again, or inspect its steps",
		Long: `A run saved by this build must repeat exactly. For another build's run, the
plan is run and judged anew. --at, --from, --report and --trace always show
the saved journal.`,
		Example: `  simrun replay run.txt
  simrun replay run.txt --from 300 --to 400`,
		Args:    takes(1, 1, "one file"),
		PreRunE: o.check,
		RunE:    o.run,
	}
	f := flagSet{cmd}
	f.number(&o.At, "at", 0, math.MaxInt32, "show processes, leases and documents after this step")
	f.number(&o.From, "from", 0, math.MaxInt32, "show what changed from this step on")
	f.number(&o.To, "to", 1, math.MaxInt32, "the last step for --from")
	f.text(&o.Trace, "trace", "FILE", "write a trace for Jaeger and Perfetto")
	f.mutant(&o.Mutant)
	f.report(&o.Report)
	f.quiet()
	return cmd
}

func (o *replayOptions) check(cmd *cobra.Command, args []string) error {
	switch given := cmd.Flags().Changed; {
	case given("from") != given("to"), given("at") && given("to"):
		return errors.New("give either --at STEP, or --from STEP with --to STEP")
	case o.To > 0 && o.From >= o.To:
		return fmt.Errorf("--from %d must be less than --to %d", o.From, o.To)
	}
	if o.Mutant == nil && o.At == 0 && o.To == 0 {
		// A source mutant needs a build of its own. The replay reports an unknown name.
		o.Mutant, _ = lookupMutant(savedrun.MutantOf(args[0]))
	}
	return nil
}

func (o *replayOptions) run(cmd *cobra.Command, args []string) error {
	return verdict(o.Run(args[0], cmd.OutOrStdout()))
}

type reportOptions struct {
	to     string
	mutant *mutants.Mutant
}

func (o *reportOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "report DIR|FILE...",
		Short:   "Write reports for saved runs",
		Example: `  simrun report found --to out`,
		Args:    takes(1, math.MaxInt, "folders or files with saved runs"),
		RunE:    o.run,
	}
	f := flagSet{cmd}
	f.text(&o.to, "to", "DIR", "output folder (default: the first DIR, or fencepost-report)")
	f.mutant(&o.mutant)
	f.quiet()
	return cmd
}

func (o *reportOptions) run(cmd *cobra.Command, args []string) error {
	return verdict(campaign.ReportSaved(args, o.to, o.mutant, cmd.OutOrStdout()))
}
