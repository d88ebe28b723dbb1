package chaos

// Prints the result of a table for a terminal.

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
	"github.com/fencepost-sim/fencepost/reports"
)

// print writes the table, what has failed, and the verdict. A single row comes with its timeline.
func (t *TableReport) print(out io.Writer) error {
	if len(t.Tables) == 1 && len(t.Tables[0].Rows()) == 1 {
		if err := t.printTimeline(out); err != nil {
			return err
		}
	}
	for _, table := range t.Tables {
		fmt.Fprintf(out, "%s\n\n", &table)
	}
	t.printProblems(out)
	all := &Report{ofService: t.Reports[0].ofService, provisos: t.provisos, doubt: strings.Join(t.doubts, ". ")}
	var results []reports.Result
	var notChecked []string
	for _, r := range t.Reports {
		all.stall = max(all.stall, r.stall)
		all.sawHandlers = all.sawHandlers || r.sawHandlers
		all.isForeign = all.isForeign || r.isForeign
		all.accepted = append(all.accepted, r.accepted...)
		all.addKnownLines(r.knownLines)
		if r.Result.Note != "" {
			all.warn(r.Result.Name + ": " + r.Result.Note)
		}
		if r.Result.Inconclusive {
			all.inconclusive("see the lines with SKIP")
		} else if r.Result.Status() == reports.Skipped && !r.isAbsent && !r.isSummary {
			notChecked = append(notChecked, r.Result.Name)
		}
		all.Result.Checks = append(all.Result.Checks, r.Result.Checks...)
		results = append(results, r.Result)
	}
	if note := all.knownNote(); note != "" {
		all.warn(note)
	}
	if t.description != "" {
		fmt.Fprintf(out, "The queue's description. Correct a wrong line under \"table\" in the gate's file, or with --describe KEY=VALUE:\n%s\n", t.description)
	}
	for _, sentence := range t.scope {
		fmt.Fprintf(out, "%s%s.\n", strings.ToUpper(sentence[:1]), sentence[1:])
	}
	if len(notChecked) > 0 {
		fmt.Fprintf(out, "These rows were not checked: %s.\n", strings.Join(notChecked, ", "))
	}
	t.limits = all.limits()
	all.printRemarks(out, results...)
	if len(t.guarantees) > 0 {
		fmt.Fprintf(out, "\n%s.\n", inert.Text(strings.Join(t.guarantees, ".\n")))
	}
	_, err := fmt.Fprintf(out, "%s.\n", all.verdict())
	return err
}

// printTimeline prints that of the only run, unless its failure has it.
func (t *TableReport) printTimeline(out io.Writer) error {
	only := t.Reports[0]
	switch {
	case only.run != nil:
		if err := reports.Timeline(out, only.run.Journal); err != nil {
			return err
		}
	case only.round != nil && t.Holds():
		fmt.Fprint(out, only.round.Trace.Timeline())
	default:
		return nil
	}
	_, err := fmt.Fprintln(out)
	return err
}

// printProblems prints each row that was skipped, and each failure with the first row that has it.
func (t *TableReport) printProblems(out io.Writer) {
	var lines []string
	further := map[string][]string{} // the other rows of each failure
	for _, r := range t.Reports {
		isNew := r.Result.Skipped != ""
		for _, c := range r.Result.Checks {
			line := lineOf(&c, r.window)
			if check.IsViolated(c) && !slices.Contains(lines, line) {
				lines = append(lines, line)
				isNew = true
			}
		}
		if isNew {
			r.printProblems(out)
			continue
		}
		for _, c := range r.Result.Checks {
			if line := lineOf(&c, r.window); check.IsViolated(c) {
				further[line] = append(further[line], r.Result.Name)
			}
		}
	}
	for _, line := range lines {
		if others := further[line]; len(others) > 0 {
			fmt.Fprintf(out, "  FAIL  %s, also in: %s\n\n", line, strings.Join(others, "; "))
		}
	}
}

// printStory prints the details of a check's first violation: the values, and how to accept it.
func printStory(out io.Writer, c reports.Check) {
	for line := range strings.Lines(c.Violations[0].Story) {
		fmt.Fprint(out, "        ", inert.Text(line))
	}
}

// printProblems prints the first violation of each check, and why a run was skipped.
func (r *Report) printProblems(out io.Writer) {
	if r.Result.Failed > 1 {
		fmt.Fprintf(out, "%s, in %d runs\n", r.Result.Name, r.Result.Failed)
	} else {
		fmt.Fprintln(out, r.Result.Name)
	}
	if r.Result.Skipped != "" {
		fmt.Fprintf(out, "  SKIP  %s\n", inert.Text(r.Result.Skipped))
	}
	for _, c := range r.Result.Checks {
		if check.IsViolated(c) {
			fmt.Fprintf(out, "  FAIL  %s\n", inert.Text(violationLines(c)[0]))
			printStory(out, c)
		}
	}
	if !r.isAbsent && !r.isSummary {
		fmt.Fprintf(out, "  again: %s\n", r.Result.Reproduce)
	}
	fmt.Fprintln(out)
}
