package chaos

// The crash table on real processes: of the built-in worker, or of a user's service.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/enginetest/chaos/player"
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
}

// TableReport is the outcome of a table.
type TableReport struct {
	Table crashtable.Table
	// Reports has one for each row, and then one for all single faults.
	Reports []*Report
}

// Holds is false after a violation, and if a row is inconclusive.
func (t *TableReport) Holds() bool {
	return !slices.ContainsFunc(t.Reports, func(r *Report) bool { return !r.Holds() })
}

// Files returns the results, of which the first has the table, and the pages of the failed runs.
// Call it once: it puts the prefix before the name of each page.
func (t *TableReport) Files(prefix string) (results []reports.Result, pages []Page) {
	for i, r := range t.Reports {
		r.PrefixPages(fmt.Sprintf("%s%d-", prefix, i+1))
		results = append(results, r.Result)
		pages = append(pages, r.Pages...)
	}
	if len(t.Table.Cells) > 0 {
		results[0].CrashTables = []reports.TestTable{{Test: "the " + t.Table.Title, Table: t.Table}}
	}
	return results, pages
}

// rowTries is how often a row runs while a stall of the machine makes it inconclusive.
const rowTries = 3

// Run writes progress, the table and the verdict to out.
func (t *Table) Run(ctx context.Context, out io.Writer) (*TableReport, error) {
	rows := t.selected(player.Rows())
	if len(rows) == 0 && !t.SingleFaults {
		return nil, fmt.Errorf("--only %q: no row begins with it", t.Only)
	}
	options, db, err := t.open(ctx)
	if err != nil {
		return nil, err
	}
	result := &TableReport{Table: crashtable.Table{Title: "engine on real processes", Key: tableKey}}
	warnings := make(chan string, len(rows)*rowTries+1)
	options.Warn = func(warning string) {
		select {
		case warnings <- warning:
		default: // the first ones are enough
		}
	}
	if options.Service == nil {
		fmt.Fprintf(out, "%s, real processes on %s\n\n", t.Variant, db.description)
		result.Reports, err = t.runBuiltIn(ctx, options, rows)
	} else {
		result.Table.Title = "service"
		fmt.Fprintf(out, "%d processes of your service on %s\n\n", t.Plan.Workers, db.description)
		result.Reports, err = t.runService(ctx, options, rows, out)
	}
	if err := db.close(); err != nil {
		options.Warn("could not stop the database: " + err.Error())
	}
	if err != nil {
		return nil, err
	}
	for len(warnings) > 0 {
		result.Reports[0].warn(<-warnings)
	}
	for i, row := range rows {
		result.Table.Cells = append(result.Table.Cells, result.Reports[i].cells(row.Name)...)
	}
	return result, result.print(out)
}

func (t *Table) selected(trials []player.Trial) []player.Trial {
	return slices.DeleteFunc(trials, func(trial player.Trial) bool { return !strings.HasPrefix(trial.Name, t.Only) })
}

// rowReport returns an empty report for a row.
func (t *Table) rowReport(name string) *Report {
	config := t.Config
	config.Scenario = &scenarios.Scenario{Name: name}
	config.Again = t.only(name)
	return config.newReport()
}

// only returns the command that repeats one trial.
func (t *Table) only(name string) string { return t.Again + " --only " + shell.Quote(name) }

// runBuiltIn runs the rows side by side, since they mostly wait for leases to expire.
func (t *Table) runBuiltIn(ctx context.Context, options player.Options, rows []player.Trial) ([]*Report, error) {
	done := make([]*Report, len(rows))
	var parallel errgroup.Group
	parallel.SetLimit(2)
	for i, row := range rows {
		parallel.Go(func() (err error) {
			for range rowTries {
				done[i], err = t.runScenario(ctx, options, row.Name)
				if err != nil || !done[i].isSpoiled() {
					break
				}
			}
			return err
		})
	}
	return done, parallel.Wait()
}

func (t *Table) runScenario(ctx context.Context, options player.Options, name string) (*Report, error) {
	scenario, err := scenarios.Lookup(name)
	if err != nil {
		return nil, err
	}
	report := t.rowReport(name)
	result, err := player.Scenario(ctx, options, scenario, t.Variant)
	if err != nil {
		return report, report.unlessInconclusive(err)
	}
	report.judgeScenario(result)
	return report, nil
}

// errUnsettled ends a bench on which pending deliveries would disturb the next trial.
var errUnsettled = errors.New("the service has not recovered")

// runService runs the rows, and then the single faults. If the service does not recover from one,
// the rest get new processes and a new database, unless the user has named the database.
func (t *Table) runService(ctx context.Context, options player.Options, rows []player.Trial, out io.Writer) ([]*Report, error) {
	var done []*Report
	singles := t.newSingles(out)
	use := func(bench *player.Bench) error {
		if err := warmUp(bench); err != nil {
			return err
		}
		for len(done) < len(rows) {
			report, settled, err := t.tryRow(bench, rows[len(done)])
			if err != nil {
				return err
			}
			done = append(done, report)
			if !settled {
				return errUnsettled
			}
		}
		if t.SingleFaults {
			return singles.resume(bench)
		}
		return nil
	}
	isComplete := func() bool { return len(done) == len(rows) && (!t.SingleFaults || singles.isComplete()) }
	err := player.WithBench(ctx, options, t.Plan.Workers, use)
	for errors.Is(err, errUnsettled) && t.Database == "" && !isComplete() {
		err = player.WithBench(ctx, options, t.Plan.Workers, use)
	}
	if err != nil && !errors.Is(err, errUnsettled) && !errors.Is(err, player.ErrInconclusive) {
		return nil, err
	}
	for _, row := range rows[len(done):] {
		report := t.rowReport(row.Name)
		report.inconclusive("it was not run: " + strings.TrimPrefix(err.Error(), inconclusivePrefix))
		done = append(done, report)
	}
	if t.SingleFaults {
		if !singles.isComplete() {
			singles.inconclusive("not all were run: " + strings.TrimPrefix(err.Error(), inconclusivePrefix))
		}
		done = append(done, singles.finish())
	}
	return done, nil
}

// warmUp delivers an event without a fault. That shows the service's lease, and whether its handler
// is visible, which a row does not if no handler runs in it.
func warmUp(bench *player.Bench) error {
	round, err := bench.Try(player.Trial{})
	if err == nil && !round.Settled {
		return fmt.Errorf("%w: without any fault, no delivery was completed in %v; check the topic of --publish",
			player.ErrInconclusive, round.Lasted.Round(time.Second))
	}
	return err
}

func (t *Table) tryRow(bench *player.Bench, row player.Trial) (report *Report, settled bool, err error) {
	scenario, err := scenarios.Lookup(row.Name)
	if err != nil {
		return nil, false, err
	}
	for range rowTries {
		round, err := bench.Try(row)
		if err != nil {
			return nil, false, err
		}
		report = t.rowReport(row.Name)
		report.judgeRow(scenario, round)
		report.countUnknown()
		settled = round.Settled
		if !settled || !report.isSpoiled() {
			break
		}
	}
	return report, settled, nil
}

// isSpoiled reports whether a run is inconclusive, perhaps only because the machine stalled.
func (r *Report) isSpoiled() bool { return r.Result.Status() == reports.Skipped && r.stall > 0 }
