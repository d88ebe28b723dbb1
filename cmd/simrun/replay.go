package main

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
)

var replayCommand = &command{
	use:     "replay FILE",
	summary: "Run a saved run again, or inspect its steps",
	details: `A run saved by this build must repeat exactly. For another build's run, the
plan is run and judged anew. --at, --from, --report and --trace always show
the saved journal.`,
	examples: `  simrun replay run.txt
  simrun replay run.txt --from 300 --to 400`,
	args:  operands{1, 1, "one file"},
	quiet: true,
	new:   func() action { return &replayOptions{} },
}

type replayOptions struct{ campaign.Replay }

func (o *replayOptions) define(f *flagSet) {
	f.number(&o.At, "at", 0, math.MaxInt32, "show processes, leases and documents after this step")
	f.number(&o.From, "from", 0, math.MaxInt32, "show what changed from this step on")
	f.number(&o.To, "to", 1, math.MaxInt32, "the last step for --from")
	f.text(&o.Trace, "trace", "FILE", "write a trace for Jaeger and Perfetto")
	f.defineMutant()
	f.report(&o.Report)
}

func (o *replayOptions) check(c *call) error {
	switch given := c.flags.Changed; {
	case given("from") != given("to"), given("at") && given("to"):
		return errors.New("give either --at STEP, or --from STEP with --to STEP")
	case o.To > 0 && o.From >= o.To:
		return fmt.Errorf("--from %d must be less than --to %d", o.From, o.To)
	}
	if c.flags.mutant == nil && o.At == 0 && o.To == 0 {
		// A source mutant needs a build of its own. The replay reports an unknown name.
		c.flags.mutant, _ = lookupMutant(savedrun.MutantOf(c.args[0]))
	}
	return nil
}

func (o *replayOptions) run(_ context.Context, c *call) error {
	o.Mutant = c.flags.mutant
	return verdict(o.Run(c.args[0], c.out))
}

var reportCommand = &command{
	use:      "report DIR|FILE...",
	summary:  "Write reports for saved runs",
	examples: `  simrun report found --to out`,
	args:     operands{1, math.MaxInt, "folders or files with saved runs"},
	quiet:    true,
	new:      func() action { return &reportOptions{} },
}

type reportOptions struct{ to string }

func (o *reportOptions) define(f *flagSet) {
	f.text(&o.to, "to", "DIR", "output folder (default: the first DIR, or fencepost-report)")
	f.defineMutant()
}

func (o *reportOptions) run(_ context.Context, c *call) error {
	return verdict(campaign.ReportSaved(c.args, o.to, c.flags.mutant, c.out))
}
