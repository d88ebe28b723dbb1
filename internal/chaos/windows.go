package chaos

// The table of the single faults: for each window, what its faults have done to each collection.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/reports"
)

const windowsKey = `A window is a command or a call of the workers, or a run without an injection point.
"runs" counts those that have had their fault. The column of a collection or a call names each harm, with the
faults that have led to it. "undone" is a write that is left out of a document. "*" marks a known failure.`

// allElse is the column of the checks that have none of their own.
const allElse = "all else"

// windows returns the table. The runs must be in order.
func (s *singles) windows() crashtable.Table {
	table := crashtable.Table{Title: "service's commands", Key: windowsKey}
	var windows []string
	byWindow := map[string][]singleRun{}
	columns := slices.Clone(s.service.Collections)
	for _, run := range s.runs {
		if byWindow[run.window] == nil {
			windows = append(windows, run.window)
		}
		byWindow[run.window] = append(byWindow[run.window], run)
		columns = withHarmed(columns, slices.Concat(run.failed, run.accepted))
	}
	for _, window := range windows {
		runs := byWindow[window]
		count := crashtable.Cell{Window: window, Fault: "runs", Plans: len(runs), Reproduce: s.table.only(runs[0].name)}
		for _, run := range runs {
			if run.unreached == "" {
				count.Runs++
			}
		}
		count.Text = fmt.Sprintf("%d of %d", count.Runs, count.Plans)
		table.Cells = append(table.Cells, count)
		isRefused := slices.ContainsFunc(runs, func(run singleRun) bool { return run.isRefused })
		for _, column := range append(slices.Clip(columns), allElse) {
			cell := harmCell(column, columns, runs)
			cell.Window = window
			if cell.Text == "ok" && (count.Runs == 0 || isRefused || (column != allElse && !runs[0].isCompared)) {
				cell.Text = "-"
			}
			table.Cells = append(table.Cells, cell)
		}
	}
	return table
}

// withHarmed adds the collections that the checks name: a fault may lead to one that the runs
// without faults lack.
func withHarmed(collections []string, checks []reports.Check) []string {
	for _, c := range checks {
		if _, subject, ok := check.SplitHarm(&c); ok && columnOf(subject, collections) == "" {
			collections = append(collections, subject)
		}
	}
	return collections
}

// columnOf returns the collection or the call that a subject belongs to, or "".
func columnOf(subject string, columns []string) (column string) {
	for _, each := range columns {
		if check.IsWithin(subject, each) && len(each) > len(column) {
			column = each
		}
	}
	return column
}

// harmCell sums up the failures of some runs in a collection's column, or in allElse.
func harmCell(column string, columns []string, runs []singleRun) crashtable.Cell {
	cell := crashtable.Cell{Fault: column}
	var labels []string
	faultsOf := map[string][]string{}
	for _, run := range runs {
		for i, c := range slices.Concat(run.failed, run.accepted) {
			label, subject, ok := check.SplitHarm(&c)
			collection := columnOf(subject, columns)
			if !ok {
				label = keyOf(&c)
				collection = allElse
			}
			if collection != column {
				continue
			}
			cell.Outcome = cmp.Or(cell.Outcome, label)
			field := strings.Replace(strings.TrimPrefix(subject, column), ".", " ", 1)
			if i < len(run.failed) {
				label = strings.ToUpper(label) + field
				cell.Invariant = cmp.Or(cell.Invariant, c.Title())
				cell.What = cmp.Or(cell.What, c.Violations[0].What)
			} else {
				label += field + "*"
			}
			if !slices.Contains(labels, label) {
				labels = append(labels, label)
			}
			if run.fault != "" && !slices.Contains(faultsOf[label], run.fault) {
				faultsOf[label] = append(faultsOf[label], run.fault)
			}
		}
	}
	const shown = 2
	for i, label := range labels {
		if all := faultsOf[label]; len(all) > shown {
			labels[i] += fmt.Sprintf(" (%s, and %d more)", strings.Join(all[:shown], ", "), len(all)-shown)
		} else if len(all) > 0 {
			labels[i] += " (" + strings.Join(all, ", ") + ")"
		}
	}
	if len(labels) > shown+1 {
		labels = append(labels[:shown], fmt.Sprintf("and %d more", len(labels)-shown))
	}
	cell.Text = cmp.Or(strings.Join(labels, "; "), "ok")
	return cell
}
