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

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
	"github.com/fencepost-sim/fencepost/reports"
)

var mutantsCommand = &command{
	use:      "mutants",
	summary:  "Check that the invariants catch the engine's known mutants",
	details:  `Mutants that rewrite source need a checkout of Fencepost and the go command.`,
	examples: `  simrun mutants --only success-without-token`,
	quiet:    true,
	graceful: true,
	new:      func() action { return &mutantsOptions{shrink: true} },
}

type mutantsOptions struct {
	only, report string
	json, shrink bool
}

func (o *mutantsOptions) define(f *flagSet) {
	f.text(&o.only, "only", "NAME", "run only this mutant", mutants.Names()...)
	f.toggle(&o.shrink, "shrink", "shrink each failing plan")
	f.json(&o.json)
	f.report(&o.report)
}

func (o *mutantsOptions) run(ctx context.Context, c *call) error {
	selected, err := campaign.SelectMutants(o.only)
	if err != nil {
		return err
	}
	results, err := campaign.RunMutants(ctx, selected, o.shrink, c.stderr)
	if err == nil && o.report != "" {
		err = reports.WriteFiles(o.report, campaign.MutantResults(results))
	}
	if err != nil {
		return err
	}
	killed := !slices.ContainsFunc(results, func(r planting.Result) bool { return r.Survived != "" })
	if o.json {
		return verdict(killed, campaign.WriteJSON(c.out, results))
	}
	_, err = io.WriteString(c.out, campaign.Matrix(results, terminal.Columns(c.out)))
	return verdict(killed, errors.Join(err, campaign.PrintReportFiles(c.out, o.report)))
}

var mutantChildCommand = &command{
	use: planting.HuntCommand, raw: true, args: anyOperands,
	new: withoutFlags(func(_ context.Context, c *call) error { return planting.Answer(c.args, c.out) }).new,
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

// delegate repeats the call in a build that has the source mutant.
func (c *call) delegate(m *mutants.Mutant) error {
	// The terminal sends Ctrl-C to both programs; the child decides what it means.
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt)
	defer signal.Stop(interrupted)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	program, remove, err := campaign.BuildMutants(ctx, c.stderr)
	if err != nil {
		return err
	}
	child := program.Command(ctx, m.Name, append([]string{c.command.name()}, c.line...)...)
	return errors.Join(c.runChild(child), remove())
}

// runChild runs a program in the foreground, and passes on its exit status.
func (c *call) runChild(child *exec.Cmd) error {
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGTERM) }
	child.Stdin, child.Stdout, child.Stderr = os.Stdin, c.out, c.stderr
	err := child.Run()
	if exitErr, ok := errors.AsType[*exec.ExitError](err); ok && exitErr.Exited() {
		return exitStatus(exitErr.ExitCode())
	}
	return err
}
