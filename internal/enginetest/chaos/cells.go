package chaos

// Shows the reports of a table in the columns of the simulation's table.

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/reports"
)

const tableKey = `"recovery" is the real time from the fault to the end of the delivery.
"next attempt" is the guarantee of exactly one next attempt. "-" had nothing to check.
"all else" has the other invariants, and the scenario's expected outcome.`

// guaranteeColumns names the invariants that have a column of their own, by their IDs.
var guaranteeColumns = []struct{ id, name string }{{"I2", "convergence"}, {"I3", "fencing"}, {"I6", "next attempt"}}

// cells returns the row of the report. Only its first cell counts the run.
func (r *Report) cells(window string) []crashtable.Cell {
	recovery := crashtable.Cell{Fault: "recovery", Text: "not run", Plans: 1, Reproduce: r.Result.Reproduce}
	if r.run != nil {
		recovery.Runs = 1
		recovery.Recovery, recovery.Text = recoveryOf(r.run.Journal).label()
	}
	attempts := crashtable.Cell{Fault: "attempts", Text: "-"}
	effects := crashtable.Cell{Fault: "side effects", Text: "-"}
	if len(r.outcomes) > 0 && len(r.outcomes[0].Attempts) > 0 {
		attempts.Text = strings.Join(r.outcomes[0].Attempts, ", ")
		effects.Text = fmt.Sprint(r.outcomes[0].Effects)
	}
	if r.ofService && !r.sawHandlers {
		effects.Text = "unseen"
	}
	row := []crashtable.Cell{recovery, attempts, effects}
	others := slices.Clone(r.Result.Checks)
	for _, column := range guaranteeColumns {
		var own []reports.Check
		if i := slices.IndexFunc(others, func(c reports.Check) bool { return c.ID == column.id }); i >= 0 {
			own = append(own, others[i])
			others = slices.Delete(others, i, i+1)
		}
		row = append(row, r.verdictCell(column.name, own))
	}
	row = append(row, r.verdictCell("all else", others))
	for i := range row {
		row[i].Window = window
	}
	return row
}

// verdictCell joins some checks. None of them is "ok" in an inconclusive run.
func (r *Report) verdictCell(column string, checks []reports.Check) crashtable.Cell {
	cell := crashtable.Cell{Fault: column, Text: "-"}
	for _, check := range checks {
		switch {
		case len(check.Violations) > 0:
			return crashtable.Cell{Fault: column, Text: "VIOLATED", Invariant: check.Title(), What: check.Violations[0].What}
		case r.Result.Skipped == "" && (check.Exercise == nil || !check.Exercise.Vacuous()):
			cell.Text = "ok"
		}
	}
	return cell
}

// print writes the table, what has failed, and the verdict. A single row comes with its timeline.
func (t *TableReport) print(out io.Writer) error {
	if only := t.Reports[0]; len(t.Table.Rows()) <= 1 && only.run != nil {
		if err := reports.Timeline(out, only.run.Journal); err != nil {
			return err
		}
		fmt.Fprintln(out)
	}
	if len(t.Table.Cells) > 0 {
		fmt.Fprintf(out, "%s\n\n", &t.Table)
	}
	all := &Report{ofService: t.Reports[0].ofService}
	var results []reports.Result
	for _, r := range t.Reports {
		r.printProblems(out)
		all.stall = max(all.stall, r.stall)
		all.sawHandlers = all.sawHandlers || r.sawHandlers
		if r.Result.Note != "" {
			all.warn(r.Result.Name + ": " + r.Result.Note)
		}
		if r.Result.Skipped != "" {
			all.inconclusive("see the lines with SKIP")
		}
		all.Result.Checks = append(all.Result.Checks, r.Result.Checks...)
		results = append(results, r.Result)
	}
	all.printRemarks(out, results...)
	_, err := fmt.Fprintf(out, "%s.\n", all.verdict())
	return err
}

// printProblems prints the first violation of each check, and why a run is inconclusive.
func (r *Report) printProblems(out io.Writer) {
	if r.Holds() {
		return
	}
	fmt.Fprintln(out, r.Result.Name)
	if r.Result.Skipped != "" {
		fmt.Fprintf(out, "  SKIP  %s\n", r.Result.Skipped)
	}
	for _, check := range r.Result.Checks {
		if len(check.Violations) == 0 {
			continue
		}
		fmt.Fprintf(out, "  FAIL  %s\n", violationLines(check)[0])
		if own := check.Violations[0].Reproduce; own != "" && own != r.Result.Reproduce {
			fmt.Fprintf(out, "        again: %s\n", own)
		}
	}
	fmt.Fprintf(out, "  again: %s\n\n", r.Result.Reproduce)
}
