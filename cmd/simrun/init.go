package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/draft"
)

func initCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "init PACKAGE.Type",
		Short: "Write a first workload for a type",
		Long: `The test calls each exported method, and finds panics, hangs and leaks. It goes
into the package's folder, or into the current one for a package of another
module. No file is overwritten.`,
		Example: `  simrun init ./cache.Cache
  simrun init github.com/jellydator/ttlcache/v3.Cache`,
		Args: takes(1, 1, "one type, such as ./cache.Cache"),
		RunE: writeDraft,
	}
}

func writeDraft(cmd *cobra.Command, args []string) error {
	d, err := draft.Write(cmd.Context(), args[0])
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "wrote %s; operations: %d\n", d.Path, len(d.Ops))
	for _, gap := range d.Gaps {
		fmt.Fprintln(cmd.OutOrStdout(), "gap:", gap)
	}
	if d.Hint != "" {
		fmt.Fprintln(cmd.OutOrStdout(), "hint:", d.Hint)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "next: go mod tidy && simrun test -v -run %s %s\n", d.Test, d.Folder)
	return err
}
