package chaos

// The crash table on real processes: of the built-in worker, or of a user's service.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/builtin"
	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/chaos/storm"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Table describes a crash table. Of its Config, Scenario and Save are unused, and of the Plan all
// but Workers.
type Table struct {
	Config
	// SingleFaults adds each fault at each command of a service.
	SingleFaults bool
	// Only selects the rows and single faults whose names begin with it.
	Only string
	// RealTime keeps a service's table from skipping idle time.
	RealTime bool
}

// TableReport is the outcome of a table.
type TableReport struct {
	// Tables has that of the rows, and then that of the single faults. Either may be missing.
	Tables []crashtable.Table
	// Reports has one for each row of both, and one for all single faults. Those for what no row
	// has checked come last.
	Reports []*Report

	description string   // of a foreign queue
	guarantees  []string // a line for each
	scope       []string // see study.Study.Scope
	assumptions []string // see study.Study.Assumptions
	provisos    []string // see Config.provisos
	doubts      []string // why a pass holds only in part
	limits      []string // of all rows; see Report.limits
}

// Holds is false after a violation, and if a row is inconclusive.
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
	notes := slices.DeleteFunc(slices.Concat(t.doubts, t.guarantees, t.provisos, t.scope, t.limits, []string{results[0].Note}), func(note string) bool { return note == "" })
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
	result.IsExcused = r.isAbsent
	result.IsAbsent = r.isAbsent
	note := r.knownNote()
	switch {
	case note == "":
	case result.Status() == reports.Holds:
		result.Skipped = note
		result.IsExcused = true
	default:
		result.Note = strings.TrimPrefix(result.Note+"; "+note, "; ")
	}
	return result
}

// Run writes progress, the tables and the verdict to out. After Ctrl-C, it reports the runs so far.
func (t *Table) Run(ctx context.Context, out io.Writer) (*TableReport, error) {
	out = masked{out}
	progress := masked{cmp.Or(t.Progress, out)}
	if t.Service.IsBuiltIn() {
		t.Plan.Workers = t.Variant.Replicas
		if all := rows.Of(queue.Protocol(), t.Plan.Workers); !slices.ContainsFunc(all, t.selects) {
			return nil, fmt.Errorf("--only %q: no row begins with it. The rows are %s", t.Only, strings.Join(rows.NamesOf(all), ", "))
		}
		t.Service.Events = []builtin.Event{{Topic: t.workload().Topics[0].Name, Data: "{}"}}
	} else if err := rows.CheckOnly(t.Only); err != nil {
		return nil, err
	}
	fmt.Fprintln(progress, "starting MongoDB and the workers")
	whyRealTime := t.whyRealTime()
	options, db, err := t.open(ctx, whyRealTime == "")
	if err != nil {
		return nil, err
	}
	var warnings warnings
	options.Warn = warnings.add
	options.Hint = firstOnly(progress)
	result := &TableReport{}
	if t.Service.IsBuiltIn() {
		options.Workload = t.workload()
		fmt.Fprintf(out, "%s, real processes on %s\n", t.Variant, db.description)
	} else {
		fmt.Fprintf(out, "%d processes of your service on %s\n", t.Plan.Workers, db.description)
		if whyRealTime != "" {
			fmt.Fprintf(progress, "idle time is not skipped: %s. Each run waits for up to three leases, "+
				"and a lease of over a minute cannot be measured, so give the worker one of a few seconds\n", whyRealTime)
		}
	}
	err = t.runService(ctx, options, progress, result)
	if err := db.close(); err != nil {
		options.Warn("could not stop the database: " + err.Error())
	}
	if err != nil {
		return nil, t.withConnections(err)
	}
	result.scope = append(result.scope, t.connections()...)
	result.provisos = t.provisos(result.assumptions)
	if unmatched := t.Known.unmatched(); len(unmatched) > 0 && t.Only == "" && ctx.Err() == nil {
		options.Warn("these known failures have not occurred: " + strings.Join(unmatched, ", "))
	}
	if unused := t.Service.Routes.UnusedMocks(); len(unused) > 0 && ctx.Err() == nil {
		options.Warn("--mock names a host that was never called, so check the spelling: " + strings.Join(unused, ", "))
	}
	if unused := t.Service.Routes.UnusedKeyRules(); len(unused) > 0 && ctx.Err() == nil {
		options.Warn("no call had a key for these flags, so check the spelling: " + strings.Join(unused, ", "))
	}
	warnings.moveTo(result.Reports[0])
	return result, result.print(out)
}

// workload returns that of the built-in worker. Its handler ignores a cancellation, so that a stale
// one still tries to record its success.
func (t *Table) workload() scenarios.Workload {
	stubborn := scenarios.Workload{Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Stubborn: true}}}}
	return storm.SpeedUp(stubborn.In(t.Variant))
}

// title names the workers.
func (t *Table) title() string {
	if t.Service.IsBuiltIn() {
		return "engine on real processes"
	}
	return "service"
}

// whyRealTime says why the table cannot skip idle time, or returns "".
func (t *Table) whyRealTime() string {
	switch {
	case t.Service.IsBuiltIn():
		return "the built-in worker has short leases"
	case t.RealTime:
		return "you gave --real-time"
	case t.Service.Unguarded:
		return "with --unguarded, a worker may be out of the clock's reach"
	case len(t.Service.Routes.Allowed()) > 0:
		return "a host of --allow has a clock of its own"
	case t.MongoDB != "model" && t.MongoDB != "local=1":
		return "only the model and --mongodb local=1 follow the table's clock"
	}
	if err := clock.Available(); err != nil {
		return err.Error()
	}
	return ""
}

// addRows adds the table of the reports so far, which are those of the rows.
func (t *TableReport) addRows(title string, collections []string) {
	table := crashtable.Table{Title: title, Key: tableKey}
	if len(t.Reports) > 0 && t.Reports[0].isForeign {
		table.Key = foreignKey
	}
	for _, r := range t.Reports {
		collections = withHarmed(slices.Clip(collections), slices.Concat(r.Result.Checks, r.accepted))
	}
	if len(collections) > 0 {
		table.Key += "\n" + collectionsKey
	}
	for _, r := range t.Reports {
		table.Cells = append(table.Cells, r.cells(collections)...)
	}
	if len(table.Cells) > 0 {
		t.Tables = append(t.Tables, table)
	}
}

func (t *Table) selects(trial rows.Trial) bool { return strings.HasPrefix(trial.Name, t.Only) }

func (t *Table) selected(trials []rows.Trial) []rows.Trial {
	return slices.DeleteFunc(trials, func(trial rows.Trial) bool { return !t.selects(trial) })
}

// rowReport returns an empty report for a row.
func (t *Table) rowReport(name string) *Report {
	report := t.newReport()
	report.Result.Name = t.nameOf(name)
	report.Result.Reproduce = t.only(name)
	report.window = name
	return report
}

// only returns the command that repeats one trial.
func (t *Table) only(name string) string { return t.Again + " --only " + shell.Quote(name) }

// isSpoiled reports whether a run was skipped, perhaps only because the machine stalled.
func (r *Report) isSpoiled() bool {
	if r.isForeign {
		return r.Result.Status() == reports.Skipped && r.Result.Inconclusive
	}
	return r.Result.Status() == reports.Skipped && r.stall > 0
}
