// Package gate runs the checks that a YAML file lists, and gives CI one verdict and one report.
package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/internal/chaos"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
	"github.com/fencepost-sim/fencepost/reports"
)

// Gate is a gate file that is ready to run, once.
type Gate struct {
	Report string // a folder; empty for no reports
	Strict bool   // anything incomplete or skipped fails the gate

	path     string
	stages   []stage
	stderr   io.Writer
	findings campaign.Findings
	kept     []string // saved plans of failed tests
	pages    []chaos.Page
}

// stage is one section of the file.
type stage struct {
	name  string
	line  int
	steps []step
}

type step func(context.Context) error

// Run runs all stages, also after one has failed or could not run. It returns the verdict that its
// reports have: an error if a stage could not run.
func (g *Gate) Run(ctx context.Context, out, stderr io.Writer) (passed bool, err error) {
	g.stderr = stderr
	for _, stage := range g.stages {
		err = errors.Join(err, g.runStage(ctx, stage, out))
		if errors.Is(err, errInterrupted) {
			break
		}
	}
	if g.Strict {
		strict := strictness(g.findings.Results)
		strict.Origin = reports.Location{File: g.path, Line: 1}
		g.findings.Results = append(g.findings.Results, strict)
		printStage(out, "strict", []reports.Result{strict}, 0)
	}
	if g.Report != "" {
		err = errors.Join(err, g.findings.Write(ctx, g.Report), chaos.WritePages(g.Report, g.pages),
			campaign.PrintReportFiles(out, g.Report))
	}
	for _, path := range g.kept {
		fmt.Fprintf(out, "kept      %s: commit it, and it is tried first from now on\n", path)
	}
	outcome := reports.VerdictOf(g.findings.Results).Outcome
	switch {
	case err != nil:
		fmt.Fprintln(out, "\nGATE FAILED: it could not run to its end.")
	case outcome != reports.Passed:
		fmt.Fprintln(out, "\nGATE FAILED: see the lines with FAIL.")
	case slices.ContainsFunc(g.findings.Results, func(r reports.Result) bool { return r.Skipped != "" }):
		fmt.Fprintln(out, "\nGATE PASSED: no check failed. The lines with SKIP are known failures, or were not fully checked.")
	default:
		fmt.Fprintln(out, "\nGATE PASSED: all checks passed.")
	}
	return outcome == reports.Passed, err
}

// runStage adds the results of a stage. An error becomes one of them, and is returned too.
func (g *Gate) runStage(ctx context.Context, stage stage, out io.Writer) (all error) {
	began, before := time.Now(), len(g.findings.Results)
	for _, step := range stage.steps {
		err := step(ctx)
		if ctx.Err() != nil {
			err = errInterrupted
		}
		if err != nil {
			g.addError(stage, err)
			all = errors.Join(all, fmt.Errorf("%s: %w", stage.name, err))
		}
		if errors.Is(err, errInterrupted) {
			break
		}
	}
	for i := before; i < len(g.findings.Results); i++ {
		g.findings.Results[i].Origin = reports.Location{File: g.path, Line: stage.line}
	}
	printStage(out, stage.name, g.findings.Results[before:], time.Since(began))
	return all
}

var errInterrupted = errors.New("interrupted, so the remaining checks have not run")

func (g *Gate) addError(stage stage, err error) {
	result := reports.ErrorResult("section", stage.name, redact.Text(err.Error()), shell.Simrun("gate", g.path))
	result.Advice = fmt.Sprintf("Fix the cause of this error, or the section in line %d of %s, and run the gate again.", stage.line, g.path)
	if errors.Is(err, errInterrupted) {
		result.Advice = "If a time limit has ended the job, raise that limit, or lower the budgets in " + g.path + "."
	}
	g.findings.Results = append(g.findings.Results, result)
}

func printStage(out io.Writer, name string, results []reports.Result, took time.Duration) {
	var text strings.Builder
	describeStage(&text, name, results, took)
	fmt.Fprint(out, inert.Text(redact.Known(text.String())))
}

func describeStage(out io.Writer, name string, results []reports.Result, took time.Duration) {
	tests := name == "tests"
	fmt.Fprintf(out, "%-10s %s, %.1f s\n", name, count(tests, results), took.Seconds())
	for _, result := range results {
		if result.IsError { // the command ends with the whole error
			reason, _, _ := strings.Cut(result.Skipped, "\n")
			fmt.Fprintf(out, "  FAIL  could not run: %s\n", reason)
		} else if result.Skipped != "" && result.Fails() {
			fmt.Fprintf(out, "  FAIL  %s: %s\n", result.Name, result.Skipped)
		} else if result.Skipped != "" {
			fmt.Fprintf(out, "  SKIP  %s: %s\n", result.Name, result.Skipped)
		}
		about := result.Name + ": "
		if result.IsRow && len(result.CrashTables) > 0 { // the first row carries what holds for all
			about = ""
		}
		if result.Note != "" {
			fmt.Fprintf(out, "  note  %s%s\n", about, result.Note)
		}
		for _, table := range result.CrashTables {
			text := strings.ReplaceAll(table.Table.String(), "\n", "\n        ")
			fmt.Fprintf(out, "  table %s%s: %s\n", about, table.Test, text)
		}
		for _, check := range result.Checks {
			shown := check.Violations // those of a test are of different invariants
			if !tests {
				shown = shown[:min(1, len(shown))]
			}
			for _, violation := range shown {
				fmt.Fprintf(out, "  FAIL  %s: %s: %s\n", result.Name, check.Label(), violation.What)
				if result.IsRow || result.Kind == "chaos" { // the values that differ, and the line that accepts the failure
					for line := range strings.Lines(violation.Story) {
						fmt.Fprint(out, "        ", line)
					}
				} else if violation.Fix != "" {
					fmt.Fprintf(out, "        fix       %s\n", violation.Fix)
				}
				if line := cmp.Or(violation.Reproduce, result.Reproduce); line != "" {
					fmt.Fprintf(out, "        reproduce %s\n", line)
				}
			}
		}
	}
}

// count summarizes the results. A test result covers a package, so its checks are counted instead.
func count(tests bool, results []reports.Result) string {
	all, failed, skipped, outdated, runs := 0, 0, 0, 0, 0
	for i := range results {
		runs += results[i].Runs
		switch {
		case strings.HasSuffix(results[i].Name, outdatedPlan):
			outdated++
		case strings.HasSuffix(results[i].Name, goneFinding), results[i].OnlyNote, results[i].IsAbsent:
		case results[i].Skipped != "" && !results[i].Fails():
			skipped++
			all++
		case tests && !results[i].Inconclusive:
			all += len(results[i].Checks)
			for _, check := range results[i].Checks {
				failed += min(1, len(check.Violations))
			}
		default:
			all++
			if results[i].Fails() {
				failed++
			}
		}
	}
	what := ""
	if tests {
		what = " tests"
	}
	line := fmt.Sprintf("%d of %d%s passed", all-failed-skipped, all, what)
	if skipped > 0 {
		line += fmt.Sprintf(", %d SKIPPED", skipped)
	}
	if outdated > 0 {
		line += fmt.Sprintf(", outdated plans: %d", outdated)
	}
	if failed > 0 {
		line += fmt.Sprintf(", %d FAILED", failed)
	}
	if runs > 0 {
		line += fmt.Sprintf(", in %d runs", runs)
	}
	return line
}

// runMutants skips the mutants that rewrite Fencepost's source if there is no checkout.
func (g *Gate) runMutants(ctx context.Context, all []*mutants.Mutant) error {
	usable := all
	if !shell.InCheckout() {
		usable = slices.DeleteFunc(slices.Clone(all), func(m *mutants.Mutant) bool { return !planting.Here(m) })
	}
	results, err := campaign.RunMutants(ctx, usable, false, g.stderr)
	g.findings.Results = append(g.findings.Results, campaign.MutantResults(results)...)
	if n := len(all) - len(usable); n > 0 {
		g.findings.Results = append(g.findings.Results, reports.Result{
			Kind: "mutant", Name: fmt.Sprintf("source mutants (%d)", n), Skipped: "they need a checkout of Fencepost",
		})
	}
	return err
}

// runChaos runs built-in scenarios in parallel, since they mostly wait for leases to expire.
func (g *Gate) runChaos(ctx context.Context, runs []*chaos.Config) error {
	done := make([]*chaos.Report, len(runs))
	var parallel errgroup.Group
	parallel.SetLimit(4)
	for i, s := range runs {
		if s.Scenario != nil && len(s.Service.Workers) == 0 {
			parallel.Go(func() (err error) {
				done[i], err = s.Run(ctx, io.Discard)
				return err
			})
		}
	}
	if err := parallel.Wait(); err != nil {
		return err
	}
	for i, s := range runs {
		if done[i] == nil {
			s.Progress = g.stderr
			var err error
			if done[i], err = s.Run(ctx, io.Discard); err != nil {
				return err
			}
		}
		done[i].PrefixPages(fmt.Sprintf("chaos-%d-", i+1))
		g.findings.Results, g.pages = append(g.findings.Results, done[i].Result), append(g.pages, done[i].Pages...)
	}
	return nil
}

// runTable runs the table with that number in the file.
func (g *Gate) runTable(ctx context.Context, table *chaos.Table, number int) error {
	table.Progress = g.stderr
	report, err := table.Run(ctx, io.Discard)
	if err != nil {
		return err
	}
	results, pages := report.Files(fmt.Sprintf("table-%d-", number))
	g.findings.Results = append(g.findings.Results, results...)
	g.pages = append(g.pages, pages...)
	return nil
}
