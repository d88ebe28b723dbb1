package campaign

import (
	"cmp"
	"context"
	"io"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Findings collects the results of several campaigns for one report.
type Findings struct {
	Results []reports.Result

	seen     reports.Sweep
	found    []reports.Found   // shrunk and saved
	failures []explore.Failure // not shrunk yet
	// table is the engine's crash table, or nil. tableAt is the index of its first result.
	table   *reports.CrashTable
	tableAt int
}

// AddScenario runs the scenario.
func (f *Findings) AddScenario(ctx context.Context, r *Scenario) error {
	if err := f.addRow(r); err != nil {
		return err
	}
	r.seen = &f.seen
	tally := &variantTally{Scenario: r}
	for run := range r.inOrder(r.Runs * len(r.Variants)) {
		if err := cmp.Or(run.err, ctx.Err()); err != nil {
			return err
		}
		tally.add(run)
	}
	f.Results, f.failures = append(f.Results, tally.results...), append(f.failures, tally.failures...)
	return nil
}

// AddSearch runs the search, which must reach the minimums.
func (f *Findings) AddSearch(ctx context.Context, x *Search, minimums Minimums, stderr io.Writer) error {
	x.seen = &f.seen
	searched, err := x.search(ctx, stderr)
	if err != nil {
		return err
	}
	result, found := x.result(searched)
	if minimums.Coverage > 0 {
		result.Checks = append(result.Checks, searched.minimumCoverage(minimums.Coverage))
	}
	if len(minimums.Exercised) > 0 {
		result.Checks = append(result.Checks, searched.minimumExercise(minimums.Exercised))
	}
	f.Results, f.found = append(f.Results, result), append(f.found, found...)
	return nil
}

// Write writes all reports into the folder. Once ctx is done, it soon stops shrinking
// failures, and writes no more examples.
func (f *Findings) Write(ctx context.Context, folder string) error {
	f.seen.Stop = ctx.Done()
	found, err := saveShrunk(ctx, folder, f.failures)
	if err != nil {
		return err
	}
	return f.seen.WriteFiles(folder, f.withTable(), append(f.found, found...))
}

func (r *Scenario) writeReport(tally *variantTally) error {
	if r.Report == "" {
		return nil
	}
	found, err := saveShrunk(context.Background(), r.Report, tally.failures)
	if err != nil {
		return err
	}
	return r.seen.WriteFiles(r.Report, tally.results, found)
}

// saveShrunk puts the failures of scenarios beside their report.
func saveShrunk(ctx context.Context, folder string, failures []explore.Failure) (found []reports.Found, err error) {
	known := engineSearch(func() ([]explore.Failure, error) { return failures, nil })
	records, err := known.run(ctx, runFolder{path: folder, prefix: func(finding.Violation) string { return "found" }})
	for _, record := range records {
		found = append(found, reports.Found{Failure: explore.FailureOf(record.Failure), Reproduce: reports.ReproduceFile(record.Kept, "")})
	}
	return found, err
}

// variantTally aggregates the runs of a sweep into one result per variant.
type variantTally struct {
	*Scenario
	results  []reports.Result
	failures []explore.Failure
}

// add records a run. Runs must be added in order.
func (t *variantTally) add(run runResult) {
	if t.seen == nil {
		return
	}
	if run.checked != nil {
		run.checked.Reproduce = t.commandLine()
		t.results = append(t.results, *run.checked)
		if run.failed != nil {
			t.addFailure(run.failed)
		}
		return
	}
	result := &t.results[len(t.results)-1]
	if run.failed != nil {
		t.addFailure(run.failed)
	}
	if run.failed != nil && result.Failed < maxShownFailures {
		result.Add(reports.Checked(run.failed, BugOf(nil)))
		return
	}
	result.Count(run.exercised)
	if result.Runs++; run.failed != nil {
		result.Failed++
		result.CountViolations(reports.Summarize(run.failed))
	}
}

// addFailure keeps the failures of a run that are new.
func (t *variantTally) addFailure(run *scenarios.Run) {
	outcome := explore.Judge(run)
	for _, violation := range outcome.Violations {
		t.failures = append(t.failures, explore.Failure{
			Subject: explore.Load{Workload: run.Workload}, Outcome: outcome, Violation: violation,
		})
	}
	t.failures = distinct(t.failures)
}
