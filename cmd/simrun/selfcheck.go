package main

import (
	"context"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/scenarios"
)

var selfcheckCommand = &command{
	use:      "selfcheck",
	summary:  "Check that the simulation is deterministic",
	details:  `The same random runs must give the same journals in different processes.`,
	examples: `  simrun selfcheck --runs 30 --with ./simrun-race`,
	quiet:    true,
	new:      func() action { return &selfcheckOptions{runs: 200, seed: 1} },
}

type selfcheckOptions struct {
	runs int
	seed uint64
	with string
}

func (o *selfcheckOptions) define(f *flagSet) {
	f.number(&o.runs, "runs", 1, maxRuns, "number of runs")
	f.seed(&o.seed, "random seed")
	f.text(&o.with, "with", "FILE", "also compare with this build of simrun")
}

func (o *selfcheckOptions) run(_ context.Context, c *call) error {
	return verdict(campaign.Selfcheck(o.seed, o.runs, o.with, c.out, c.stderr))
}

// injectedBug lets tests add nondeterminism to the children of selfcheck.
var injectedBug scenarios.Bug

var selfcheckChildCommand = &command{
	use: "testify", raw: true, args: anyOperands,
	new: withoutFlags(func(_ context.Context, c *call) error {
		return campaign.SelfcheckChild(c.args, injectedBug, c.out)
	}).new,
}
