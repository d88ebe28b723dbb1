// Command simrun is Fencepost's command line: deterministic simulation, fault injection and a gate
// for CI. Run "simrun --help", or see docs/guide/ci.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// Exit codes.
const (
	exitHolds    = 0
	exitViolated = 1
	exitUsage    = 2 // also for an unreadable file or a port in use
)

// isLongLived reports whether a command runs for long in little memory, and so needs the usual
// garbage collection.
func isLongLived(args []string) bool {
	return len(args) > 0 && slices.Contains([]string{"stress", "chaos", "table", "serve", "model", "work"}, args[0])
}

func main() {
	if !isLongLived(os.Args[1:]) {
		gcpolicy.CollectSeldom()
	}
	out := terminal.Decorate(os.Stdout)
	exit := run(os.Args[1:], out, os.Stderr)
	if p, ok := out.(*terminal.Painter); ok && p.Flush() != nil {
		exit = exitUsage
	}
	os.Exit(exit)
}

// exitStatus ends a command that has already printed its result.
type exitStatus int

func (e exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(e)) }

// verdict turns a failed check into its exit status.
func verdict(holds bool, err error) error {
	if err == nil && !holds {
		return exitStatus(exitViolated)
	}
	return err
}

func run(args []string, out, stderr io.Writer) int {
	err := execute(context.Background(), args, out, stderr)
	if status, ok := errors.AsType[exitStatus](err); ok || err == nil {
		return int(status)
	}
	fmt.Fprintln(stderr, "simrun:", redact.Text(err.Error()))
	if errors.Is(err, campaign.ErrDiffers) {
		return exitViolated
	}
	return exitUsage
}

// untilStopped is cancelled by Ctrl-C, SIGTERM or a closed terminal, to allow cleaning up.
func untilStopped(ctx context.Context) (context.Context, context.CancelFunc) {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // by nohup
		signals = append(signals, syscall.SIGHUP)
	}
	return signal.NotifyContext(ctx, signals...)
}
