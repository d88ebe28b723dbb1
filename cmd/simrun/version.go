package main

import (
	"cmp"
	"fmt"
	"runtime/debug"

	"github.com/spf13/cobra"
)

// version is reported by builds from a checkout: the current or the next release.
const version = "v0.16.0"

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Example: `  simrun version`,
		Args:    noArguments,
		RunE:    printVersion,
	}
}

func printVersion(cmd *cobra.Command, _ []string) error {
	info, _ := debug.ReadBuildInfo()
	_, err := fmt.Fprintln(cmd.OutOrStdout(), "simrun", versionOf(cmp.Or(info, &debug.BuildInfo{})))
	return err
}

func versionOf(info *debug.BuildInfo) string {
	if info.Main.Sum != "" { // installed from a module proxy
		return info.Main.Version
	}
	commit := "unknown commit"
	for _, setting := range info.Settings {
		if setting.Key == "vcs.revision" {
			commit = setting.Value
		}
	}
	return fmt.Sprintf("%s (%s)", version, commit)
}
