package main

import (
	"context"
	"os"

	"github.com/fencepost-sim/fencepost/cmd/internal/gotest"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
)

var testCommand = &command{
	use:     "test [go test arguments]",
	summary: "Run go test with a deterministic runtime",
	details: `All arguments go to "go test", and its exit status is returned. Searches that
ran out of budget are listed at the end.`,
	examples: `  simrun test ./...
  simrun test ./billing -run TestCharge -v`,
	args:     anyOperands,
	raw:      true,
	graceful: true,
	new:      withoutFlags(goTest).new,
}

func goTest(ctx context.Context, c *call) error {
	if terminal.Columns(c.out) > 0 {
		c.out = os.Stdout // wrapping would break the plans that users copy
	}
	status, err := gotest.Run(ctx, c.args, c.out, c.stderr)
	if status != 0 {
		return exitStatus(status)
	}
	return err
}
