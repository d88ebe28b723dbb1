package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/stress"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	core "github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/reports"
)

type stressOptions struct {
	stress.Config
	stressOutput
	// log and failure are the values of --from and --failure.
	log, failure string
}

func (o *stressOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "stress [packages]",
		Short: "Run your unchanged tests under many schedules",
		Long: `It needs no import and changes no file. A test fails, depends on timing, or
is not simulated. Only the first makes the exit status 1. A test that fails
also runs for real, as in go test, to confirm that.

--from and --failure look for one failure: the status is 1 if it is reproduced.
--against compares with a git revision: the status is 1 if a failure is new, or
if the given one remains. The check of a change runs every test that it searches
under the race detector too, on top of the budget.`,
		Example: `  simrun stress ./...
  simrun stress --from ci.log
  simrun stress --from ci.log --against HEAD
  simrun stress --against origin/main --report out ./...
  simrun stress -race -run TestPool --budget 5m ./pool`,
		PreRunE: o.check,
		RunE:    o.run,
	}
	o.define(flagSet{cmd})
	return cmd
}

// stressOutput has the flags that choose what is printed.
type stressOutput struct{ json, verbose, timing bool }

func (o *stressOptions) define(f flagSet) {
	o.Budget, o.Timeout, o.Seed = time.Minute, time.Minute, 1
	f.duration(&o.Budget, "budget", "real time for all tests together, after the build")
	f.custom("timeout", "D", "1m0s", "real time that one test may take beyond its share; 0 for no limit", o.setTimeout)
	f.duration(&o.Margin, "margin", "fail a test that a shorter pause breaks")
	f.toggle(&o.Faults, "faults", "also inject errors of files and sockets")
	f.seed(&o.Seed, "the first seed")
	f.text(&o.log, "from", "LOG", "reproduce the failure in a log of go test; - reads standard input")
	f.text(&o.failure, "failure", "TEXT", "reproduce the failure with this part of a message, or at this file:line")
	f.text(&o.Against, "against", "REVISION", "compare the working tree with a git revision")
	f.custom("shard", "I/N", "", `search part I (from 0) of N, and print it for "simrun merge"`, o.setShard)
	f.toggle(&o.Race, "race", "look for data races in every run")
	f.toggle(&o.NoRace, "no-race", "do not build again to look for data races")
	f.toggle(&o.NoRealRuns, "no-real-runs", "never run a test outside the simulation")
	f.toggle(&o.timing, "timing", "list every test that depends on timing")
	f.text(&o.Patches, "patches", "FOLDER", "write a reproducer for each cause")
	f.toggle(&o.AllTogether, "together", "run the tests of a package in one process")
	f.toggle(&o.json, "json", "print the events of go test -json")
	f.Flags().BoolVarP(&o.verbose, "verbose", "v", false, "list every test")
	f.toggle(&o.Keep, "keep", "save failing plans in testdata/simtest")
	f.report(&o.Report)
	f.custom("arg", "FLAG", "", "a flag of the test itself; may be repeated", func(arg string) error {
		o.Args = append(o.Args, arg)
		return nil
	})
	o.defineGoTestFlags(f)
	o.defineReplayFlags(f)
}

func (o *stressOptions) defineGoTestFlags(f flagSet) {
	const usage = "as in go test"
	f.text(&o.Run, "run", "REGEXP", usage)
	f.text(&o.Skip, "skip", "REGEXP", usage)
	f.text(&o.Tags, "tags", "LIST", usage)
	f.text(&o.Mod, "mod", "MODE", usage, "readonly", "vendor")
	f.text(&o.LinkerFlags, "ldflags", "FLAGS", usage)
	f.toggle(&o.Short, "short", usage)
	f.toggle(&o.FailFast, "failfast", "stop at the first failure")
	f.custom("parallel", "N", "", usage+" (default 4)", func(text string) (err error) {
		o.Parallel, err = strconv.Atoi(text)
		if err != nil || o.Parallel < 1 {
			return errors.New("must be a positive whole number")
		}
		return nil
	})
	f.custom("shuffle", "on|off|N", "off", "also run the tests of each package in random orders", o.setShuffle)
	f.custom("count", "N", "", usage, func(text string) error {
		if text != "1" {
			return errors.New("stress repeats each test by itself, until its search is complete; --budget gives it more time")
		}
		return nil // it only turns off go test's cache, and stress has none
	})
	f.custom("cpu", "LIST", "", usage, func(string) error {
		return errors.New("the simulated machine has four cores, and the search chooses which goroutine runs; leave the flag out")
	})
	f.Flags().Lookup("count").Hidden = true
	f.Flags().Lookup("cpu").Hidden = true
}

func (o *stressOptions) defineReplayFlags(f flagSet) {
	f.custom("replay", "SEED", "", "run only this seed, with --plan", func(text string) (err error) {
		if o.Seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			return errors.New("must be the seed of a failure")
		}
		o.Replay = true
		return nil
	})
	f.custom("plan", "LINE", "", "a line of the plan to replay; may be repeated", func(line string) error {
		o.Plan += line + "\n"
		_, err := faults.Parse(o.Plan)
		return err
	})
	f.toggle(&o.Debug, "delve", "replay under the debugger dlv")
}

func (o *stressOptions) setTimeout(text string) (err error) {
	o.Timeout, err = time.ParseDuration(text)
	if err != nil || o.Timeout < 0 {
		return errors.New("must be a positive duration, such as 60s, or 0 for no limit")
	}
	return nil
}

func (o *stressOptions) setShuffle(text string) (err error) {
	switch text {
	case "off":
		o.Shuffle = 0
	case "on":
		o.Shuffle = core.AnyOrder
	default:
		o.Shuffle, err = strconv.ParseInt(text, 10, 64)
		if err != nil || o.Shuffle < 1 {
			return errors.New("must be on, off, or the positive number that go test has printed")
		}
	}
	return nil
}

func (o *stressOptions) setShard(text string) error {
	var search campaign.Search
	err := search.SetShard(text)
	o.Shard = stress.Shard{Number: search.Shard.Number, Of: search.Shard.Of}
	return err
}

func (o *stressOptions) check(cmd *cobra.Command, args []string) error {
	o.Packages = args
	if len(o.Packages) == 0 && o.log != "" {
		o.Packages = []string{"./..."}
	} else if len(o.Packages) == 0 {
		o.Packages = []string{"."}
	}
	for _, pattern := range []string{o.Run, o.Skip} {
		if _, err := regexp.Compile(pattern); err != nil {
			return fmt.Errorf("--run and --skip take regular expressions: %w", err)
		}
	}
	for _, name := range []string{"from", "failure", "against"} {
		if cmd.Flags().Changed(name) && strings.TrimSpace(cmd.Flags().Lookup(name).Value.String()) == "" {
			return fmt.Errorf("--%s must not be empty", name)
		}
	}
	aimed := o.log != "" || o.failure != ""
	switch {
	case !o.Replay && (o.Plan != "" || o.Debug):
		return errors.New("--plan and --delve need --replay: copy the command from a failure")
	case o.Race && o.NoRace:
		return errors.New("--race and --no-race exclude each other")
	case o.Mod == "mod":
		return errors.New("--mod=mod would change go.mod, and stress changes no file; run go mod tidy first")
	case o.Replay && (aimed || o.Against != "" || o.Shard.Of > 0):
		return errors.New("--replay runs one plan, so it excludes --from, --failure, --against and --shard")
	case o.Keep && o.Against != "":
		return errors.New("--keep and --against exclude each other: a comparison changes no file")
	case o.Shard.Of > 0 && aimed:
		return errors.New("--shard divides the tests, and --from and --failure look for one failure; use one of them")
	case o.Shard.Of > 0 && (o.Report != "" || o.Patches != "" || o.json):
		return errors.New("--report, --patches and --json are for simrun merge, which has all shards")
	}
	return nil
}

func (o *stressOptions) run(cmd *cobra.Command, _ []string) error {
	ctx, stop := untilStopped(cmd.Context())
	defer stop()
	context.AfterFunc(ctx, stop) // a second Ctrl-C does not wait for the reports
	o.verbose = o.verbose || o.Replay
	if o.Shard.Of > 0 {
		return o.runShard(ctx, cmd)
	}
	printer := o.printer(cmd, o.Report)
	if err := o.aim(ctx, printer); err != nil {
		return err
	}
	outcome, err := o.Search(ctx, printer)
	if outcome == nil {
		return err
	}
	return o.conclude(cmd, printer, outcome, o.Report, o.Patches, err)
}

// runShard leaves the verdict to simrun merge.
func (o *stressOptions) runShard(ctx context.Context, cmd *cobra.Command) error {
	outcome, err := o.Search(ctx, &stress.Status{Out: cmd.ErrOrStderr(), Live: terminal.Columns(cmd.ErrOrStderr()) > 0})
	if outcome == nil {
		return err
	}
	return errors.Join(err, o.WriteShard(cmd.OutOrStdout(), outcome))
}

func (o stressOutput) printer(cmd *cobra.Command, report string) stress.Printer {
	out := cmd.OutOrStdout()
	if terminal.Columns(out) > 0 {
		out = os.Stdout // wrapping would break the commands that users copy
	}
	status := stress.Status{Out: cmd.ErrOrStderr(), Live: terminal.Columns(cmd.ErrOrStderr()) > 0}
	if o.json {
		return &stress.Events{Status: status, Results: out, Report: report}
	}
	return &stress.Text{Status: status, Results: out, Verbose: o.verbose, AllMargins: o.timing}
}

// conclude writes the reports, also after the search has ended with an error, and gives the
// verdict.
func (o stressOutput) conclude(cmd *cobra.Command, printer stress.Printer, outcome *stress.Outcome, report, patches string, searched error) error {
	err := errors.Join(searched, outcome.WriteFiles(report, patches))
	if broken := outcome.Broken(); broken != nil && len(outcome.Packages) == 1 {
		err = cmp.Or(err, broken)
	} else if broken != nil {
		err = cmp.Or(err, errors.New("a package does not build"))
	}
	if report != "" {
		results := outcome.Results()
		if err != nil {
			results = append(results, outcome.ErrorResult(err))
		}
		var files strings.Builder
		err = errors.Join(err, reports.WriteFiles(report, results), campaign.PrintReportFiles(&files, report))
		printer.Tell(files.String())
	}
	return verdict(!outcome.Fails(), errors.Join(err, printer.End(outcome)))
}

// mergeStress implements simrun merge for the shards of stress.
func mergeStress(cmd *cobra.Command, files []textfile.File, output stressOutput, report, patches string) error {
	outcome, err := stress.ParseShards(files)
	if err != nil {
		return err
	}
	switch {
	case outcome.Interrupted:
		err = errors.New("a shard was interrupted")
	case outcome.Undecided != "":
		err = errors.New("a shard has no verdict: " + outcome.Undecided)
	}
	printer := output.printer(cmd, report)
	outcome.Tell(printer)
	return output.conclude(cmd, printer, outcome, report, patches, err)
}
