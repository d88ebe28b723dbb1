package main

// The flags --from and --failure of simrun stress.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/cilog"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
)

// aim sets the packages, the test and the target from --from and --failure.
func (o *stressOptions) aim(ctx context.Context, listener stress.Listener) error {
	if o.log != "" {
		if err := o.aimFromLog(ctx, listener); err != nil {
			return fmt.Errorf("--from %s: %s", o.log, inert.Text(err.Error()))
		}
	}
	if o.failure != "" {
		o.Target = new(cilog.TargetOf(o.failure))
	}
	return nil
}

func (o *stressOptions) aimFromLog(ctx context.Context, listener stress.Listener) error {
	failures, err := readLog(o.log)
	if err != nil {
		return err
	}
	if len(failures) == 0 {
		return cilog.ErrNoFailure
	}
	failures = slices.DeleteFunc(failures, func(f cilog.Failure) bool { return f.Test != "" && !o.Selects(f.Test) })
	if len(failures) == 0 {
		return fmt.Errorf("no failure in the log is of a test that --run %s selects", o.Run)
	}
	packages, err := cilog.ListPackages(ctx, o.Packages, o.BuildFlags())
	if err != nil {
		return err
	}
	var located []cilog.Located
	var firstError error
	for _, f := range failures {
		one, err := cilog.Locate(f, packages, o.Run != "" || !slices.Equal(o.Packages, []string{"./..."}))
		if err == nil {
			located = append(located, one)
		} else if firstError == nil {
			firstError = err
		}
	}
	if len(located) == 0 {
		return firstError
	}
	o.use(located, listener)
	return nil
}

// use aims at the first failure, and names the others.
func (o *stressOptions) use(located []cilog.Located, listener stress.Listener) {
	first := located[0]
	o.Packages = first.Packages
	o.Target = &first.Target
	if o.Selects(first.Test) { // a test that the log does not name is only a guess
		o.Focus = stress.Focus{Test: first.Test, Args: first.Args, Shuffle: first.Shuffle}
	}
	o.Focus.Dir = first.Dir
	what := cmp.Or(o.Focus.Test, "a test")
	listener.Announce(fmt.Sprintf("looking for the failure of %s in %s", what, strings.Join(first.Packages, ", ")))
	var others []string
	for _, other := range located[1:] {
		if other.Test != "" {
			others = append(others, other.Test)
		}
	}
	if len(others) > 0 {
		listener.Announce("the log has further failures, which --run selects: " + strings.Join(others[:min(len(others), 10)], ", "))
	}
}

func readLog(path string) ([]cilog.Failure, error) {
	var in io.Reader = os.Stdin
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		in = file
	}
	return cilog.Read(in)
}
