package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/internal/chaosrun"
	"github.com/fencepost-sim/fencepost/properties/mutants"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The command gate is what a CI runs: everything that a file lists, one verdict, and the reports.

const gateUsage = `  simrun gate [FILE]             for CI: check everything that the file lists (default fencepost.yaml), and write reports
      --init                     write such a file, with comments, to begin with
      --report DIR               where the reports go, in the place of what the file says
`

// gate is a run of the command.
type gate struct {
	*gateFile
	out, problems io.Writer

	results  []reports.Result
	found    []reports.Found
	failures []explore.Failure // of scenarios
	seen     *reports.Sweep
	kept     []string // files of plans that have failed tests
	pages    []chaosrun.Page
}

func runGate(args []string, out, problems io.Writer) (holds bool, err error) {
	path := gateName
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		path, args = args[0], args[1:]
	}
	flags := flag.NewFlagSet("simrun gate", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	begin, report := false, ""
	switchFlag(flags, "init", &begin)
	reportFolder(flags, &report)
	if err := parseFlags(flags, args); err != nil {
		return false, err
	}
	if begin {
		return true, initGate(path, out)
	}
	file, err := readGate(path)
	if err != nil {
		return false, err
	}
	if report != "" {
		file.Report = report
	}
	ctx, stop := untilStopped()
	defer stop()
	g := &gate{gateFile: file, out: out, problems: problems, seen: &reports.Sweep{}}
	return g.run(ctx)
}

func initGate(path string, out io.Writer) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return fmt.Errorf("%w: --init writes a new file: %w", errUsage, err)
	}
	if _, err := io.WriteString(file, gateTemplate); err != nil {
		return errors.Join(err, file.Close())
	}
	fmt.Fprintf(out, "%s is written. Look through it, and run the same command without --init.\n", path)
	return file.Close()
}

// part is one kind of check.
type part struct {
	name string
	run  func(ctx context.Context) error
}

func (g *gate) run(ctx context.Context) (holds bool, err error) {
	parts, err := g.plan()
	if err != nil {
		return false, err
	}
	if len(parts) == 0 {
		return false, fmt.Errorf("%w: the file lists nothing to check; allowed: scenarios, search, mutants, chaos, tests", errUsage)
	}
	for _, part := range parts {
		began, before := time.Now(), len(g.results)
		if err := part.run(ctx); err != nil {
			return false, fmt.Errorf("%s: %w", part.name, err)
		}
		if ctx.Err() != nil {
			return false, errors.New("interrupted")
		}
		g.say(part.name, g.results[before:], time.Since(began))
	}
	holds = !slices.ContainsFunc(g.results, func(r reports.Result) bool {
		return r.Status() == reports.Violated || r.Kind == "chaos" && r.Status() == reports.Skipped // inconclusive
	})
	if g.Report != "" {
		err = g.write()
	}
	for _, path := range g.kept {
		fmt.Fprintf(g.out, "kept      %s: commit it, and it is tried first from now on\n", path)
	}
	skipped := slices.ContainsFunc(g.results, func(r reports.Result) bool { return r.Status() == reports.Skipped })
	switch {
	case !holds:
		fmt.Fprintln(g.out, "\nTHE GATE IS CLOSED: see the lines with FAIL.")
	case skipped:
		fmt.Fprintln(g.out, "\nTHE GATE IS OPEN: what was checked holds. The lines with SKIP say what was not.")
	default:
		fmt.Fprintln(g.out, "\nTHE GATE IS OPEN: everything holds.")
	}
	return holds, err
}

// say writes a line for a part, and what is wrong.
func (g *gate) say(name string, results []reports.Result, took time.Duration) {
	fmt.Fprintf(g.out, "%-10s %s, %.1f s\n", name, count(name == "tests", results), took.Seconds())
	for i := range results {
		if why := results[i].Skipped; why != "" {
			fmt.Fprintf(g.out, "  SKIP  %s: %s\n", results[i].Name, why)
		}
		for _, check := range results[i].Checks {
			if len(check.Violations) > 0 {
				first := check.Violations[0]
				fmt.Fprintf(g.out, "  FAIL  %s: %s: %s\n", results[i].Name, check.Title(), first.What)
				if first.Reproduce != "" {
					fmt.Fprintf(g.out, "        reproduce %s\n", first.Reproduce)
				}
			}
		}
	}
}

// count says how many of the results hold. A result of tests is a package, and people count tests.
func count(tests bool, results []reports.Result) string {
	all, failed, skipped, runs := 0, 0, 0, 0
	for i := range results {
		runs += results[i].Runs
		switch status := results[i].Status(); {
		case status == reports.Skipped:
			skipped++
			all++
		case tests:
			all += len(results[i].Checks)
			for _, check := range results[i].Checks {
				failed += min(1, len(check.Violations))
			}
		default:
			all++
			if status == reports.Violated {
				failed++
			}
		}
	}
	what := ""
	if tests {
		what = " tests"
	}
	line := fmt.Sprintf("%d of %d%s hold", all-failed-skipped, all, what)
	if skipped > 0 {
		line += fmt.Sprintf(", %d SKIPPED", skipped)
	}
	if failed > 0 {
		line += fmt.Sprintf(", %d FAILED", failed)
	}
	if runs > 0 {
		line += fmt.Sprintf(", in %d runs", runs)
	}
	return line
}

// write writes the reports. Failures of scenarios are made small first.
func (g *gate) write() error {
	tally := &variantTally{request: &request{report: g.Report, seen: g.seen}, results: g.results, failures: g.failures}
	if err := errors.Join(tally.write(g.found...), chaosrun.WritePages(g.Report, g.pages)); err != nil {
		return err
	}
	return sayReport(g.out, g.Report)
}

// words makes a command line of fields that are called like flags. Empty ones are left out.
func words(pairs ...string) (line []string) {
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			line = append(line, "--"+pairs[i], pairs[i+1])
		}
	}
	return line
}

// plan understands the whole file, so that a mistake in its last line shows at once.
func (g *gate) plan() (parts []part, err error) {
	add := func(name string, run func(context.Context) error, wrong error) {
		if err == nil && wrong != nil {
			err = fmt.Errorf("%s: %w", name, wrong)
		}
		if run != nil {
			parts = append(parts, part{name, run})
		}
	}
	run, wrong := g.planScenarios()
	add("scenarios", run, wrong)
	run, wrong = g.planSearch()
	add("search", run, wrong)
	run, wrong = g.planMutants()
	add("mutants", run, wrong)
	run, wrong = g.planChaos()
	add("chaos", run, wrong)
	run, wrong = g.planTests()
	add("tests", run, wrong)
	return parts, err
}

func (g *gate) planScenarios() (run func(context.Context) error, err error) {
	var requests []*request
	for _, entry := range g.Scenarios {
		names := entry.Names
		if len(names) == 0 {
			return nil, fmt.Errorf("%w: names is empty; allowed: [all], or a list of names that \"simrun list\" shows", errUsage)
		}
		if slices.Equal(names, []string{"all"}) {
			names = nil
			for _, s := range scenarios.All {
				names = append(names, s.Name)
			}
		}
		for _, name := range names {
			r, err := parseRequest(words("scenario", name, "variant", entry.Variants, "runs", entry.Runs, "seed", entry.Seed, "schedule", entry.Schedule, "guard", entry.Guard))
			if err != nil {
				return nil, err
			}
			r.report, r.seen = "in memory", g.seen
			requests = append(requests, r)
		}
	}
	if len(requests) == 0 {
		return nil, nil
	}
	return func(ctx context.Context) error {
		for _, r := range requests {
			tally := &variantTally{request: r}
			for one := range r.inOrder(r.runs * len(r.variants)) {
				if one.err != nil {
					return one.err
				}
				if tally.add(one); ctx.Err() != nil {
					return nil
				}
			}
			g.results, g.failures = append(g.results, tally.results...), append(g.failures, tally.failures...)
		}
		return nil
	}, nil
}

func (g *gate) planSearch() (run func(context.Context) error, err error) {
	var searches []*exploration
	for _, entry := range g.Search {
		x, err := parseExplore(words("strategy", entry.Strategy, "runs", entry.Runs, "seed", entry.Seed, "depth", entry.Depth))
		if err != nil {
			return nil, err
		}
		if entry.Coverage < 0 || entry.Coverage > 100 {
			return nil, fmt.Errorf("%w: coverage %d; allowed: 0 to 100 percent", errUsage, entry.Coverage)
		}
		if entry.Coverage > 0 && slices.Contains([]string{"exhaustive", "orders"}, x.strategy) {
			return nil, fmt.Errorf("%w: coverage with the strategy %s, which does not tell the places; allowed: places, random, pct, coverage", errUsage, x.strategy)
		}
		x.seen, x.save = g.seen, "found"
		searches = append(searches, x)
	}
	if len(searches) == 0 {
		return nil, nil
	}
	return func(ctx context.Context) error {
		for i, x := range searches {
			explored, err := x.search(ctx, g.problems)
			if err != nil {
				return err
			}
			result, found := x.result(explored)
			if floor := g.Search[i].Coverage; floor > 0 {
				result.Checks = append(result.Checks, explored.floor(floor))
			}
			g.results, g.found = append(g.results, result), append(g.found, found...)
		}
		return nil
	}, nil
}

// floor checks that enough of the places were reached at which faults can strike.
func (r *explored) floor(percent int) reports.Check {
	check := reports.Check{Name: "coverage", Statement: fmt.Sprintf("At least %d %% of the declared places of faults are reached.", percent)}
	reached := 0
	for _, place := range explore.Declared() {
		if r.places[place] {
			reached++
		}
	}
	if all := len(explore.Declared()); reached*100 < percent*all {
		check.Violations = append(check.Violations, reports.Violation{What: fmt.Sprintf("%d of %d places were reached, that is %d %%", reached, all, reached*100/all)})
	}
	return check
}

func (g *gate) planMutants() (run func(context.Context) error, err error) {
	var planted []*mutants.Mutant
	for _, name := range g.Mutants {
		if name == "all" {
			name = ""
		}
		chosen, err := chosenMutants(name)
		if err != nil {
			return nil, err
		}
		planted = append(planted, chosen...)
	}
	if len(planted) == 0 {
		return nil, nil
	}
	return func(ctx context.Context) error {
		hunted, err := hunt(ctx, planted, false, g.problems)
		g.results = append(g.results, huntResults(hunted)...)
		return err
	}, nil
}

func (g *gate) planChaos() (run func(context.Context) error, err error) {
	var storms []*storm
	for _, c := range g.Chaos {
		line := words("scenario", c.Scenario, "variant", c.Variant, "duration", c.Duration, "seed", c.Seed, "workers", c.Workers, "load", c.Load,
			"database", c.Database, "uri-env", c.URIEnv, "mongodb", c.MongoDB)
		for _, worker := range c.Worker {
			line = append(line, "--worker", worker)
		}
		for _, event := range c.Publish {
			line = append(line, "--publish", event)
		}
		s, err := parseChaos(line)
		if err != nil {
			return nil, err
		}
		storms = append(storms, s)
	}
	if len(storms) == 0 {
		return nil, nil
	}
	return func(ctx context.Context) error { return g.rage(ctx, storms) }, nil
}

// rage runs scenarios beside each other, since they mostly wait for leases to run out, and storms
// and services alone.
func (g *gate) rage(ctx context.Context, storms []*storm) error {
	said := make([]*chaosrun.Report, len(storms))
	var beside errgroup.Group
	beside.SetLimit(4)
	for i, s := range storms {
		if s.Scenario != nil && len(s.Service.Workers) == 0 {
			beside.Go(func() (err error) {
				said[i], err = s.Run(ctx, io.Discard)
				return err
			})
		}
	}
	if err := beside.Wait(); err != nil {
		return err
	}
	for i, s := range storms {
		if said[i] == nil {
			var err error
			if said[i], err = s.Run(ctx, io.Discard); err != nil {
				return err
			}
		}
		said[i].PrefixPages(fmt.Sprintf("chaos-%d-", i+1))
		g.results, g.pages = append(g.results, said[i].Result), append(g.pages, said[i].Pages...)
	}
	return nil
}
