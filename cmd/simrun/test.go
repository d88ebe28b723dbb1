package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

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
	arguments, err := changeFolder(c.args)
	if err != nil {
		return err
	}
	child, err := overlay.Test(ctx, arguments, c.stderr)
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

// changeFolder applies a leading -C, as the go command does before it reads any other argument.
func changeFolder(arguments []string) (rest []string, err error) {
	if len(arguments) == 0 {
		return nil, nil
	}
	flag, folder, assigned := strings.Cut(arguments[0], "=")
	if rest = arguments[1:]; flag != "-C" && flag != "--C" || !assigned && len(rest) == 0 {
		return arguments, nil // the go command says that a folder is missing
	} else if !assigned {
		folder, rest = rest[0], rest[1:]
	}
	if err := os.Chdir(folder); err != nil {
		return nil, fmt.Errorf("-C: %w", err)
	}
	return rest, nil
}
