package campaign

// The engine's crash table: one run of each scenario that stands for a crash window, a stalled
// heartbeat or a dropped notification.

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// tableScenarios are the rows.
var tableScenarios = []string{
	"crash-before-handler", "crash-during-handler", "crash-after-side-effect", "crash-after-history-success",
	"crash-after-history-error", "heartbeat-stall", "dropped-notification",
}

// guaranteeColumns names the invariants that have a column of their own, by their IDs.
var guaranteeColumns = []struct{ id, name string }{{"I2", "convergence"}, {"I3", "fencing"}, {"I6", "next attempt"}}

const tableKey = `"recovery" is the virtual time from the fault to the end of the delivery.
"convergence" requires one record of each attempt, and that each partial state is repaired in time.
"next attempt" requires exactly one after a failure: neither none nor two. "-" had nothing to check.
"all else" has the other invariants, and the scenario's expected outcome.`

// EngineTable is the crash table in one variant.
type EngineTable struct {
	Variant scenarios.Variant
	Seed    uint64
	JSON    bool
	Report  string // a folder
}

// Run prints the table.
func (e *EngineTable) Run(out io.Writer) (holds bool, err error) {
	table := newEngineTable()
	var runs []*scenarios.Run
	for _, name := range tableScenarios {
		scenario, err := scenarios.Lookup(name)
		if err != nil {
			return false, err
		}
		run, err := scenario.Run(scenarios.Options{Variant: e.Variant, Seed: e.Seed})
		if err != nil {
			return false, err
		}
		table.Cells = append(table.Cells, rowOf(run)...)
		runs = append(runs, run)
	}
	if e.Report != "" {
		if err := reports.WriteEngineTable(e.Report, table, runs); err != nil {
			return false, err
		}
	}
	holds = !slices.ContainsFunc(table.Cells, crashtable.Cell.Broken)
	if e.JSON {
		return holds, WriteJSON(out, table)
	}
	_, err = fmt.Fprintf(out, "%s\n\nThese commands replay the rows, with their timelines:\n%s", table, table.Commands())
	return holds, errors.Join(err, PrintReportFiles(out, e.Report))
}

func newEngineTable() *crashtable.Table { return &crashtable.Table{Title: "engine", Key: tableKey} }

// rowOf describes a run of one of tableScenarios. Only its first cell counts the run.
func rowOf(run *scenarios.Run) []crashtable.Cell {
	summary := reports.Summarize(run)
	var attempts []string
	effects := 0
	for _, event := range summary.Events {
		attempts = append(attempts, event.Attempts...)
		effects += event.Effects
	}
	row := []crashtable.Cell{
		recoveryCell(run.Journal),
		{Fault: "attempts", Text: strings.Join(attempts, ", ")},
		{Fault: "side effects", Text: fmt.Sprint(effects)},
	}
	row[0].Plans, row[0].Runs = 1, 1
	row[0].Plan = run.Plan.String()
	row[0].Reproduce = summary.Reproduce
	others := slices.Clone(summary.Properties)
	for _, column := range guaranteeColumns {
		i := slices.IndexFunc(others, func(p reports.PropertyResult) bool { return p.ID == column.id })
		row = append(row, verdictCell(column.name, others[i:i+1], nil))
		others = slices.Delete(others, i, i+1)
	}
	row = append(row, verdictCell("all else", others, summary.Unexpected))
	for i := range row {
		row[i].Window = run.Scenario.Name
	}
	return row
}

// recoveryCell has the time from a run's first fault to the write that ends its delivery.
func recoveryCell(j *journal.Journal) crashtable.Cell {
	endsDelivery := func(event journal.Event) bool {
		write, ok := event.Data.(*journal.Write)
		if !ok || event.Kind != journal.Wrote || !strings.HasSuffix(write.Collection, ".deliveries") {
			return false
		}
		status := document.Text(write.Document, "status")
		return status != "" && status != "pending"
	}
	isFault := func(event journal.Event) bool {
		return event.Kind == journal.FaultStruck || event.Kind == journal.Withheld
	}
	fault := slices.IndexFunc(j.Events, isFault)
	end := slices.IndexFunc(j.Events, endsDelivery)
	switch {
	case fault < 0:
		return crashtable.Cell{Fault: "recovery", Text: "no fault"}
	case end < 0:
		return crashtable.Cell{Fault: "recovery", Text: "never"}
	}
	recovery := j.Events[end].Time - j.Events[fault].Time
	return crashtable.Cell{Fault: "recovery", Text: fmt.Sprintf("%.0fs", recovery.Seconds()), Recovery: recovery}
}

// verdictCell joins some invariants, and the differences from the scenario's expected outcome.
func verdictCell(column string, results []reports.PropertyResult, unexpected []string) crashtable.Cell {
	cell := crashtable.Cell{Fault: column, Text: "-"}
	for _, result := range results {
		switch {
		case !result.Holds:
			return crashtable.Cell{Fault: column, Text: "VIOLATED", Invariant: result.ID + " " + result.Name, What: result.Violations[0]}
		case !result.Vacuous():
			cell.Text = "ok"
		}
	}
	if len(unexpected) > 0 {
		return crashtable.Cell{Fault: column, Text: "UNEXPECTED", Invariant: "the expected outcome", What: unexpected[0]}
	}
	return cell
}

// addRow keeps the first run of a scenario that is a row of the table.
func (f *Findings) addRow(r *Scenario) error {
	isKnown := f.table != nil && f.table.Cell(r.Scenario.Name, "recovery") != nil
	if isKnown || !slices.Contains(tableScenarios, r.Scenario.Name) {
		return nil
	}
	run, err := r.run(r.tableVariant(), r.Seed)
	if err != nil {
		return err
	}
	if f.table == nil {
		f.table = newEngineTable()
		f.tableAt = len(f.Results)
	}
	f.table.Cells = append(f.table.Cells, rowOf(run)...)
	return nil
}

// tableVariant prefers the variant that the command for the table has by default.
func (r *Scenario) tableVariant() scenarios.Variant {
	if slices.Contains(r.Variants, scenarios.DefaultVariant) {
		return scenarios.DefaultVariant
	}
	return r.Variants[0]
}

// withTable returns the results, of which the table's first scenario has the table.
func (f *Findings) withTable() []reports.Result {
	results := slices.Clone(f.Results)
	if f.table != nil {
		results[f.tableAt].CrashTables = []reports.TestTable{{Test: "the engine", Table: *f.table}}
	}
	return results
}
