package campaign

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// RunMutants tests each mutant separately and reports which were killed.
func RunMutants(ctx context.Context, selected []*mutants.Mutant, shrink bool, stderr io.Writer) (results []planting.Result, err error) {
	program, remove, err := programFor(ctx, selected, stderr)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	bar := terminal.NewProgress(stderr, len(selected))
	results = make([]planting.Result, len(selected))
	done := explore.Counter(bar.Show)
	err = explore.Each(len(selected), func(i int) (err error) {
		if planting.Here(selected[i]) {
			results[i] = planting.Hunt(selected[i], shrink)
		} else {
			results[i], err = program.Hunt(ctx, selected[i], shrink)
		}
		done(results[i].Survived != "")
		return err
	})
	bar.Clear()
	return results, err
}

// MutantResults reports whether each mutant was killed by the invariant that targets it.
func MutantResults(tested []planting.Result) (results []reports.Result) {
	for _, r := range tested {
		check := reports.Check{Name: "is found", Statement: "The mutant is killed by the invariant that targets it."}
		note := fmt.Sprintf("Killed by %s in run %d.", reports.NameInvariants(r.Caught), r.Runs)
		if r.Survived != "" {
			check.Violations = []reports.Violation{{What: r.Survived}}
			note = ""
		}
		results = append(results, reports.Result{
			Kind: "mutant", Name: r.Name, Runs: r.Runs, Note: note, Checks: []reports.Check{check},
			Reproduce: shell.Simrun("mutants", "--only", r.Name),
		})
	}
	return results
}

// programFor builds the program that source mutants run in. It is empty if no mutant needs it.
func programFor(
	ctx context.Context, selected []*mutants.Mutant, stderr io.Writer,
) (program *planting.Program, remove func() error, err error) {
	if !slices.ContainsFunc(selected, func(m *mutants.Mutant) bool { return !planting.Here(m) }) {
		return &planting.Program{}, func() error { return nil }, nil
	}
	return BuildMutants(ctx, stderr)
}

// SelectMutants returns the mutant with the name, or all if it is empty.
func SelectMutants(only string) (selected []*mutants.Mutant, err error) {
	for i := range mutants.All {
		if only == "" || mutants.All[i].Name == only {
			selected = append(selected, &mutants.All[i])
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("mutant %q; must be one of: %s", only, strings.Join(mutants.Names(), ", "))
	}
	return selected, nil
}

// Matrix formats the kill matrix: a row per mutant and a column per invariant that killed any. If
// that exceeds width, each row lists its invariants instead. A width of 0 sets no limit.
func Matrix(results []planting.Result, width int) string {
	var columns []string
	for _, p := range properties.Everything() {
		if slices.ContainsFunc(results, func(r planting.Result) bool { return slices.Contains(r.Properties, p.ID) }) {
			columns = append(columns, p.ID)
		}
	}
	var b strings.Builder
	row, legend := wideRow, "KILL: the invariant that must kill it; x: another that does. "+
		"run: the run that killed it;\nfaults, choices: the size of its shrunk plan.\n"
	const others = 34 + 33 // width of the name, and of the trailing columns
	if width > 0 && width < others+6*len(columns) {
		row, legend = narrowRow, ""
	}
	b.WriteString(row(planting.Result{Name: "mutant"}, columns))
	var times []float64
	for _, r := range results {
		b.WriteString(row(r, columns))
		if r.Survived == "" {
			times = append(times, r.Seconds)
		}
	}
	b.WriteString(legend)
	slices.Sort(times)
	fmt.Fprintf(&b, "\n%d of %d killed", len(times), len(results))
	if len(times) > 0 {
		fmt.Fprintf(&b, "; half of them within %.2f s", times[len(times)/2])
	}
	b.WriteString("\n")
	for _, id := range columns {
		if alone := killedOnlyBy(results, id); len(alone) > 0 {
			fmt.Fprintf(&b, "%-5s alone kills %s\n", id, strings.Join(alone, ", "))
		}
	}
	return b.String()
}

// wideRow formats a mutant's row, or the header if r.Caught is empty.
func wideRow(r planting.Result, columns []string) string {
	line := fmt.Sprintf("%-34s", r.Name)
	for _, id := range columns {
		mark := "·"
		switch {
		case r.Caught == "":
			mark = id
		case id == r.Caught && slices.Contains(r.Properties, id):
			mark = "KILL"
		case slices.Contains(r.Properties, id):
			mark = "x"
		}
		line += fmt.Sprintf(" %-5s", mark)
	}
	switch {
	case r.Caught == "":
		return line + "  run  faults choices    time\n"
	case r.Survived != "":
		return line + fmt.Sprintf("  SURVIVED: %s\n", r.Survived)
	}
	return line + fmt.Sprintf(" %4d  %6d %7d %6.2f s\n", r.Runs, r.Faults, r.Choices, r.Seconds)
}

// narrowRow lists the invariant that must kill the mutant, then the others that do.
func narrowRow(r planting.Result, _ []string) string {
	switch {
	case r.Caught == "":
		return fmt.Sprintf("%-34s  %7s  %s\n", r.Name, "time", "killed by")
	case r.Survived != "":
		return fmt.Sprintf("%-34s  %7s  SURVIVED: %s\n", r.Name, "", r.Survived)
	}
	others := slices.DeleteFunc(slices.Clone(r.Properties), func(id string) bool { return id == r.Caught })
	found := r.Caught
	if len(others) > 0 {
		found += ", and " + strings.Join(others, " ")
	}
	return fmt.Sprintf("%-34s  %5.2f s  %s\n", r.Name, r.Seconds, found)
}

// killedOnlyBy lists the mutants that no other invariant killed.
func killedOnlyBy(results []planting.Result, id string) (names []string) {
	for _, r := range results {
		if len(r.Properties) == 1 && r.Properties[0] == id {
			names = append(names, r.Name)
		}
	}
	return names
}

// BugOf returns the bug that the mutant enables in this process. m may be nil.
func BugOf(m *mutants.Mutant) scenarios.Bug {
	if m == nil {
		return scenarios.Bug{}
	}
	return m.Bug()
}

// reported returns the mutant as package reports knows it. m may be nil.
func reported(m *mutants.Mutant) reports.Mutant {
	if m == nil {
		return reports.Mutant{}
	}
	return reports.Mutant{Name: m.Name, Bug: m.Bug()}
}

// BuildMutants builds the program with the source mutants. Tests replace it to share one build.
var BuildMutants = buildMutantProgram

func buildMutantProgram(ctx context.Context, stderr io.Writer) (program *planting.Program, remove func() error, err error) {
	bar := terminal.NewProgress(stderr, 1)
	bar.Say("building a program with the mutants")
	defer bar.Clear()
	if program, err = planting.Build(ctx, planting.Simrun); err != nil {
		return nil, nil, err
	}
	return program, program.Remove, nil
}
