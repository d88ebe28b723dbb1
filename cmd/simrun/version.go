package main

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
)

// version is reported by builds from a checkout: the current or the next release.
const version = "v0.16.0"

var versionCommand = &command{
	use:      "version",
	summary:  "Print the version",
	examples: `  simrun version`,
	new:      withoutFlags(printVersion).new,
}

func printVersion(_ context.Context, c *call) error {
	info, _ := debug.ReadBuildInfo()
	_, err := fmt.Fprintln(c.out, "simrun", versionOf(cmp.Or(info, &debug.BuildInfo{})))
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
