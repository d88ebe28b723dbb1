package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/stress"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/faults"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
)

var stressCommand = &command{
	use:     "stress [packages]",
	summary: "Run your unchanged tests under many schedules",
	details: `It needs no import and changes no file. A test fails, depends on timing, or
is not simulated. Only the first makes the exit status 1. A test that fails
also runs for real, as in go test, to confirm that.`,
	examples: `  simrun stress ./...
  simrun stress -race -run TestPool --budget 5m ./pool
  simrun stress --faults --report out ./...`,
	args:      anyOperands,
	graceful:  true,
	longLived: true,
	new:       func() action { return &stressOptions{} },
}

type stressOptions struct {
	stress.Config
	json, verbose, timing bool
}

func (o *stressOptions) define(f *flagSet) {
	o.Budget, o.Timeout, o.Seed = time.Minute, time.Minute, 1
	f.duration(&o.Budget, "budget", "real time for all tests together, after the build")
	f.duration(&o.Timeout, "timeout", "real time that one test may take beyond its share")
	f.duration(&o.Margin, "margin", "fail a test that a shorter pause breaks")
	f.toggle(&o.Faults, "faults", "also inject errors of files and sockets")
	f.seed(&o.Seed, "the first seed")
	f.text(&o.Run, "run", "REGEXP", "as in go test")
	f.text(&o.Skip, "skip", "REGEXP", "as in go test")
	f.text(&o.Tags, "tags", "LIST", "as in go test")
	f.toggle(&o.Race, "race", "look for data races in every run")
	f.toggle(&o.NoRace, "no-race", "do not build again to look for data races")
	f.toggle(&o.NoRealRuns, "no-real-runs", "never run a test outside the simulation")
	f.toggle(&o.timing, "timing", "list every test that depends on timing")
	f.text(&o.Patches, "patches", "FOLDER", "write a reproducer for each cause")
	f.toggle(&o.AllTogether, "together", "run the tests of a package in one process")
	f.toggle(&o.Short, "short", "as in go test")
	f.toggle(&o.json, "json", "print the events of go test -json")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "list every test")
	f.toggle(&o.Keep, "keep", "save failing plans in testdata/simtest")
	f.report(&o.Report)
	f.custom("arg", "FLAG", "", "a flag of the test itself; may be repeated", func(arg string) error {
		o.Args = append(o.Args, arg)
		return nil
	})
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

func (o *stressOptions) check(c *call) error {
	if o.Packages = c.args; len(o.Packages) == 0 {
		o.Packages = []string{"."}
	}
	if !o.Replay && (o.Plan != "" || o.Debug) {
		return errors.New("--plan and --delve need --replay: copy the command from a failure")
	}
	if o.Race && o.NoRace {
		return errors.New("--race and --no-race exclude each other")
	}
	for _, pattern := range []string{o.Run, o.Skip} {
		if _, err := regexp.Compile(pattern); err != nil {
			return fmt.Errorf("--run and --skip take regular expressions: %w", err)
		}
	}
	return nil
}

func (o *stressOptions) run(ctx context.Context, c *call) error {
	out, live := c.out, terminal.Columns(c.stderr) > 0 && !o.Replay
	if terminal.Columns(c.out) > 0 {
		out = os.Stdout // wrapping would break the commands that users copy
	}
	lastProgress := time.Now()
	outcome, err := o.Search(ctx, c.stderr, func(t *stress.Test, finished, of int) {
		progress := fmt.Sprintf("%d of %d tests searched", finished, of)
		if live {
			fmt.Fprint(c.stderr, "\r"+strings.Repeat(" ", len(progress))+"\r")
		}
		if t.Class == core.Fails && !o.Replay {
			fmt.Fprintln(c.stderr, t.Name, "fails; its report follows at the end")
		}
		if live && finished < of {
			fmt.Fprint(c.stderr, progress+"\r")
		} else if !live && time.Since(lastProgress) > 10*time.Second {
			lastProgress = time.Now()
			fmt.Fprintln(c.stderr, progress)
		}
	})
	if outcome == nil {
		return err
	}
	text := outcome.Text(o.verbose || o.Replay, o.timing)
	if o.json {
		err, out, text = errors.Join(err, outcome.WriteEvents(out)), c.stderr, outcome.Summary()
	}
	if o.Report != "" && err == nil {
		findings := campaign.Findings{Results: outcome.Results()}
		err = errors.Join(findings.Write(o.Report), campaign.PrintReportFiles(out, o.Report))
	}
	_, written := io.WriteString(out, text)
	if err = errors.Join(err, written); err == nil && outcome.Broken() != nil {
		err = errors.New("a package does not build")
	}
	return verdict(len(outcome.Causes) == 0, err)
}
