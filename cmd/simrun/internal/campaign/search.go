package campaign

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/properties/mutants"
	"github.com/fencepost-sim/fencepost/reports"
)

// Search looks for runs that violate an invariant.
type Search struct {
	Strategy                 string
	Runs, Depth, Preemptions int
	Seed                     uint64
	Bases                    []explore.Base  // of the enumerating strategies; nil for all
	Mutant                   *mutants.Mutant // nil for none
	Shard                    explore.Shard
	Limits                   explore.Limits

	JSON         bool
	Save, Report string // folders
	Assertions   string // a file

	seen   *reports.Sweep
	shards []*explore.Search // to be merged, of random and pct
	units  explore.Units     // to be merged, of the other strategies
}

// Check refuses settings that do not go together.
func (x *Search) Check() error {
	if !slices.Contains(StrategyNames(), x.Strategy) {
		return fmt.Errorf("--strategy %q; allowed: %s", x.Strategy, strings.Join(StrategyNames(), ", "))
	}
	if info, err := os.Stat(x.Save); err == nil && !info.IsDir() {
		return fmt.Errorf("--save %q is not a folder", x.Save)
	}
	return x.checkShard()
}

// explored is what came of it.
type explored struct {
	Strategy string   `json:"strategy"`
	Seed     uint64   `json:"seed"`
	Runs     int      `json:"runs"`
	Steps    int      `json:"steps"`
	Complete bool     `json:"complete"`
	Words    []string `json:"findings"`         // sentences
	Closed   bool     `json:"closed,omitempty"` // the gate of coverage
	// Interrupted: somebody did not want to wait for more.
	Interrupted bool    `json:"interrupted,omitempty"`
	Failed      int     `json:"failed"`
	Undecided   int     `json:"undecided"` // deliveries whose history could not be decided
	Found       []found `json:"failures"`

	search   *explore.Search // by random and pct
	units    explore.Units   // by a shard of the others
	failures []explore.Failure
	// declared ones, and whether they were reached; nil where the strategy does not tell
	places map[string]bool
	// of recovery, and whether they were taken; nil where the strategy does not tell
	branches map[string]bool
}

// found is one failure, shrunk.
type found struct {
	Violation string   `json:"violation"`
	Where     string   `json:"where"`
	Plan      []string `json:"plan"`
	File      string   `json:"file"`
	Reproduce string   `json:"reproduce"`

	failure *explore.Failure
}

// search explores until the context is done, and makes small what was found until then.
func (x *Search) search(ctx context.Context, problems io.Writer) (*explored, error) {
	x.Limits.Stop = ctx.Done()
	bar := terminal.NewProgress(problems, x.Runs)
	x.Limits.Progress = bar.Show
	if x.seen != nil && x.shards == nil {
		x.Limits.Observe = x.seen.Add
	}
	if x.Bases == nil {
		if x.Bases = explore.Bases(); x.Strategy == "places" {
			x.Bases = append(x.Bases, explore.GuardedBases()...)
		}
	}
	at := slices.Index(StrategyNames(), x.Strategy)
	defer bar.Clear()
	result, err := Strategies[at].run(x)
	if err != nil {
		return nil, err
	}
	result.Interrupted = ctx.Err() != nil && !result.Complete
	if x.Shard.Of > 0 {
		return result, nil // merge makes small what has failed
	}
	bar.Say("shrinking failures")
	result.Strategy, result.Seed, result.Failed = x.Strategy, x.Seed, len(result.failures)
	return result, x.shrink(result)
}

// Run explores, and says what was found.
func (x *Search) Run(ctx context.Context, out, problems io.Writer) (holds bool, err error) {
	if x.Report != "" {
		x.seen = &reports.Sweep{Bug: BugOf(x.Mutant)}
	}
	result, err := x.search(ctx, problems)
	if err != nil {
		return false, err
	}
	if err := x.writeAssertions(result); err != nil {
		return false, err
	}
	if err := x.writeReport(result, problems); err != nil {
		return false, err
	}
	if x.JSON {
		return result.holds(), WriteJSON(out, result)
	}
	return result.holds(), errors.Join(result.writeText(out), SayReport(out, x.Report))
}

func (r *explored) holds() bool { return r.Failed == 0 && !r.Closed && !r.Interrupted }

// shrink makes the first failure of each property small and writes it to a file.
func (x *Search) shrink(result *explored) error {
	if len(result.failures) > 0 {
		if err := os.MkdirAll(x.Save, 0o777); err != nil {
			return fmt.Errorf("--save: %w", err)
		}
	}
	for _, smallest := range explore.ShrinkEach(result.failures) {
		outcome, plan := smallest.Outcome, smallest.Outcome.Plan
		id, _, _ := strings.Cut(smallest.Violation.Property, " ")
		path := filepath.Join(x.Save, fmt.Sprintf("fencepost-%s-%s.txt", id, outcome.Journal.Hash()[:8]))
		if err := writeReplay(path, outcome.Run); err != nil {
			return err
		}
		result.Found = append(result.Found, found{
			Violation: smallest.Violation.String(), Where: smallest.Name, Plan: strings.Split(strings.TrimSpace(plan.String()), "\n"),
			File: path, Reproduce: reproduceFile(path, x.Mutant), failure: smallest,
		})
	}
	return nil
}

func (r *explored) writeText(out io.Writer) error {
	var b strings.Builder
	for _, f := range r.Found {
		fmt.Fprintf(&b, "FAIL  %s\n      found in: %s; shrunk to %d faults and %d choices:\n", f.Violation, f.Where, len(f.failure.Outcome.Plan.Faults), len(f.failure.Outcome.Plan.Choices))
		fmt.Fprintf(&b, "      %s\n\n", strings.Join(f.Plan, "\n      "))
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
	for _, sentence := range r.Words {
		fmt.Fprintf(&b, "  %s\n", sentence)
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// note says whether it has not seen everything.
func (r *explored) note() string {
	switch {
	case r.Interrupted:
		return "it was interrupted before it finished"
	case !r.Complete:
		return "a limit ended it early"
	}
	return ""
}
