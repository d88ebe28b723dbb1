package main

import (
	"context"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/scenarios"
)

var tableCommand = &command{
	use:     "table",
	summary: "Print the engine's crash table",
	details: `It has a row for each of the five crash windows, for a stalled heartbeat and
for a dropped notification. Each row is one run of a scenario.`,
	examples: `  simrun table
  simrun table --variant at-most-once,unordered,1`,
	quiet: true,
	new:   func() action { return &tableOptions{} },
}

type tableOptions struct {
	campaign.EngineTable
	variant string
}

func (o *tableOptions) define(f *flagSet) {
	o.Seed = 1
	o.variant = scenarios.DefaultVariant.String()
	f.text(&o.variant, "variant", "V", `a configuration from "simrun list"`)
	f.seed(&o.Seed, "random seed")
	f.json(&o.JSON)
}

func (o *tableOptions) check(*call) (err error) {
	o.Variant, err = scenarios.ParseVariant(o.variant)
	return err
}

func (o *tableOptions) run(_ context.Context, c *call) error { return verdict(o.Run(c.out)) }
