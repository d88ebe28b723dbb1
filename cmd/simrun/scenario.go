package main

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func listCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the engine's scenarios",
		Example: `  simrun list`,
		Args:    noArguments,
		RunE:    list,
	}
}

func list(cmd *cobra.Command, _ []string) error {
	var b strings.Builder
	for _, s := range scenarios.All {
		fmt.Fprintf(&b, "%-28s %s\n", s.Name, s.Title)
	}
	b.WriteString("\nEach in these variants (--variant):\n")
	for _, v := range scenarios.Variants() {
		fmt.Fprintf(&b, "  %s\n", v)
	}
	_, err := io.WriteString(cmd.OutOrStdout(), b.String())
	return err
}

type scenarioOptions struct {
	campaign.Scenario
	name, variant, guard, through string
}

func (o *scenarioOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run --scenario NAME",
		Short: "Simulate a scenario and check the invariants",
		Long:  `The word "run" is optional. The same seed always gives the same run.`,
		Example: `  simrun --scenario crash-after-side-effect
  simrun --scenario failover --variant all --runs 100`,
		Args:    o.noOperand,
		PreRunE: o.check,
		RunE:    o.run,
	}
	f := flagSet{cmd}
	o.define(f)
	f.quiet()
	return cmd
}

func (o *scenarioOptions) define(f flagSet) {
	o.Seed, o.Runs, o.variant, o.through = 1, 1, scenarios.DefaultVariant.String(), "model"
	f.text(&o.name, "scenario", "NAME", `see "simrun list"`, scenarioNames()...)
	f.text(&o.variant, "variant", "V", `a configuration from "simrun list", or all`)
	f.text(&o.guard, "guard", "G", "idempotency guard: none, redis, mongodb, postgres or postgres-claim-alone")
	f.seed(&o.Seed, "random seed")
	f.number(&o.Runs, "runs", 1, maxRuns, "number of consecutive seeds")
	f.text((*string)(&o.Schedule), "schedule", "S", "task order: listed (FIFO; default for one run), "+
		"seeded (random; default for many), slow (random, with delays) or priorities (PCT)")
	f.text(&o.through, "through", "WAY", "model, or driver to use the official MongoDB driver")
	f.text(&o.Save, "save", "FILE", "save the run, or the first failure of many")
	f.text(&o.Trace, "trace", "FILE", "write a trace for Jaeger and Perfetto")
	f.toggle(&o.Verbose, "verbose", "show every command and reply")
	f.json(&o.JSON)
	f.report(&o.Report)
}

func (o *scenarioOptions) run(cmd *cobra.Command, _ []string) error {
	return verdict(o.Run(cmd.OutOrStdout(), cmd.ErrOrStderr()))
}

// noOperand takes a single operand for the scenario's name, and says where that belongs.
func (o *scenarioOptions) noOperand(cmd *cobra.Command, args []string) error {
	err := noArguments(cmd, args)
	if len(args) == 1 && o.name == "" {
		return fmt.Errorf("%w; to name the scenario, give --scenario %s", err, args[0])
	}
	return err
}

func (o *scenarioOptions) check(_ *cobra.Command, _ []string) (err error) {
	if o.name == "" {
		return errors.New(`--scenario NAME is missing; "simrun list" shows all`)
	}
	r := &o.Scenario
	if r.Scenario, err = scenarios.Lookup(o.name); err != nil {
		if hint := suggestion(o.name, scenarioNames()); hint != "" {
			return fmt.Errorf("--scenario %q%s \"simrun list\" shows all", o.name, hint)
		}
		return err
	}
	if r.Variants, err = parseVariants(o.variant); err != nil {
		return err
	}
	if r.Runs*len(r.Variants) > maxRuns {
		return fmt.Errorf("--runs %d in %d variants exceeds the limit of %d runs", r.Runs, len(r.Variants), maxRuns)
	}
	if r.Seed+uint64(r.Runs-1) < r.Seed {
		return fmt.Errorf("--seed %d with --runs %d goes beyond the largest seed, %d", r.Seed, r.Runs, uint64(math.MaxUint64))
	}
	if o.guard != "" {
		if r.Guard, err = scenarios.ParseGuard(o.guard); err != nil {
			return fmt.Errorf("--guard: %w", err)
		}
	}
	if r.Through, err = scenarios.ParseThrough(o.through); err != nil {
		return err
	}
	switch {
	case r.Schedule == "" && r.Many():
		r.Schedule = faults.Seeded
	case r.Schedule == "":
		r.Schedule = faults.Listed
	}
	if err := r.Scenario.Plan(scenarios.DefaultVariant, r.Schedule).Validate(); err != nil {
		return fmt.Errorf("--schedule: %v", err)
	}
	if err := checkWritable(r.Save); err != nil {
		return fmt.Errorf("--save: %w", err)
	}
	if r.Trace != "" && r.Many() {
		return fmt.Errorf("--trace is of one run; got --runs %d in %d variants", r.Runs, len(r.Variants))
	}
	if err := checkWritable(r.Trace); err != nil {
		return fmt.Errorf("--trace: %w", err)
	}
	return nil
}

// checkWritable detects an unwritable file before a long run, not after it. It removes the file if
// it had to create it.
func checkWritable(path string) error {
	if path == "" {
		return nil
	}
	info, statErr := os.Lstat(path)
	if statErr == nil {
		if info.Mode()&os.ModeSymlink != 0 {
			info, statErr = os.Stat(path)
			if statErr != nil {
				return fmt.Errorf("%s is a link to nothing", path)
			}
		}
		if !info.Mode().IsRegular() {
			return fmt.Errorf("%s is not a regular file", path)
		}
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	if err := file.Close(); err != nil || statErr == nil {
		return err
	}
	return os.Remove(path)
}

func parseVariants(text string) ([]scenarios.Variant, error) {
	if text == "all" {
		return scenarios.Variants(), nil
	}
	variant, err := scenarios.ParseVariant(text)
	return []scenarios.Variant{variant}, err
}

func scenarioNames() (names []string) {
	for _, s := range scenarios.All {
		names = append(names, s.Name)
	}
	return names
}
