package campaign

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/internal/text/shell"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/properties/mutants"
	"github.com/fencepost-sim/fencepost/properties/mutants/planting"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// HuntMutants plants the mutants one at a time, and says which were found.
func HuntMutants(ctx context.Context, planted []*mutants.Mutant, whole bool, problems io.Writer) (results []planting.Result, err error) {
	program, remove, err := programFor(ctx, planted, problems)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	bar := terminal.NewProgress(problems, len(planted))
	results = make([]planting.Result, len(planted))
	done := explore.Counter(bar.Show)
	err = explore.Each(len(planted), func(i int) (err error) {
		if planting.Here(planted[i]) {
			results[i] = planting.Hunt(planted[i], whole)
		} else {
			results[i], err = program.Hunt(ctx, planted[i], whole)
		}
		done(results[i].Survived != "")
		return err
	})
	bar.Clear()
	return results, err
}

// MutantResults says of each mutant whether the property found it that must.
func MutantResults(hunted []planting.Result) (results []reports.Result) {
	for _, r := range hunted {
		check := reports.Check{Name: "is found", Statement: "The mutant is killed by the invariant that targets it."}
		if r.Survived != "" {
			check.Violations = []reports.Violation{{What: r.Survived}}
		}
		results = append(results, reports.Result{
			Kind: "mutant", Name: r.Name, Runs: r.Runs, Checks: []reports.Check{check}, Reproduce: shell.Simrun("mutants", "--only", r.Name),
		})
	}
	return results
}

// programFor builds the program that some of them need. If there are none, it is empty.
func programFor(ctx context.Context, planted []*mutants.Mutant, problems io.Writer) (program *planting.Program, remove func() error, err error) {
	if !slices.ContainsFunc(planted, func(m *mutants.Mutant) bool { return !planting.Here(m) }) {
		return &planting.Program{}, func() error { return nil }, nil
	}
	return BuildMutants(ctx, problems)
}

// SelectMutants returns the mutant with the name, or all if it is empty.
func SelectMutants(only string) (planted []*mutants.Mutant, err error) {
	for i := range mutants.All {
		if only == "" || mutants.All[i].Name == only {
			planted = append(planted, &mutants.All[i])
		}
	}
	if len(planted) == 0 {
		return nil, fmt.Errorf("mutant %q; allowed: %s", only, strings.Join(mutants.Names(), ", "))
	}
	return planted, nil
}

// Matrix writes one line a mutant, with a column for each property that found any. Where that is
// wider than the terminal, the properties are listed. A width of 0 sets no limit.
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
	const others = 34 + 33 // the name, and what follows the properties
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
		if alone := aloneBy(results, id); len(alone) > 0 {
			fmt.Fprintf(&b, "%-5s alone kills %s\n", id, strings.Join(alone, ", "))
		}
	}
	return b.String()
}

// wideRow is the line of a mutant, or the head if there were no runs.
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

// narrowRow names the property that must find the mutant, and then the others that do.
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

// aloneBy lists the mutants that only this property found.
func aloneBy(results []planting.Result, id string) (names []string) {
	for _, r := range results {
		if len(r.Properties) == 1 && r.Properties[0] == id {
			names = append(names, r.Name)
		}
	}
	return names
}

// BugOf is what of the mutant this process plants.
func BugOf(m *mutants.Mutant) scenarios.Bug {
	if m == nil {
		return scenarios.Bug{}
	}
	return m.Bug()
}

// BuildMutants makes the program with the mutants, and what removes it. Tests share one.
var BuildMutants = buildAnew

// buildAnew says what it waits for to whoever looks.
func buildAnew(ctx context.Context, problems io.Writer) (program *planting.Program, remove func() error, err error) {
	bar := terminal.NewProgress(problems, 1)
	bar.Say("building a program with the mutants")
	defer bar.Clear()
	if program, err = planting.Build(ctx, planting.Simrun); err != nil {
		return nil, nil, err
	}
	return program, program.Remove, nil
}
