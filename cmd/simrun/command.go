package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
)

// command describes a subcommand. Help, completion and suggestions are derived from it.
type command struct {
	use, details, examples string
	summary                string // empty for a hidden command, which simrun starts itself
	args                   operands
	new                    func() action

	quiet     bool // it has a verdict, and takes --quiet
	graceful  bool // a signal cancels its context, instead of killing the process
	longLived bool // it runs for long in little memory
	raw       bool // it parses no flags
}

// operands are the arguments besides flags. The zero value allows none.
type operands struct {
	min, max int
	what     string
}

var anyOperands = operands{max: math.MaxInt}

// action holds the options of one call. It may have a method check(*call) error to validate them.
type action interface {
	define(*flagSet)
	run(context.Context, *call) error
}

// withoutFlags adapts a function to an action.
type withoutFlags func(context.Context, *call) error

func (withoutFlags) define(*flagSet)                          {}
func (f withoutFlags) run(ctx context.Context, c *call) error { return f(ctx, c) }
func (f withoutFlags) new() action                            { return f }

// call is one invocation of a command.
type call struct {
	command *command
	action  action
	flags   *flagSet
	line    []string // all arguments after the command's name
	args    []string // the operands
	quiet   bool

	out, stderr io.Writer
	stop        context.CancelFunc // of a graceful command: lets the next signal kill the process
}

func (cmd *command) name() string { return strings.Fields(cmd.use)[0] }

func findCommand(args []string) *command {
	for _, cmd := range commands {
		if len(args) > 0 && args[0] == cmd.name() {
			return cmd
		}
	}
	return scenarioCommand
}

func (cmd *command) newCall() *call {
	c := &call{command: cmd, action: cmd.new(), flags: newFlagSet()}
	c.action.define(c.flags)
	if cmd.quiet {
		c.flags.toggle(&c.quiet, "quiet", "print nothing unless a check fails")
	}
	return c
}

// parse reads a command line that comes from a gate file or a shard file.
func parse[T action](cmd *command, line []string) (T, error) {
	c := cmd.newCall()
	c.line = line
	if err := c.flags.Parse(c.flags.doubleDashes(line)); err != nil {
		return c.action.(T), c.flags.explain(err)
	}
	return c.action.(T), c.check(c.flags.Args())
}

func (c *call) check(args []string) error {
	c.args = args
	if want := c.command.args; len(args) < want.min || len(args) > want.max {
		return fmt.Errorf("%s takes %s; got %q", c.command.name(), cmp.Or(want.what, "no arguments"), args)
	}
	if checked, ok := c.action.(interface{ check(*call) error }); ok {
		return checked.check(c)
	}
	return nil
}

// operand returns the optional operand.
func (c *call) operand(fallback string) string {
	if len(c.args) == 0 {
		return fallback
	}
	return c.args[0]
}

func (c *call) run(ctx context.Context, out, stderr io.Writer) (err error) {
	c.out, c.stderr = out, stderr
	if c.quiet {
		var heldOut, heldStderr bytes.Buffer
		c.out, c.stderr = &heldOut, &heldStderr
		defer func() {
			if err != nil {
				_, _ = heldStderr.WriteTo(stderr)
				_, _ = heldOut.WriteTo(out)
			}
		}()
	}
	// Fail before a long run, not after it.
	if c.flags.Changed("report") {
		if err := os.MkdirAll(c.flags.Lookup("report").Value.String(), 0o777); err != nil {
			return fmt.Errorf("--report %s: %w", c.flags.Lookup("report").Value, err)
		}
	}
	if m := c.flags.mutant; m != nil && !planting.Here(m) {
		return c.delegate(m)
	}
	if c.command.graceful {
		ctx, c.stop = untilStopped(ctx)
		defer c.stop()
	}
	return c.action.run(ctx, c)
}
