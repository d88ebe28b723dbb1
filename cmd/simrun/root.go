package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

func init() { cobra.EnableCommandSorting = false }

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

// execute runs a command line.
func execute(ctx context.Context, args []string, out, stderr io.Writer) error {
	args = commandFirst(args)
	root := &cobra.Command{
		Use:           "simrun COMMAND, or simrun --scenario NAME",
		Short:         "Deterministic simulation testing and fault injection for Go.",
		SilenceErrors: true, SilenceUsage: true, DisableFlagsInUseLine: true,
		RunE: showHelpAndFail,
	}
	root.SetOut(out)
	root.SetErr(stderr)
	root.SetUsageTemplate(usageTemplate)
	titles := map[*command]string{}
	for _, group := range commandGroups {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, cmd := range group.commands {
			titles[cmd] = group.title
		}
	}
	for _, cmd := range commands {
		c := cmd.newCall()
		if len(args) > 0 && args[0] == cmd.name() {
			if c.line = args[1:]; !cmd.raw {
				args = c.flags.doubleDashes(args)
			}
		}
		subcommand := c.cobra()
		subcommand.GroupID = titles[cmd]
		root.AddCommand(subcommand)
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

// commandFirst rewrites a line that begins with a flag: "--scenario X" means "run --scenario X".
func commandFirst(args []string) []string {
	if len(args) == 0 {
		return args
	}
	switch first := strings.TrimLeft(args[0], "-"); {
	case first == cobra.ShellCompRequestCmd || first == cobra.ShellCompNoDescRequestCmd:
		return slices.Concat(args[:1], commandFirst(args[1:]))
	case first == "help" && len(args) > 1 && args[1] == "--scenario":
		return []string{"help", scenarioCommand.name()}
	case first == args[0]:
		return args
	case first == "h" || first == "help":
		return []string{"--help"}
	case first == "quiet" && len(args) > 1 && !strings.HasPrefix(args[1], "-"):
		return slices.Concat(args[1:2], args[:1], args[2:])
	}
	return append([]string{scenarioCommand.name()}, args...)
}

func (c *call) cobra() *cobra.Command {
	withHint := func(err error) error {
		return fmt.Errorf("%w\nFor usage: simrun help %s", err, c.command.name())
	}
	cmd := &cobra.Command{
		Use: c.command.use, Short: c.command.summary, Example: c.command.examples,
		Long:   c.command.summary + ".\n\n" + c.command.details,
		Hidden: c.command.summary == "", DisableFlagParsing: c.command.raw,
		RunE: func(cmd *cobra.Command, args []string) error {
			if c.command.raw && len(args) == 1 && (args[0] == "--help" || args[0] == "-h") {
				return cmd.Help()
			}
			if err := c.check(args); err != nil {
				return withHint(err)
			}
			return c.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	cmd.Flags().AddFlagSet(c.flags.FlagSet)
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return withHint(c.flags.explain(err)) })
	for name, values := range c.flags.choices {
		complete := cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
		cobra.CheckErr(cmd.RegisterFlagCompletionFunc(name, complete))
	}
	return cmd
}
