package main

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
)

// maxRuns limits the runs of one command; more would not fit in memory.
const maxRuns = 1_000_000

// flagSet defines flags whose errors say what is allowed. A flag's default is the value that its
// variable has when it is defined.
type flagSet struct{ *cobra.Command }

// checkedValue is a pflag.Value that remembers its text.
type checkedValue struct {
	text, kind string
	set        func(string) error
}

func (v *checkedValue) String() string { return v.text }
func (v *checkedValue) Type() string   { return v.kind }
func (v *checkedValue) Set(text string) error {
	v.text = text
	return v.set(text)
}

// custom defines a flag whose value is called kind in the help.
func (f flagSet) custom(name, kind, initial, usage string, set func(string) error) {
	f.Flags().Var(&checkedValue{initial, kind, set}, name, usage)
}

func (f flagSet) text(value *string, name, kind, usage string, choices ...string) {
	f.custom(name, kind, *value, usage, func(text string) error {
		*value = text
		return nil
	})
	if len(choices) > 0 {
		f.complete(name, choices)
	}
}

// complete lets a shell offer the values of a flag.
func (f flagSet) complete(name string, choices []string) {
	cobra.CheckErr(f.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp)))
}

func (f flagSet) number(value *int, name string, low, high int, usage string) {
	f.custom(name, "N", strconv.Itoa(*value), usage, func(text string) (err error) {
		if *value, err = strconv.Atoi(text); err != nil || *value < low || *value > high {
			return fmt.Errorf("must be a whole number from %d to %d", low, high)
		}
		return nil
	})
}

func (f flagSet) seed(value *uint64, usage string) {
	f.custom("seed", "N", fmt.Sprint(*value), usage, func(text string) (err error) {
		if *value, err = strconv.ParseUint(text, 10, 64); err != nil {
			return errors.New("must be a whole number from 0 to 18446744073709551615")
		}
		return nil
	})
}

func (f flagSet) duration(value *time.Duration, name, usage string) {
	initial := strings.TrimPrefix(value.String(), "0s")
	f.custom(name, "D", initial, usage, func(text string) (err error) {
		if *value, err = time.ParseDuration(text); err != nil || *value <= 0 {
			return errors.New("must be a positive duration, such as 60s")
		}
		return nil
	})
}

func (f flagSet) toggle(value *bool, name, usage string) {
	f.custom(name, "bool", strconv.FormatBool(*value), usage, func(text string) (err error) {
		if *value, err = strconv.ParseBool(text); err != nil {
			return errors.New("must be true or false")
		}
		return nil
	})
	f.Flags().Lookup(name).NoOptDefVal = "true"
}

func (f flagSet) json(value *bool) { f.toggle(value, "json", "print the result as JSON") }

// report defines --report. The command writes to the folder first, to fail before a long run.
func (f flagSet) report(folder *string) {
	const usage = "write HTML, JUnit, SARIF, JSON, CSV and Markdown reports"
	f.custom("report", "DIR", "", usage, func(path string) error {
		if *folder = path; path == "" {
			return errors.New("must name a folder")
		}
		return nil
	})
	run := f.RunE
	f.RunE = func(cmd *cobra.Command, args []string) error {
		return withReport(cmd, *folder, func() error { return run(cmd, args) })
	}
}

// mutant defines --mutant. If this build lacks the mutant, the command runs in one that has it.
func (f flagSet) mutant(mutant **mutants.Mutant) {
	f.custom("mutant", "NAME", "", `enable a known bug; see "simrun mutants"`, func(name string) (err error) {
		*mutant, err = lookupMutant(name)
		return err
	})
	f.complete("mutant", mutants.Names())
	run := f.RunE
	f.RunE = func(cmd *cobra.Command, args []string) error {
		if *mutant != nil && !planting.Here(*mutant) {
			return delegate(cmd, commandLine(cmd), *mutant)
		}
		return run(cmd, args)
	}
}

// quiet defines --quiet. Call it last, so that it also holds back what the other flags print.
func (f flagSet) quiet() {
	var quiet bool
	f.toggle(&quiet, "quiet", "print nothing unless a check fails")
	run := f.RunE
	f.RunE = func(cmd *cobra.Command, args []string) error {
		if !quiet {
			return run(cmd, args)
		}
		out, stderr := cmd.OutOrStdout(), cmd.ErrOrStderr()
		var heldOut, heldStderr bytes.Buffer
		cmd.SetOut(&heldOut)
		cmd.SetErr(&heldStderr)
		err := run(cmd, args)
		if err != nil {
			_, _ = heldStderr.WriteTo(stderr)
			_, _ = heldOut.WriteTo(out)
		}
		return err
	}
}

// explain rewords an error of pflag.
func explain(cmd *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return fmt.Errorf("--%s %q: %w", invalid.GetFlag().Name, invalid.GetValue(), invalid.Unwrap())
	}
	if missing, ok := errors.AsType[*pflag.NotExistError](err); ok {
		var names []string
		cmd.Flags().VisitAll(func(flag *pflag.Flag) { names = append(names, "--"+flag.Name) })
		return fmt.Errorf("%w%s", err, suggestion("--"+missing.GetSpecifiedName(), names))
	}
	return err
}

// suggestion offers the known words that cobra finds similar.
func suggestion(word string, known []string) string {
	const maxSuggestions = 5
	words := &cobra.Command{SuggestionsMinimumDistance: 2}
	for _, name := range known {
		words.AddCommand(&cobra.Command{Use: name, RunE: showHelpAndFail})
	}
	similar := words.SuggestionsFor(word)
	if len(similar) == 0 || len(similar) > maxSuggestions {
		return ""
	}
	return "; did you mean " + strings.Join(similar, " or ") + "?"
}
