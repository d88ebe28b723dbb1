package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/gate"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/chaos"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/revision"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

type gateOptions struct {
	init   bool
	strict bool
	report string
	// deployedFrom replaces servicetest.Service.DeployedFrom.
	deployedFrom string
}

func (o *gateOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "gate [FILE]",
		Short: "Run the checks in fencepost.yaml, for CI",
		Long: `Exit status: 0 passed, 1 failed, 2 could not run.

Each section of the file runs one command, and its keys are that command's
flags. The last three sections check Fencepost's own engine.
` + gate.Help("tests", "simrun test") + gate.Help("stress", "simrun stress") + gate.Help("chaos", "simrun chaos") +
			gate.Help("table", "simrun table") + gate.Help("scenarios", "simrun --scenario") + gate.Help("search", "simrun explore") +
			`  mutants     "simrun mutants": a list of names, or all. A mutant that can be
              built only in a clone of Fencepost is skipped elsewhere

A table runs real processes, so it needs worker or mongodb.
The keys report and strict stand outside the sections. exercised is the minimum
number of runs that exercise each invariant: one number, or a mapping like
{all: 1, I3: 100}. A list of one value needs no brackets. The file may have
1 MiB, and 1,000 items in a list.`,
		Example: `  simrun gate --init
  simrun gate --report out`,
		Args: takes(0, 1, "one file"),
		RunE: o.run,
	}
	f := flagSet{cmd}
	f.toggle(&o.init, "init", "write a commented gate file")
	f.toggle(&o.strict, "strict", "fail on anything incomplete or skipped")
	f.text(&o.deployedFrom, "deployed-from", "revision", "the commit in production, for tests that set DeployedFrom")
	f.report(&o.report)
	f.quiet()
	return cmd
}

func (o *gateOptions) run(cmd *cobra.Command, args []string) error {
	ctx, stop := untilStopped(cmd.Context())
	defer stop()
	path := operand(args, gate.DefaultFile)
	if o.init {
		if err := gate.Init(path); err != nil {
			return err
		}
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s is written. Review it, then run: %s\n", path, shell.Simrun("gate", path))
		return err
	}
	if o.report != "" { // its flag looks after the folder
		return o.check(ctx, cmd, path)
	}
	return withReport(cmd, gate.ReportFolder(path), func() error { return o.check(ctx, cmd, path) })
}

func (o *gateOptions) check(ctx context.Context, cmd *cobra.Command, path string) error {
	g, err := gate.Read(path, gateCommands)
	if err != nil {
		return err
	}
	g.Report, g.Strict = cmp.Or(o.report, g.Report), o.strict || g.Strict
	if o.deployedFrom != "" { // both the build and the tests read it
		if err := os.Setenv(revision.Variable, o.deployedFrom); err != nil {
			return err
		}
	}
	return verdict(g.Run(ctx, cmd.OutOrStdout(), cmd.ErrOrStderr()))
}

var gateCommands = gate.Commands{
	Search: parseExplore,
	Scenario: func(line []string) (*campaign.Scenario, error) {
		var o scenarioOptions
		return &o.Scenario, parse(o.command(), line)
	},
	Stress: func(line []string) (*stress.Config, error) {
		var o stressOptions
		return &o.Config, parse(o.command(), joinPairs(line))
	},
	Table: func(line []string) (*chaos.Table, error) {
		var o tableOptions
		o.real.Known.IsOfGate = true
		err := parse(o.command(), joinPairs(line))
		if err == nil && o.real.MongoDB == "" {
			err = errors.New("a table of the gate runs real processes; give it worker or mongodb")
		}
		return &o.real, err
	},
	Chaos: func(line []string) (*chaos.Config, error) {
		var o chaosOptions
		o.Known.IsOfGate = true
		return &o.Config, parse(o.command(), joinPairs(line))
	},
}

// joinPairs writes each flag with its value as one word: a switch takes its value only after "=".
func joinPairs(line []string) (joined []string) {
	for pair := range slices.Chunk(line, 2) {
		joined = append(joined, strings.Join(pair, "="))
	}
	return joined
}
