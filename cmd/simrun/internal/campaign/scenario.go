// Package campaign runs the engine in the simulator and prints the results: scenarios, searches,
// mutants and saved runs. It is the work behind simrun's commands and the gate.
package campaign

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Scenario runs one scenario in several variants, with consecutive seeds.
type Scenario struct {
	Scenario *scenarios.Scenario
	Variants []scenarios.Variant
	Guard    scenarios.Guard
	Seed     uint64
	Runs     int // for each variant
	Schedule faults.Schedule
	Through  scenarios.Through

	JSON, Verbose bool
	Save, Trace   string // files
	Report        string // a folder

	seen *reports.Sweep // all runs, if they are reported
}

// Many reports whether more than one run is requested.
func (r *Scenario) Many() bool { return r.Runs > 1 || len(r.Variants) > 1 }

// Run prints the timeline of a single run, or the summary of many.
func (r *Scenario) Run(out, stderr io.Writer) (holds bool, err error) {
	if r.Many() {
		return r.sweep(out, stderr)
	}
	run, err := r.run(r.Variants[0], r.Seed)
	if err != nil {
		return false, err
	}
	summary := reports.Summarize(run)
	if err := r.saveRun(run); err != nil {
		return false, err
	}
	if err := errors.Join(reportRun(r.Report, run, nil, ""), writeTrace(r.Trace, run)); err != nil {
		return false, err
	}
	if r.JSON {
		return summary.Holds, summary.WriteJSON(out)
	}
	fmt.Fprintf(out, "%s: %s\n%s, seed %d\n\n%s\n\n", r.Scenario.Name, r.Scenario.Title, run.Variant, run.Seed, wrap(r.Scenario.Story, 100))
	if run.Guard != "" {
		fmt.Fprintf(out, "This run has the guard %s, so its outcome can differ.\n", run.Guard)
		if run.Guard == scenarios.MongoDB || run.Guard == scenarios.Postgres {
			fmt.Fprintln(out, "The side effect is a write to that database: its transaction cannot cover a charge.")
		}
		fmt.Fprintln(out)
	}
	if row := r.Scenario.Row; row != nil && r.Verbose {
		fmt.Fprintf(out, "crash window: %s\n\n", row)
	}
	writeTimeline := reports.Timeline
	if r.Verbose {
		writeTimeline = reports.FullTimeline
	}
	if err := writeTimeline(out, run.Journal); err != nil {
		return false, err
	}
	fmt.Fprintln(out)
	return summary.Holds, errors.Join(summary.WriteText(out), PrintReportFiles(out, r.Report))
}

func (r *Scenario) run(variant scenarios.Variant, seed uint64) (*scenarios.Run, error) {
	plan := r.Scenario.Plan(variant, r.Schedule)
	return r.Scenario.Run(scenarios.Options{Variant: variant, Guard: r.Guard, Seed: seed, Plan: &plan, Through: r.Through})
}

func (r *Scenario) saveRun(run *scenarios.Run) error {
	if r.Save == "" {
		return nil
	}
	return writeReplay(r.Save, run, nil, "")
}

// wrap breaks a text into lines.
func wrap(text string, width int) string {
	var b strings.Builder
	length := 0
	for _, word := range strings.Fields(text) {
		if length > 0 && length+1+len(word) > width {
			b.WriteString("\n")
			length = 0
		} else if length > 0 {
			b.WriteString(" ")
			length++
		}
		b.WriteString(word)
		length += len(word)
	}
	return b.String()
}
