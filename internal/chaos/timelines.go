package chaos

// Leads from each row of a table's page to the run behind it.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/reports"
)

// withRuns returns the table with the run of each row. The pages must have their final names.
func (t *TableReport) withRuns(table crashtable.Table) reports.TestTable {
	shown := reports.TestTable{Test: "the " + table.Title, Table: table}
	for _, row := range table.Rows() {
		if i := slices.IndexFunc(t.Reports, func(r *Report) bool { return r.window == row[0].Window }); i >= 0 {
			shown.Runs = append(shown.Runs, t.Reports[i].rowRun())
		}
	}
	return shown
}

// rowRun has a page if the service follows the protocol, and otherwise a timeline as text.
func (r *Report) rowRun() reports.RowRun {
	run := reports.RowRun{Window: r.window, Reproduce: r.Result.Reproduce}
	failed := slices.IndexFunc(r.Result.Checks, check.IsViolated)
	switch {
	case len(r.Pages) > 0:
		run.Page = r.Pages[0].file
	case r.isAbsent:
		run.Timeline = r.Result.Skipped
		run.Reproduce = ""
	case r.round != nil:
		run.Timeline = r.round.Trace.Timeline()
	case failed >= 0:
		run.Timeline = r.Result.Checks[failed].Violations[0].Story
	case r.Result.Skipped != "":
		run.Timeline = r.Result.Skipped
	default:
		run.Timeline = "A single fault keeps its timeline only if it fails. This command prints that of the row's first run."
	}
	return run
}
