package servicetest

import (
	"fmt"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/table"
)

// Check runs the crash table of an application, and fails the test for each outcome that is not
// approved in the file testdata/simtest/TESTNAME/approved. Its output has the line that approves
// one under its causes. With FENCEPOST_APPROVE=1 it adds those lines to the file, for you to
// review.
//
// open is called once for every run. It adds the application's stores to the world, with their
// prior state. The names client and observer are taken.
//
// Only the table runs, whatever the budget is, so that a faster machine finds no more outcomes. If
// Options.Runs is set, the general search of [simtest.Check] follows, whose runs with several
// faults combine outcomes.
func Check(t testing.TB, options simtest.Options, open func(w *simtest.World) Service) {
	t.Helper()
	if open == nil {
		t.Fatal(invalid(errNoAdapter))
	}
	runs := newTable(options, open)
	path, text, err := runner.FolderOf(t.Name()).ReadBeside(runner.ApprovedFile)
	if err == nil {
		err = runs.Approvals.Parse(text)
	}
	if err != nil {
		t.Fatal(invalid(fmt.Errorf("%s: %w", path, err)))
	}
	simtest.Check(t, tableOnly(options), runs.Build)
}

// Explore is [simtest.Explore] for an application. The outcomes are in Report.CrashTable.Endings.
// It reads no file, so approve outcomes in Service.Approved.
func Explore(options simtest.Options, open func(w *simtest.World) Service) (*simtest.Report, error) {
	if open == nil {
		return nil, invalid(errNoAdapter)
	}
	return simtest.Explore(tableOnly(options), newTable(options, open).Build)
}

func tableOnly(options simtest.Options) simtest.Options {
	if options.Runs == 0 {
		options.Runs = simtest.NoRuns
	}
	return options
}

func newTable(options simtest.Options, open func(*simtest.World) Service) *table.Table {
	return &table.Table{
		Open:       func(w *simtest.World) (table.Test, error) { return open(w).test() },
		IsSearched: tableOnly(options).Runs != simtest.NoRuns,
	}
}
