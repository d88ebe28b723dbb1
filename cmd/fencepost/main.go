// Command fencepost inspects and operates a Fencepost engine. See docs/engine/operating.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// Exit codes.
const (
	exitFailed  = 1
	exitUsage   = 2
	exitRefused = 3
)

// app holds the environment and the global flags.
type app struct {
	in          io.Reader
	out, errOut io.Writer
	getenv      func(string) string
	interactive bool

	database, prefix string
	timeout          time.Duration
	json             bool

	parsed bool // errors before parsing ends are usage errors
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	a := &app{
		in: os.Stdin, out: os.Stdout, errOut: os.Stderr, getenv: os.Getenv,
		interactive: term.IsTerminal(int(os.Stdin.Fd())),
	}
	code := a.run(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}

func (a *app) run(ctx context.Context, args []string) int {
	root := a.root()
	root.SetArgs(args)
	command, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	message := redact.Text(err.Error(), a.getenv(uriVariable))
	fmt.Fprintln(a.errOut, "fencepost:", printableLines(strings.ReplaceAll(message, "\t", "  ")))
	switch {
	case !a.parsed || errors.Is(err, operate.ErrInvalid):
		fmt.Fprintf(a.errOut, "See '%s --help'.\n", command.CommandPath())
		return exitUsage
	case errors.Is(err, operate.ErrRefused):
		return exitRefused
	}
	return exitFailed
}

func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use: "fencepost",
		Long: "Inspect an engine's deliveries, and retry, skip, dismiss, pause, resume or remove them.\n\n" +
			"Set " + uriVariable + " to the engine's database, such as mongodb://localhost/shop.\n" +
			"Exit codes: 0 done, 1 failed or not found, 2 invalid usage, 3 refused in whole or in part.",
		SilenceErrors: true, SilenceUsage: true,
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		root.Version = info.Main.Version
	}
	root.SetOut(a.out)
	root.SetErr(a.errOut)
	flags := root.PersistentFlags()
	flags.StringVar(&a.database, "database", "", "database `name` (default: the one in the URI)")
	flags.StringVar(&a.prefix, "prefix", "orionjs.pulse", "the engine's collection prefix")
	flags.DurationVar(&a.timeout, "timeout", 15*time.Second, "time limit of each database command")
	flags.BoolVar(&a.json, "json", false, "print JSON")
	root.AddCommand(
		a.status(), a.list(), a.show(), a.onDeliveries(retryAction), a.skip(), a.onDeliveries(dismissAction), a.remove(), a.console(),
		a.topicAction("pause", "Stop a group from starting handlers of a topic", (*operate.Client).Pause),
		a.topicAction("resume", "End a pause", (*operate.Client).Resume),
	)
	for _, command := range root.Commands() {
		refuseRepeatedSelectors(command)
	}
	return root
}

func invalid(format string, values ...any) error {
	return fmt.Errorf("%w: %s", operate.ErrInvalid, fmt.Sprintf(format, values...))
}
