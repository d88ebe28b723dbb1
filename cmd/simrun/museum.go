package main

import (
	"context"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
)

var museumCommand = &command{
	use:     "museum [NAME]",
	summary: "Reproduce public bugs of job queues",
	details: `Without a name, it runs the faulty and the fixed version of every bug.`,
	examples: `  simrun museum
  simrun museum --runs 100`,
	args:  operands{0, 1, "one name"},
	quiet: true,
	new:   func() action { return &museumOptions{} },
}

type museumOptions struct{ campaign.Museum }

func (o *museumOptions) define(f *flagSet) {
	o.Seed, o.Runs = 1, 1
	f.toggle(&o.Fixed, "fixed", "run the fixed version")
	f.seed(&o.Seed, "random seed")
	f.number(&o.Runs, "runs", 1, maxRuns, "number of consecutive seeds")
	f.json(&o.JSON)
	f.report(&o.Report)
}

func (o *museumOptions) run(_ context.Context, c *call) error {
	return verdict(o.Run(c.operand(""), c.out))
}
