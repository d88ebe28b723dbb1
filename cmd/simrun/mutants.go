package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
	"github.com/fencepost-sim/fencepost/reports"
)

type mutantsOptions struct {
	only, report string
	json, shrink bool
}

func (o *mutantsOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "mutants",
		Short:   "Check that the invariants catch the engine's known mutants",
		Long:    `Mutants that rewrite source need a checkout of Fencepost and the go command.`,
		Example: `  simrun mutants --only success-without-token`,
		Args:    noArguments,
		RunE:    o.run,
	}
	f := flagSet{cmd}
	o.shrink = true
	f.text(&o.only, "only", "NAME", "run only this mutant", mutants.Names()...)
	f.toggle(&o.shrink, "shrink", "shrink each failing plan")
	f.json(&o.json)
	f.report(&o.report)
	f.quiet()
	return cmd
}

func (o *mutantsOptions) run(cmd *cobra.Command, _ []string) error {
	ctx, stop := untilStopped(cmd.Context())
	defer stop()
	selected, err := campaign.SelectMutants(o.only)
	if err != nil {
		return err
	}
	results, err := campaign.RunMutants(ctx, selected, o.shrink, cmd.ErrOrStderr())
	if err == nil && o.report != "" {
		err = reports.WriteFiles(o.report, campaign.MutantResults(results))
	}
	if err != nil {
		return err
	}
	killed := !slices.ContainsFunc(results, func(r planting.Result) bool { return r.Survived != "" })
	if o.json {
		return verdict(killed, campaign.WriteJSON(cmd.OutOrStdout(), results))
	}
	_, err = io.WriteString(cmd.OutOrStdout(), campaign.Matrix(results, terminal.Columns(cmd.OutOrStdout())))
	return verdict(killed, errors.Join(err, campaign.PrintReportFiles(cmd.OutOrStdout(), o.report)))
}

func mutantChildCommand() *cobra.Command {
	return &cobra.Command{
		Use: planting.HuntCommand, Hidden: true, DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, args []string) error { return planting.Answer(args, cmd.OutOrStdout()) },
	}
}

// lookupMutant returns the named mutant, or nil if the name is empty.
func lookupMutant(name string) (*mutants.Mutant, error) {
	if name == "" {
		return nil, nil
	}
	at := slices.Index(mutants.Names(), name)
	if at < 0 {
		return nil, fmt.Errorf("must be one of %s", strings.Join(mutants.Names(), ", "))
	}
	return &mutants.All[at], nil
}

// delegate repeats a command line in a build that has the source mutant.
func delegate(cmd *cobra.Command, line []string, m *mutants.Mutant) error {
	// The terminal sends Ctrl-C to both programs; the child decides what it means.
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt)
	defer signal.Stop(interrupted)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	program, remove, err := campaign.BuildMutants(ctx, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	child := program.Command(ctx, m.Name, append([]string{cmd.Name()}, line...)...)
	return errors.Join(runChild(cmd, child), remove())
}

// runChild runs a program in the foreground, and passes on its exit status.
func runChild(cmd *cobra.Command, child *exec.Cmd) error {
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGTERM) }
	child.Stdin, child.Stdout, child.Stderr = os.Stdin, cmd.OutOrStdout(), cmd.ErrOrStderr()
	err := child.Run()
	if exitErr, ok := errors.AsType[*exec.ExitError](err); ok && exitErr.Exited() {
		return exitStatus(exitErr.ExitCode())
	}
	return err
}
