package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/internal/gotest"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
)

func testCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "test [go test arguments]",
		Short: "Run go test with a deterministic runtime",
		Long: `All arguments go to "go test", and its exit status is returned. Searches that
ran out of budget are listed at the end.`,
		Example: `  simrun test ./...
  simrun test ./billing -run TestCharge -v`,
		DisableFlagParsing: true,
		RunE:               goTest,
	}
}

func goTest(cmd *cobra.Command, args []string) error {
	if len(args) == 1 && (args[0] == "--help" || args[0] == "-h") {
		return cmd.Help()
	}
	ctx, stop := untilStopped(cmd.Context())
	defer stop()
	if terminal.Columns(cmd.OutOrStdout()) > 0 {
		cmd.SetOut(os.Stdout) // wrapping would break the plans that users copy
	}
	status, err := gotest.Run(ctx, args, cmd.OutOrStdout(), cmd.ErrOrStderr())
	if status != 0 {
		return exitStatus(status)
	}
	return err
}
