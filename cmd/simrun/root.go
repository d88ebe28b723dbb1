package main

// The tree of commands, and its help.

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

func init() { cobra.EnableCommandSorting = false }

const helpTemplate = `{{.Short}}.

{{with .Long}}{{trimTrailingWhitespaces .}}

{{end}}{{.UsageString}}`

const usageTemplate = `Usage: {{.UseLine}}
{{- if .HasAvailableSubCommands}}
"simrun help COMMAND" shows flags and examples.
{{- range $group := .Groups}}

{{$group.Title}}
{{- range $.Commands}}{{if eq .GroupID $group.ID}}
  {{rpad .Name 11}} {{.Short}}
{{- end}}{{end}}{{end}}

{{if .Groups}}Other:{{else}}Commands:{{end}}
{{- range .Commands}}{{if and .IsAvailableCommand (not .GroupID)}}
  {{rpad .Name 11}} {{.Short}}
{{- end}}{{end}}
{{- else}}{{if .HasExample}}

Examples:
{{.Example}}{{end}}

Flags:
{{.LocalFlags.FlagUsagesWrapped 80 | trimTrailingWhitespaces}}{{end}}
`

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:           "simrun COMMAND, or simrun --scenario NAME",
		Short:         "Deterministic simulation testing and fault injection for Go",
		SilenceErrors: true, SilenceUsage: true, DisableFlagsInUseLine: true,
		RunE: showHelpAndFail,
	}
	root.SetHelpTemplate(helpTemplate)
	root.SetUsageTemplate(usageTemplate)
	group := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title})
		for _, cmd := range commands {
			cmd.GroupID = title
		}
		root.AddCommand(commands...)
	}
	group("For your code:",
		new(stressOptions).command(), initCommand(), testCommand(), new(gateOptions).command(),
		new(chaosOptions).command(), new(serveOptions).command(), new(mutateOptions).command())
	group("For Fencepost's engine:",
		listCommand(), new(tableOptions).command(), new(scenarioOptions).command(), new(exploreOptions).command(),
		new(mutantsOptions).command(), new(museumOptions).command(), new(selfcheckOptions).command())
	group("Reports:",
		new(mergeOptions).command(), new(replayOptions).command(), new(viewOptions).command(), new(reportOptions).command())
	root.AddCommand(versionCommand(), workCommand(), modelCommand(), mutantChildCommand(), selfcheckChildCommand())
	for _, cmd := range root.Commands() {
		cmd.Args = withUsageHint(cmd.Args)
		cmd.PreRunE = withUsageHint(cmd.PreRunE)
		cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return usageError(cmd, explain(cmd, err)) })
	}
	return root
}

// execute runs a command line.
func execute(ctx context.Context, args []string, out, stderr io.Writer) error {
	root := newRoot()
	root.SetOut(out)
	root.SetErr(stderr)
	args = commandFirst(args)
	if cmd, _, err := root.Find(args); err == nil && cmd != root {
		ctx = withCommandLine(ctx, args[1:])
		if !cmd.DisableFlagParsing {
			args = doubleDashes(cmd, args)
		}
	}
	// Unlike cobra's defaults, an unknown shell or help topic is an error.
	root.InitDefaultCompletionCmd()
	completion, _, _ := root.Find([]string{"completion"})
	completion.Short, completion.RunE = "Print a shell completion script", showHelpAndFail
	if len(args) > 1 && args[0] == "help" {
		if _, _, err := root.Find(args[1:]); err != nil {
			return err
		}
	}
	root.SetArgs(append([]string{}, args...)) // nil would mean os.Args
	return root.ExecuteContext(ctx)
}

func showHelpAndFail(cmd *cobra.Command, _ []string) error {
	return errors.Join(cmd.Help(), errors.New("a command is missing"))
}

// withUsageHint makes the error of a check, which may be nil, point to the command's help.
func withUsageHint(check cobra.PositionalArgs) cobra.PositionalArgs {
	if check == nil {
		return nil
	}
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return usageError(cmd, err)
		}
		return nil
	}
}

func usageError(cmd *cobra.Command, err error) error {
	return fmt.Errorf("%w\nFor usage: simrun help %s", err, cmd.Name())
}
