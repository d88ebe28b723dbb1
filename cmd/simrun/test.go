package main

import (
	"cmp"
	"context"
	"io"
	"os"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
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
	child, err := overlay.Test(ctx, c.args, c.stderr)
	if err != nil {
		return err
	}
	notes, err := os.CreateTemp("", "fencepost-notes-")
	if err != nil {
		return err
	}
	defer os.Remove(notes.Name())
	defer notes.Close()
	child.Env = append(child.Environ(), "FENCEPOST_NOTES="+notes.Name())
	if terminal.Columns(c.out) > 0 {
		c.out = os.Stdout // wrapping would break the plans that users copy
	}
	status := c.runChild(child)
	_, err = io.Copy(c.stderr, notes) // stdout may be JSON
	return cmp.Or(status, err)
}
