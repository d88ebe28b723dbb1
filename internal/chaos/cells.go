package chaos

// The full tables, for -v and the page. The rows have the columns of the simulation's table. The
// other windows say what their faults have done to each collection and call.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/reports"
)

const tableKey = `"recovery" is the workers' time from the fault to the job's end, and "attempts" counts the starts of its handler.
"side effects" counts those of the handler's first call or write. "-" had nothing to check.
"next attempt" is the guarantee of exactly one next attempt, and "all else" has the other checks.`

const windowsKey = `A window is a command or a call of the workers, or a run without an injection point.
"runs" counts those that have had their fault. "undone" is a write that is left out of a document.`

const sourcesKey = `The column of a collection or a call says whether it is as without a fault. "*" marks a known failure.`

// allElse is the column of the checks that have none of their own.
const allElse = "all else"

// guaranteeColumns names the checks that have a column of their own, each with its invariant.
var guaranteeColumns = []struct{ id, name string }{{"I2", check.Convergence}, {"I3", check.Fencing}, {"I6", check.NextAttempt}}

func (t *TableReport) addTables() {
	sources := slices.Clone(t.verdict.Compared)
	for _, row := range t.verdict.Rows {
		for _, f := range row.Findings { // a fault may lead to one that the runs without faults lack
			if f.Subject != "" && check.SourceOf(f.Subject, sources) == "" {
				sources = append(sources, f.Subject)
			}
		}
	}
	named := crashtable.Table{Title: t.config.title(), Key: tableKey}
	others := crashtable.Table{Title: "service's commands", Key: windowsKey}
	for _, group := range byWindow(t.verdict.Rows) {
		table := &others
		var cells []crashtable.Cell
		if group[0].Trial.IsRow {
			table = &named
			cells = t.rowCells(&group[0], sources)
		} else {
			cells = windowCells(group, sources)
		}
		cells[0].Reproduce = t.config.only(group[0].Trial.Name)
		for _, cell := range cells {
			cell.Window = group[0].Trial.Window()
			table.Cells = append(table.Cells, cell)
		}
	}
	for _, table := range []crashtable.Table{named, others} {
		if len(sources) > 0 {
			table.Key += "\n" + sourcesKey
		}
		if len(table.Cells) > 0 {
			t.Tables = append(t.Tables, table)
		}
	}
}

// rowCells returns a row. Only its first cell counts the run.
func (t *TableReport) rowCells(row *check.Row, sources []string) []crashtable.Cell {
	run, q, seen := row.Run, t.queue, t.journals[row.Trial.Name]
	recovery := crashtable.Cell{Fault: "recovery", Text: "not run", Plans: 1}
	attempts := crashtable.Cell{Fault: "attempts", Text: "-"}
	effects := crashtable.Cell{Fault: "side effects", Text: "-"}
	switch {
	case run.Absent != "":
		recovery.Text = "no such window"
	case !row.HasRun():
	case seen != nil:
		recovery.Runs = 1
		recovery.Recovery, recovery.Text = recoveryOf(seen.journal).label()
		attempts.Text = cmp.Or(strings.Join(seen.hit.Attempts, ", "), "-")
		effects.Text = "unseen"
	default:
		recovery.Runs = 1
		recovery.Recovery = run.Recovery
		recovery.Text = recoveryText(run)
		attempts.Text = fmt.Sprint(run.Trace.Count(history.HandlerStart))
		if check.HasNoLimit(run.Trace, q) {
			attempts.Text += ", no limit seen"
		} else if row.Trial.Experiment.EveryTime {
			attempts.Text += ", then none"
		}
	}
	if seen != nil && seen.sawHandlers {
		effects.Text = fmt.Sprint(seen.hit.Effects)
	} else if row.HasRun() && len(q.Starts) > 0 {
		effects.Text = fmt.Sprint(check.CountEffects(run.Trace, q))
	}
	cells := []crashtable.Cell{recovery, attempts, effects}
	for _, source := range sources {
		cells = append(cells, harmCell(source, sources, []check.Row{*row}))
	}
	held := slices.DeleteFunc(heldIn(row), func(c reports.Check) bool { return c.Statement == dataStatement || c.Vacuous() || row.Open != "" })
	findings := slices.DeleteFunc(slices.Clone(row.Findings), func(f check.Finding) bool { return f.Subject != "" })
	for _, column := range guaranteeColumns {
		isHeld := func(c reports.Check) bool { return c.ID == column.id || c.Name == column.name }
		isOwn := func(f check.Finding) bool { return f.Kind == column.id || f.Kind == column.name }
		own := slices.DeleteFunc(slices.Clone(findings), func(f check.Finding) bool { return !isOwn(f) })
		cells = append(cells, verdictCell(column.name, own, slices.ContainsFunc(held, isHeld)))
		findings, held = slices.DeleteFunc(findings, isOwn), slices.DeleteFunc(held, isHeld)
	}
	return append(cells, verdictCell(allElse, findings, len(held) > 0))
}

func recoveryText(run *history.Run) string {
	switch {
	case run.Trace.FirstFault() < 0:
		return "no fault"
	case !run.Settled:
		return "never"
	}
	return fmt.Sprintf("%.1fs", run.Recovery.Seconds())
}

// verdictCell joins some findings. isChecked says that a check of the column has had a case.
func verdictCell(column string, findings []check.Finding, isChecked bool) crashtable.Cell {
	cell := crashtable.Cell{Fault: column, Text: "-"}
	if isChecked {
		cell.Text = "ok"
	}
	for _, f := range findings {
		if f.Known == "" {
			return crashtable.Cell{Fault: column, Text: "VIOLATED", Invariant: f.Name(), What: f.What}
		}
		cell.Text = "violated*"
	}
	return cell
}

func windowCells(group []check.Row, sources []string) []crashtable.Cell {
	count := crashtable.Cell{Fault: "runs", Plans: len(group)}
	for _, row := range group {
		if row.Open == "" {
			count.Runs++
		}
	}
	count.Text = fmt.Sprintf("%d of %d", count.Runs, count.Plans)
	cells := []crashtable.Cell{count}
	for _, column := range append(slices.Clip(sources), allElse) {
		cells = append(cells, harmCell(column, sources, group))
	}
	return cells
}

// harmCell sums up the findings of some runs in a source's column, or in allElse.
func harmCell(column string, sources []string, group []check.Row) crashtable.Cell {
	const shown = 2
	cell := crashtable.Cell{Fault: column, Text: "-"}
	var labels []string
	faultsOf := map[string][]string{}
	for _, row := range group {
		if row.HasRun() && row.Open == "" && (row.IsCompared || column == allElse) {
			cell.Text = "ok"
		}
		for _, f := range row.Findings {
			if cmp.Or(check.SourceOf(f.Subject, sources), allElse) != column {
				continue
			}
			cell.Outcome = cmp.Or(cell.Outcome, f.Kind)
			field := strings.Replace(strings.TrimPrefix(f.Subject, column), ".", " ", 1)
			label := f.Kind + field + "*"
			if f.Known == "" {
				label = strings.ToUpper(f.Kind) + field
				cell.Invariant = cmp.Or(cell.Invariant, f.Name())
				cell.What = cmp.Or(cell.What, f.What)
			}
			if !slices.Contains(labels, label) {
				labels = append(labels, label)
			}
			kind, position := row.Trial.Fault()
			if fault := fmt.Sprint(kind, " ", position); kind != "" && !row.Trial.IsRow && !slices.Contains(faultsOf[label], fault) {
				faultsOf[label] = append(faultsOf[label], fault)
			}
		}
	}
	for i, label := range labels {
		if all := faultsOf[label]; len(all) > 0 {
			labels[i] += " (" + strings.Join(firstOf(all, shown), ", ") + ")"
		}
	}
	cell.Text = cmp.Or(strings.Join(firstOf(labels, shown+1), "; "), cell.Text)
	return cell
}

// firstOf shortens a list, and says how much it has left out.
func firstOf(all []string, count int) []string {
	if len(all) <= count {
		return all
	}
	return append(slices.Clip(all[:count]), fmt.Sprintf("and %d more", len(all)-count))
}
