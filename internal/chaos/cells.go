package chaos

// Shows the reports of a table in the columns of the simulation's table.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/reports"
)

const tableKey = `"recovery" is the workers' time from the fault to the end of the delivery.
"next attempt" is the guarantee of exactly one next attempt. "-" had nothing to check.
"all else" has the other invariants, and the scenario's expected outcome.`

const foreignKey = `"recovery" is the workers' time from the fault to the last write or call. "attempts" counts the starts of
the handler, and "side effects" how often its first call or write has had an effect. "-" had nothing to check.`

const collectionsKey = `The column of a collection or a call says whether it is as without a fault. "*" marks a known failure.`

// guaranteeColumns names the checks that have a column of their own, each with its invariant.
var guaranteeColumns = []struct{ id, name string }{{"I2", check.Convergence}, {"I3", check.Fencing}, {"I6", check.NextAttempt}}

// asRun returns the report of a row in the form of a single fault.
func (r *Report) asRun() *singleRun {
	run := &singleRun{accepted: r.accepted, unreached: r.Result.Skipped}
	for _, c := range r.Result.Checks {
		if check.IsViolated(c) {
			run.failed = append(run.failed, c)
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
	switch {
	case r.isAbsent:
		recovery.Text = "no such window"
		effects.Text = "-"
	case r.round != nil && r.isForeign:
		recovery.Runs = 1
		recovery.Recovery = r.round.Recovery
		recovery.Text = r.recoveryText()
	}
	if r.round != nil && !r.sawHandlers && len(r.life.Starts) > 0 {
		effects.Text = fmt.Sprint(check.CountEffects(r.round.Trace, r.life))
		if r.isForeign {
			attempts.Text = r.attemptsText()
		}
	}
	isCompared := slices.ContainsFunc(slices.Concat(r.Result.Checks, r.accepted), func(c reports.Check) bool { return c.Statement == check.DataStatement })
	isCompared = isCompared && (r.round == nil || r.round.Trace.FirstRefusal() < 0)
	row := []crashtable.Cell{recovery, attempts, effects}
	for _, collection := range collections {
		cell := harmCell(collection, collections, []singleRun{*r.asRun()})
		if cell.Text == "ok" && (r.Result.Skipped != "" || !isCompared) {
			cell.Text = "-"
		}
		row = append(row, cell)
	}
	others := slices.DeleteFunc(slices.Concat(r.Result.Checks, r.accepted), func(c reports.Check) bool { return c.Statement == check.DataStatement })
	for _, column := range guaranteeColumns {
		isOwn := func(c reports.Check) bool { return keyOf(&c) == column.id || keyOf(&c) == column.name }
		own := slices.DeleteFunc(slices.Clone(others), func(c reports.Check) bool { return !isOwn(c) })
		others = slices.DeleteFunc(others, isOwn)
		row = append(row, r.verdictCell(column.name, own))
	}
	row = append(row, r.verdictCell(allElse, others))
	for i := range row {
		row[i].Window = r.window
	}
	return row
}

func (r *Report) recoveryText() string {
	switch {
	case r.round.Trace.FirstFault() < 0:
		return "no fault"
	case !r.round.Settled:
		return "never"
	}
	return fmt.Sprintf("%.1fs", r.round.Recovery.Seconds())
}

// attemptsText also says whether the queue has stopped a job that never succeeds.
func (r *Report) attemptsText() string {
	switch {
	case r.window != rows.CrashEveryTime && r.window != rows.ErrorEveryTime:
		return fmt.Sprint(r.attempts())
	case check.HasNoLimit(r.round.Trace, r.life):
		return fmt.Sprint(r.attempts(), ", no limit seen")
	}
	return fmt.Sprint(r.attempts(), ", then none")
}

// verdictCell joins some checks. None of them is "ok" in a run that was skipped.
func (r *Report) verdictCell(column string, checks []reports.Check) crashtable.Cell {
	cell := crashtable.Cell{Fault: column, Text: "-"}
	for _, c := range checks {
		switch {
		case slices.ContainsFunc(r.accepted, func(known reports.Check) bool { return known.Title() == c.Title() }):
			cell.Text = "violated*" // the known failures come last
		case len(c.Violations) > 0:
			return crashtable.Cell{Fault: column, Text: "VIOLATED", Invariant: c.Title(), What: c.Violations[0].What}
		case r.Result.Skipped == "" && (c.Exercise == nil || !c.Exercise.Vacuous()):
			cell.Text = "ok"
		}
	}
	return cell
}
