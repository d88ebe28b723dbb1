package main

// Command lines: the spellings that cobra does not know, the operands, and lines from files.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// commandFirst rewrites a line that begins with a flag: "--scenario X" means "run --scenario X".
func commandFirst(args []string) []string {
	if len(args) == 0 {
		return args
	}
	switch first := strings.TrimLeft(args[0], "-"); {
	case first == cobra.ShellCompRequestCmd || first == cobra.ShellCompNoDescRequestCmd:
		return slices.Concat(args[:1], commandFirst(args[1:]))
	case first == "help" && len(args) > 1 && args[1] == "--scenario":
		return []string{"help", "run"}
	case first == args[0]:
		return args
	case first == "h" || first == "help":
		return []string{"--help"}
	case first == "version":
		return slices.Concat([]string{first}, args[1:])
	case first == "quiet" && len(args) > 1 && !strings.HasPrefix(args[1], "-"):
		return slices.Concat(args[1:2], args[:1], args[2:])
	}
	return append([]string{"run"}, args...)
}

// doubleDashes rewrites -flag as --flag, and leaves the values of flags alone.
func doubleDashes(cmd *cobra.Command, args []string) []string {
	args = slices.Clone(args)
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		if len(args[i]) <= 2 || args[i][0] != '-' {
			continue
		}
		name := strings.TrimPrefix(args[i][1:], "-")
		args[i] = "--" + name
		if flag := cmd.Flags().Lookup(name); flag != nil && flag.NoOptDefVal == "" {
			i++
		}
	}
	return args
}

// takes accepts from low to high operands. what describes them.
func takes(low, high int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < low || len(args) > high {
			return fmt.Errorf("%s takes %s; got %q", cmd.Name(), what, args)
		}
		return nil
	}
}

var noArguments = takes(0, 0, "no arguments")

// operand returns the optional operand.
func operand(args []string, fallback string) string {
	if len(args) == 0 {
		return fallback
	}
	return args[0]
}

// parse reads and checks a command line from a gate file or a shard file. It runs nothing.
func parse(cmd *cobra.Command, line []string) error {
	cmd.SetContext(withCommandLine(context.Background(), line))
	if err := cmd.ParseFlags(doubleDashes(cmd, line)); err != nil {
		return explain(cmd, err)
	}
	if err := cmd.ValidateArgs(cmd.Flags().Args()); err != nil || cmd.PreRunE == nil {
		return err
	}
	return cmd.PreRunE(cmd, cmd.Flags().Args())
}

type commandLineKey struct{}

func withCommandLine(ctx context.Context, line []string) context.Context {
	return context.WithValue(ctx, commandLineKey{}, line)
}

// commandLine returns the words after the command's name as they were given, to repeat the command.
func commandLine(cmd *cobra.Command) []string {
	return cmd.Context().Value(commandLineKey{}).([]string)
}
