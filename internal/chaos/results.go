package chaos

// Turns the verdict of a table into reports: one for each window, and one for each further gap.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// byWindow groups the rows of a verdict, in their order.
func byWindow(all []check.Row) (groups [][]check.Row) {
	for _, row := range all {
		i := slices.IndexFunc(groups, func(group []check.Row) bool { return group[0].Trial.Window() == row.Trial.Window() })
		if i < 0 {
			groups = append(groups, []check.Row{row})
		} else {
			groups[i] = append(groups[i], row)
		}
	}
	return groups
}

func (t *TableReport) addReports() {
	for _, group := range byWindow(t.verdict.Rows) {
		t.Reports = append(t.Reports, t.reportOf(group))
	}
	for _, gap := range t.verdict.Gaps {
		i := slices.IndexFunc(t.Reports, func(r *Report) bool { return r.window == gap.Name })
		if i < 0 {
			i = len(t.Reports)
			t.Reports = append(t.Reports, t.config.newReport())
			t.Reports[i].Result.Name = gap.Name
		}
		r := t.Reports[i]
		if gap.Known != "" {
			r.Result.Skipped = notCheckedPrefix + gap.Why
			r.Result.IsExcused = true
		} else {
			r.inconclusive(gap.Why + t.adviceOn(gap, "; "))
		}
	}
}

// adviceOn returns the line that accepts a gap, after a separator.
func (t *TableReport) adviceOn(gap check.Gap, separator string) string {
	if gap.IsFinal || t.config.Service.IsBuiltIn() {
		return ""
	}
	return separator + t.config.Known.Advice(gap.Line())
}

// reportOf joins the runs of one window. A check has passed if none of them has failed it.
func (t *TableReport) reportOf(group []check.Row) *Report {
	first, config := &group[0], t.config
	r := config.newReport()
	r.window = first.Trial.Window()
	r.Result.Name = config.nameOf(r.window)
	r.Result.Reproduce = config.only(first.Trial.Name)
	r.timeline = first.Run.Trace.Timeline()
	shown := first
	var held []reports.Check
	for i := range group {
		row := &group[i]
		if row.HasRun() {
			r.Result.Runs++
		}
		if row.Fails() {
			r.Result.Failed++
		}
		if row.Fails() && r.Result.Failed == 1 {
			shown = row
			r.Result.Reproduce = config.only(row.Trial.Name)
			r.timeline = timelineOf(row)
		}
		t.addFindings(r, row)
		held = append(held, heldIn(row)...)
	}
	for _, c := range held {
		isListed := func(other reports.Check) bool { return other.Statement == c.Statement }
		if !slices.ContainsFunc(slices.Concat(r.Result.Checks, r.accepted), isListed) {
			r.Result.Checks = append(r.Result.Checks, c)
		}
	}
	switch {
	case first.Run.Absent != "":
		r.Result.Skipped = absentPrefix + first.Run.Absent
		r.Result.IsAbsent = true
		r.Result.IsExcused = true
	case !slices.ContainsFunc(group, func(row check.Row) bool { return row.Open == "" }):
		r.Result.Skipped = notCheckedPrefix + first.Open
	}
	if seen := t.journals[shown.Trial.Name]; seen != nil && (first.Trial.IsRow || shown.Fails()) {
		r.keepRun(&scenarios.Run{Journal: seen.journal}, seen.hit)
	}
	return r
}

// addFindings adds those of a run that its window lacks. The last has the timeline, unless an
// invariant's page has it.
func (t *TableReport) addFindings(r *Report, row *check.Row) {
	before := len(r.Result.Checks)
	for _, f := range row.Findings {
		c := t.checkOf(row, f)
		isListed := slices.ContainsFunc(r.Result.Checks, func(other reports.Check) bool { return other.Title() == c.Title() })
		if f.Known != "" {
			r.accept(c, f.Known)
		} else if !isListed {
			r.Result.Checks = append(r.Result.Checks, c)
		}
	}
	if last := len(r.Result.Checks) - 1; last >= before && !allObserved(row) {
		r.Result.Checks[last].Violations[0].Story += timelineOf(row)
	}
}

func allObserved(row *check.Row) bool {
	return !slices.ContainsFunc(row.Findings, func(f check.Finding) bool { return f.Check == nil && f.Known == "" })
}

func timelineOf(row *check.Row) string { return slices.Concat(row.Run.Trace, row.Run.Probe).Timeline() }

// checkOf words a finding. One that also comes without a fault is accepted in every window.
func (t *TableReport) checkOf(row *check.Row, f check.Finding) reports.Check {
	window := row.Trial.Window()
	for _, other := range t.verdict.Rows {
		isSame := func(g check.Finding) bool { return g.Name() == f.Name() }
		if other.Run.Trace.FirstFault() < 0 && other.Trial.Name != row.Trial.Name && slices.ContainsFunc(other.Findings, isSame) {
			window = ""
		}
	}
	c := t.config.explain(f, window, t.journals[row.Trial.Name])
	for i := range c.Violations {
		c.Violations[i].Reproduce = t.config.only(row.Trial.Name)
	}
	return c
}

// heldIn returns the checks that a run has put to the test, whether or not it has passed them.
func heldIn(row *check.Row) (checks []reports.Check) {
	if row.IsCompared {
		checks = append(checks, reports.Check{Name: "same data", Statement: dataStatement})
	}
	for _, name := range row.AtStake {
		if !slices.Contains(row.Observed.AtStake, name) {
			checks = append(checks, reports.Check{Name: name, Statement: check.Statements[name]})
		}
	}
	return append(checks, slices.DeleteFunc(slices.Clone(row.Observed.Checks), isViolated)...)
}

// Holds is false after a finding or a gap that is not known.
func (t *TableReport) Holds() bool {
	return !slices.ContainsFunc(t.Reports, func(r *Report) bool { return r.Result.Fails() })
}

// Files returns the results, of which the first has the tables, and the pages of the rows.
// Call it once: it puts the prefix before the name of each page.
func (t *TableReport) Files(prefix string) (results []reports.Result, pages []Page) {
	for i, r := range t.Reports {
		r.PrefixPages(fmt.Sprintf("%s%d-", prefix, i+1))
		results = append(results, r.rowResult())
		pages = append(pages, r.Pages...)
	}
	for _, table := range t.Tables {
		results[0].CrashTables = append(results[0].CrashTables, t.withRuns(table))
	}
	notes := slices.Concat(t.guarantees(), t.provisos, t.details(), t.notes, t.warnings)
	if results[0].Note != "" {
		notes = append(notes, results[0].Note)
	}
	results[0].Note = strings.Join(notes, "; ")
	results[0].Remarks = notes
	return results, pages
}

// rowResult returns the result of a table's report. A row whose only failures are known has not
// passed, so it counts as skipped.
func (r *Report) rowResult() reports.Result {
	result := r.Result
	result.Kind = "table"
	result.IsRow = true
	switch note := r.knownNote(); {
	case note == "":
	case result.Status() == reports.Holds:
		result.Skipped = note
		result.IsExcused = true
	default:
		result.Note = note
	}
	return result
}

// withRuns leads from each row of a table's page to its run: a page if the service follows the
// protocol, and otherwise a timeline. The pages must have their final names.
func (t *TableReport) withRuns(table crashtable.Table) reports.TestTable {
	shown := reports.TestTable{Test: "the " + table.Title, Table: table}
	for _, row := range table.Rows() {
		r := t.Reports[slices.IndexFunc(t.Reports, func(r *Report) bool { return r.window == row[0].Window })]
		run := reports.RowRun{Window: r.window, Reproduce: r.Result.Reproduce, Timeline: r.timeline}
		switch {
		case len(r.Pages) > 0:
			run.Page = r.Pages[0].file
			run.Timeline = ""
		case r.Result.IsAbsent:
			run = reports.RowRun{Window: r.window, Timeline: r.Result.Skipped}
		case r.timeline == "":
			run.Timeline = r.Result.Skipped
		}
		shown.Runs = append(shown.Runs, run)
	}
	return shown
}
