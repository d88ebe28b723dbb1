package chaos

// Shows the reports of a table in the columns of the simulation's table.

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/reports"
)

const tableKey = `"recovery" is the real time from the fault to the end of the delivery.
"next attempt" is the guarantee of exactly one next attempt. "-" had nothing to check.
"all else" has the other invariants, and the scenario's expected outcome.`

const collectionsKey = `A collection's column says whether it ends as it does without a fault. "*" marks a known failure.`

// guaranteeColumns names the invariants that have a column of their own, by their IDs.
var guaranteeColumns = []struct{ id, name string }{{"I2", "convergence"}, {"I3", "fencing"}, {"I6", "next attempt"}}

// asRun returns the report of a row in the form of a single fault.
func (r *Report) asRun() *singleRun {
	run := &singleRun{accepted: r.accepted, unreached: r.Result.Skipped}
	for _, check := range r.Result.Checks {
		if isViolated(check) {
			run.failed = append(run.failed, check)
		}
	}
	return run
}

// cells returns the row of the report. Only its first cell counts the run.
func (r *Report) cells(collections []string) []crashtable.Cell {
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
	for _, collection := range collections {
		cell := harmCell(collection, []singleRun{*r.asRun()})
		if cell.Text == "ok" && r.Result.Skipped != "" {
			cell.Text = "-"
		}
		row = append(row, cell)
	}
	others := slices.DeleteFunc(slices.Concat(r.Result.Checks, r.accepted), func(c reports.Check) bool { return c.Statement == dataStatement })
	for _, column := range guaranteeColumns {
		var own []reports.Check
		if i := slices.IndexFunc(others, func(c reports.Check) bool { return c.ID == column.id }); i >= 0 {
			own = append(own, others[i])
			others = slices.Delete(others, i, i+1)
		}
		row = append(row, r.verdictCell(column.name, own))
	}
	row = append(row, r.verdictCell(allElse, others))
	for i := range row {
		row[i].Window = r.window
	}
	return row
}

// verdictCell joins some checks. None of them is "ok" in a run that was skipped.
func (r *Report) verdictCell(column string, checks []reports.Check) crashtable.Cell {
	cell := crashtable.Cell{Fault: column, Text: "-"}
	for _, check := range checks {
		switch {
		case slices.ContainsFunc(r.accepted, func(known reports.Check) bool { return known.Title() == check.Title() }):
			cell.Text = "violated*" // the known failures come last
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
	if only := t.Reports[0]; len(t.Tables) == 1 && len(t.Tables[0].Rows()) == 1 && only.run != nil {
		if err := reports.Timeline(out, only.run.Journal); err != nil {
			return err
		}
		fmt.Fprintln(out)
	}
	for _, table := range t.Tables {
		fmt.Fprintf(out, "%s\n\n", &table)
	}
	all := &Report{ofService: t.Reports[0].ofService}
	var results []reports.Result
	var notChecked []string
	for _, r := range t.Reports {
		r.printProblems(out)
		all.stall = max(all.stall, r.stall)
		all.sawHandlers = all.sawHandlers || r.sawHandlers
		all.isForeign = all.isForeign || r.isForeign
		all.accepted = append(all.accepted, r.accepted...)
		if r.Result.Note != "" {
			all.warn(r.Result.Name + ": " + r.Result.Note)
		}
		if r.Result.Inconclusive {
			all.inconclusive("see the lines with SKIP")
		} else if r.Result.Status() == reports.Skipped {
			notChecked = append(notChecked, r.Result.Name)
		}
		all.Result.Checks = append(all.Result.Checks, r.Result.Checks...)
		results = append(results, r.Result)
	}
	for _, sentence := range t.scope {
		fmt.Fprintf(out, "%s%s.\n", strings.ToUpper(sentence[:1]), sentence[1:])
	}
	if len(notChecked) > 0 {
		fmt.Fprintf(out, "These rows were not checked: %s.\n", strings.Join(notChecked, ", "))
	}
	all.printRemarks(out, results...)
	_, err := fmt.Fprintf(out, "%s.\n", all.verdict())
	return err
}

// printStory prints the details of a check's first violation: the values, and how to accept it.
func printStory(out io.Writer, check reports.Check) {
	for line := range strings.Lines(check.Violations[0].Story) {
		fmt.Fprint(out, "        ", inert.Text(line))
	}
}

// printProblems prints the first violation of each check, and why a run was skipped.
func (r *Report) printProblems(out io.Writer) {
	if r.Holds() {
		return
	}
	if r.Result.Failed > 1 {
		fmt.Fprintf(out, "%s, in %d runs\n", r.Result.Name, r.Result.Failed)
	} else {
		fmt.Fprintln(out, r.Result.Name)
	}
	if r.Result.Skipped != "" {
		fmt.Fprintf(out, "  SKIP  %s\n", r.Result.Skipped)
	}
	for _, check := range r.Result.Checks {
		if len(check.Violations) == 0 {
			continue
		}
		fmt.Fprintf(out, "  FAIL  %s\n", inert.Text(violationLines(check)[0]))
		printStory(out, check)
	}
	fmt.Fprintf(out, "  again: %s\n\n", r.Result.Reproduce)
}
