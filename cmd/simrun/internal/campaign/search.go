package campaign

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
)

// Search looks for runs that violate an invariant.
type Search struct {
	Strategy    string
	Runs, Depth int
	Seed        uint64
	Bases       []explore.Base  // of the enumerating strategies; nil for all
	Mutant      *mutants.Mutant // nil for none
	Shard       explore.Shard
	Limits      explore.Limits

	JSON         bool
	Save, Report string // folders
	Assertions   string // a file

	seen   *reports.Sweep
	shards []*explore.Result // to be merged
	// A shard is from a version that did not count the runs that exercise each invariant.
	uncounted bool
}

// Check rejects invalid or conflicting settings.
func (x *Search) Check() error {
	if names := Strategies.Names(); !slices.Contains(names, x.Strategy) {
		return fmt.Errorf("--strategy %q; must be one of: %s", x.Strategy, strings.Join(names, ", "))
	}
	if info, err := os.Stat(x.Save); err == nil && !info.IsDir() {
		return fmt.Errorf("--save %q is not a folder", x.Save)
	}
	return x.checkShard()
}

// searchResult is the result of a search, and its JSON output.
type searchResult struct {
	Strategy       string            `json:"strategy"`
	Seed           uint64            `json:"seed"`
	Mutant         string            `json:"mutant,omitempty"`
	Runs           int               `json:"runs"`
	Steps          int               `json:"steps"`
	Complete       bool              `json:"complete"`
	Summary        []string          `json:"findings"`
	CoverageFailed bool              `json:"closed,omitempty"`
	Interrupted    bool              `json:"interrupted,omitempty"`
	Failed         int               `json:"failed"`
	Undecided      int               `json:"undecided"` // deliveries whose history could not be decided
	Found          []shrunkFailure   `json:"failures"`
	Exercised      explore.Exercised `json:"exercised,omitempty"`

	uncounted bool // Exercised is unknown
	found     *explore.Result
	failures  []explore.Failure
	// Whether each declared injection point was reached; nil if the strategy does not measure it.
	points map[string]bool
	// Whether each recovery branch was taken; nil if the strategy does not measure it.
	branches map[string]bool
}

type shrunkFailure struct {
	Violation string   `json:"violation"`
	Where     string   `json:"where"`
	Plan      []string `json:"plan"`
	File      string   `json:"file"`
	Reproduce string   `json:"reproduce"`

	failure      *explore.Failure
	isUnfinished bool // a limit or a signal has ended its shrinking
}

// search runs the strategy until it finishes or ctx is cancelled, then shrinks the failures.
func (x *Search) search(ctx context.Context, stderr io.Writer) (*searchResult, error) {
	x.Limits.Stop = ctx.Done()
	bar := terminal.NewProgress(stderr, x.Runs)
	x.Limits.Progress = bar.Show
	if x.seen != nil && x.shards == nil {
		x.Limits.Observe = x.seen.Add
	}
	if x.Bases == nil {
		if x.Bases = explore.Bases(); x.Strategy == "places" {
			x.Bases = append(x.Bases, explore.GuardedBases()...)
		}
	}
	defer bar.Clear()
	var result *searchResult
	records, err := engineSearch(func() (_ []explore.Failure, err error) {
		if result, err = x.runStrategy(ctx); err != nil || x.Shard.Of > 0 {
			return nil, err // merge shrinks the failures of a shard
		}
		bar.Say("shrinking failures")
		return result.failures, nil
	}).run(ctx, runFolder{x.Save, savedPrefix, x.Mutant})
	if err != nil {
		return nil, err
	}
	for _, record := range records {
		result.Found = append(result.Found, shrunkFailure{
			Violation: record.Violation.String(), Where: record.Failure.Name, Plan: strings.Split(strings.TrimSpace(record.Plan), "\n"),
			File: record.Kept, Reproduce: reports.ReproduceFile(record.Kept, reported(x.Mutant).Name), failure: explore.FailureOf(record.Failure),
			isUnfinished: record.Unfinished,
		})
	}
	return result, nil
}

// savedPrefix names the invariant by its ID, as in "fencepost-I3".
func savedPrefix(v finding.Violation) string { return "fencepost-" + invariantID(v) }

func invariantID(v finding.Violation) string {
	id, _, _ := strings.Cut(v.Property, " ")
	return id
}

func (x *Search) runStrategy(ctx context.Context) (*searchResult, error) {
	strategy := Strategies.ByName(x.Strategy).Stages(x)
	found, err := x.runOrMerge(strategy.rounds)
	if err != nil {
		return nil, err
	}
	result := &searchResult{
		Runs: found.Runs, Steps: found.Steps, Complete: found.Complete, Undecided: found.Undecided,
		Exercised: found.Exercised, failures: found.Failures, found: found,
	}
	strategy.describe(found, result)
	if x.uncounted {
		result.Exercised, result.uncounted = nil, true
	}
	result.Interrupted = ctx.Err() != nil && !result.Complete
	if x.Shard.Of == 0 {
		result.Strategy, result.Seed, result.Failed = x.Strategy, x.Seed, len(result.failures)
		result.Mutant = reported(x.Mutant).Name
	}
	return result, nil
}

// Run runs the search and prints the result.
func (x *Search) Run(ctx context.Context, out, stderr io.Writer) (holds bool, err error) {
	if x.Report != "" {
		x.seen = &reports.Sweep{Mutant: reported(x.Mutant), Stop: ctx.Done()}
	}
	result, err := x.search(ctx, stderr)
	if err != nil {
		return false, err
	}
	if err := x.writeAssertions(result); err != nil {
		return false, err
	}
	if err := x.writeReport(result, stderr); err != nil {
		return false, err
	}
	if x.JSON {
		return result.holds(), WriteJSON(out, result)
	}
	return result.holds(), errors.Join(result.writeText(out), PrintReportFiles(out, x.Report))
}

func (r *searchResult) holds() bool { return r.Failed == 0 && !r.CoverageFailed && !r.Interrupted }

func (r *searchResult) writeText(out io.Writer) error {
	var b strings.Builder
	for _, f := range r.Found {
		fmt.Fprintf(&b, "FAIL  %s\n      found in: %s; shrunk to %d faults and %d choices:\n",
			reports.Abbreviate(f.failure.Outcome.Journal, f.Violation), f.Where,
			len(f.failure.Outcome.Plan.Faults), len(f.failure.Outcome.Plan.Choices))
		fmt.Fprintf(&b, "      %s\n", strings.Join(f.Plan, "\n      "))
		if f.isUnfinished {
			b.WriteString("      a signal or the time limit ended the shrinking, so a smaller plan may fail too\n")
		}
		if statement := properties.StatementOf(f.Violation); statement != "" {
			fmt.Fprintf(&b, "      the guarantee: %s\n", statement)
		}
		b.WriteString("\n")
		if err := reports.Timeline(&b, f.failure.Outcome.Journal); err != nil {
			return err
		}
		fmt.Fprintf(&b, "\nreproduce %s\n\n", f.Reproduce)
	}
	fmt.Fprintf(&b, "%s, seed %d: %d runs, %d steps, %d violations", r.Strategy, r.Seed, r.Runs, r.Steps, r.Failed)
	if r.Undecided > 0 {
		fmt.Fprintf(&b, ", %d deliveries undecided", r.Undecided)
	}
	if note := r.note(); note != "" {
		b.WriteString("; " + note)
	}
	b.WriteString("\n")
	if verdict := r.mutantVerdict(); verdict != "" {
		fmt.Fprintf(&b, "  %s\n", verdict)
	}
	for _, line := range r.Summary {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	_, err := io.WriteString(out, b.String()+r.exerciseTable())
	return err
}

// mutantVerdict says whether the search has killed its mutant. It is empty without one.
func (r *searchResult) mutantVerdict() string {
	switch {
	case r.Mutant == "":
		return ""
	case r.Failed > 0:
		return "the mutant " + r.Mutant + " was planted in every run, and is killed"
	}
	return "the mutant " + r.Mutant + " was planted in every run, and has survived"
}

// note explains why the search is incomplete. It is empty for a complete search.
func (r *searchResult) note() string {
	switch {
	case r.Interrupted:
		return "it was interrupted before it finished"
	case !r.Complete:
		return "a limit ended it early"
	}
	return ""
}
