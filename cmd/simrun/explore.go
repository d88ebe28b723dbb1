package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
)

type exploreOptions struct{ campaign.Search }

func (o *exploreOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "explore",
		Short: "Search for runs that violate an invariant",
		Long:  strategyHelp(),
		Example: `  simrun explore --budget 60s
  simrun explore --strategy pct --runs 1000 --shard 0/4 > 0.json`,
		Args:    noArguments,
		PreRunE: o.check,
		RunE:    o.run,
	}
	f := flagSet{cmd}
	o.define(f)
	f.quiet()
	return cmd
}

func strategyHelp() string {
	help := "Failures are shrunk and saved, which can take a minute beyond --budget.\n" +
		"Ctrl-C prints the results so far.\n\nStrategies:\n"
	for _, s := range campaign.Strategies {
		help += fmt.Sprintf("  %-11s %s\n", s.Name, s.Does)
	}
	return help + fmt.Sprintf("  %-11s the same as crashes\n", "exhaustive")
}

func (o *exploreOptions) define(f flagSet) {
	o.Search = campaign.Search{Strategy: "random", Runs: 10000, Seed: 1, Save: "found"}
	o.Limits.Failures = 20 // further ones are mostly duplicates
	f.text(&o.Strategy, "strategy", "S", "search strategy", campaign.Strategies.Names()...)
	f.number(&o.Runs, "runs", 1, maxRuns, "maximum runs of random, pct and coverage")
	f.number(&o.Depth, "depth", 1, 5, "exhaustive: crashes a run (default 2); pct: bug depth (default 3)")
	f.seed(&o.Seed, "random seed")
	f.duration(&o.Limits.Budget, "budget", "time limit; without --runs and --shard, the search uses all of it")
	f.custom("shard", "I/N", "", `run part I (from 0) of N, and print it for "simrun merge"`, o.SetShard)
	f.text(&o.Save, "save", "DIR", "folder for failing runs")
	f.text(&o.Assertions, "assertions", "FILE", "write assertions in the Antithesis SDK's format")
	f.mutant(&o.Mutant)
	f.json(&o.JSON)
	f.report(&o.Report)
}

func (o *exploreOptions) check(cmd *cobra.Command, _ []string) error {
	if o.Limits.Budget > 0 && o.Shard.Of == 0 && !cmd.Flags().Changed("runs") {
		o.Runs = maxRuns
	}
	return o.Check()
}

func (o *exploreOptions) run(cmd *cobra.Command, _ []string) error {
	ctx, stop := untilStopped(cmd.Context())
	defer stop()
	context.AfterFunc(ctx, stop) // a second Ctrl-C does not wait for shrinking
	if o.Shard.Of > 0 {
		return verdict(o.RunShard(ctx, commandLine(cmd), cmd.OutOrStdout(), cmd.ErrOrStderr()))
	}
	return verdict(o.Run(ctx, cmd.OutOrStdout(), cmd.ErrOrStderr()))
}

func parseExplore(line []string) (*campaign.Search, error) {
	var o exploreOptions
	return &o.Search, parse(o.command(), line)
}

type mergeOptions struct {
	explore exploreOptions
	patches string
}

func (o *mergeOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "merge FILE...",
		Short:   "Combine the shards of a search",
		Example: `  simrun merge 0.json 1.json --report out`,
		Args:    takes(1, math.MaxInt, "the files that explore or stress has written with --shard"),
		RunE:    o.run,
	}
	f := flagSet{cmd}
	o.explore.define(f)
	f.Flags().VisitAll(func(flag *pflag.Flag) { // the others come from the files
		flag.Hidden = !slices.Contains([]string{"save", "assertions", "json", "report"}, flag.Name)
	})
	f.text(&o.patches, "patches", "FOLDER", "for stress: write a reproducer for each cause")
	f.quiet()
	return cmd
}

func (o *mergeOptions) run(cmd *cobra.Command, args []string) error {
	files, err := textfile.ReadAll(args, textfile.Recording)
	if err != nil {
		return err
	}
	if stress.IsShard(files[0]) {
		return mergeStress(cmd, files, stressOutput{json: o.explore.JSON}, o.explore.Report, o.patches)
	}
	shards, err := campaign.ParseShards(files)
	if err != nil {
		return err
	}
	line := slices.Clone(shards[0].Args)
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if flag.Changed {
			line = append(line, "--"+flag.Name+"="+flag.Value.String())
		}
	})
	search, err := parseExplore(line)
	if err != nil {
		return err
	}
	if search.Mutant != nil && !planting.Here(search.Mutant) {
		return delegateMerge(cmd, search, files)
	}
	search.Merge(shards)
	return verdict(search.Run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr()))
}

// delegateMerge gives the mutant's program a copy of each shard that has come from a pipe.
func delegateMerge(cmd *cobra.Command, search *campaign.Search, files []textfile.File) error {
	folder, err := os.MkdirTemp("", "fencepost-shards-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder)
	line := slices.Clone(commandLine(cmd))
	for i, file := range files {
		if info, err := os.Stat(file.Path); err == nil && info.Mode().IsRegular() {
			continue
		}
		copied := filepath.Join(folder, fmt.Sprint(i, ".json"))
		if err := os.WriteFile(copied, []byte(file.Text), 0o600); err != nil {
			return err
		}
		line[slices.Index(line, file.Path)] = copied
	}
	return delegate(cmd, line, search.Mutant)
}
