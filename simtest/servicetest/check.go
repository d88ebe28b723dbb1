package servicetest

import (
	"fmt"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/table"
)

// Check runs the crash table of an application, and fails the test for each finding that the file
// testdata/simtest/TESTNAME/approved does not cover. A finding prints the lines that record it as a
// known bug, or approve it as harmless. FENCEPOST_APPROVE=known adds the former to the file, and
// FENCEPOST_APPROVE=1 the latter. The flag -simtest.finding NAME checks whether one is fixed.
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

// Explore is [simtest.Explore] for an application. Report.CrashTable has the bugs in Findings, and
// each outcome in Endings. It reads no file, so use Service.Known and Service.Approved.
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
