package campaign

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// maxShownFailures is how many failed runs a sweep describes.
const maxShownFailures = 3

// runResult is one run of a sweep.
type runResult struct {
	index     int
	hash      string
	steps     int
	failed    *scenarios.Run
	undecided int
	exercised explore.Exercised
	err       error
	// checked is the result of a variant's first run, if a report is requested.
	checked *reports.Result
}

// sweep runs every variant with every seed in parallel. It reads the results in order, so that the
// output does not depend on the number of cores.
func (r *Scenario) sweep(out, stderr io.Writer) (holds bool, err error) {
	result := &sweepResult{
		Scenario: r.Scenario.Name, Seeds: [2]uint64{r.Seed, r.Seed + uint64(r.Runs) - 1}, Schedule: r.Schedule, First: []*reports.Summary{},
		Reproduce: r.commandLine(), Exercised: explore.Exercised{},
	}
	for _, variant := range r.Variants {
		result.Variants = append(result.Variants, variant.String())
	}
	total := r.Runs * len(r.Variants)
	progress := terminal.NewProgress(stderr, total)
	digest := sha256.New()
	tally := &variantTally{Scenario: r}
	if r.Report != "" {
		r.seen = &reports.Sweep{}
	}
	var first *scenarios.Run
	for run := range r.inOrder(total) {
		if run.err != nil {
			return false, run.err
		}
		result.Runs++
		result.Steps += run.steps
		result.Undecided += run.undecided
		result.Exercised.Add(run.exercised)
		io.WriteString(digest, run.hash)
		tally.add(run)
		if run.failed != nil {
			result.Failed++
			if len(result.First) < maxShownFailures {
				result.First = append(result.First, reports.Summarize(run.failed))
			}
			if first == nil {
				first = run.failed
			}
		}
		progress.Show(result.Runs, result.Failed)
	}
	defer progress.Clear()
	result.Holds = result.Failed == 0
	result.Hash = hex.EncodeToString(digest.Sum(nil))
	if first != nil {
		if err := r.saveRun(first); err != nil {
			return false, err
		}
	}
	progress.Say("writing reports")
	if err := r.writeReport(tally); err != nil {
		return false, err
	}
	progress.Clear()
	if r.JSON {
		return result.Failed == 0, WriteJSON(out, result)
	}
	return result.Failed == 0, errors.Join(result.writeText(out), PrintReportFiles(out, r.Report))
}

// commandLine returns the command that repeats the sweep.
func (r *Scenario) commandLine() string {
	variant := "all"
	if len(r.Variants) == 1 {
		variant = r.Variants[0].String()
	}
	args := []string{"--scenario", r.Scenario.Name, "--variant", variant, "--seed", fmt.Sprint(r.Seed),
		"--runs", fmt.Sprint(r.Runs), "--schedule", string(r.Schedule)}
	if r.Guard != "" {
		args = append(args, "--guard", string(r.Guard))
	}
	if r.Through != scenarios.ThroughModel {
		args = append(args, "--through", string(r.Through))
	}
	return shell.Simrun(args...)
}

// maxRunsAhead is how far the workers may get ahead of the reader.
const maxRunsAhead = 1024

// inOrder starts a worker on each core and yields the runs in the order of variant and seed.
func (r *Scenario) inOrder(total int) func(yield func(runResult) bool) {
	return func(yield func(runResult) bool) {
		order := make(chan chan runResult, maxRunsAhead)
		jobs := make(chan job)
		stop := make(chan struct{})
		var group sync.WaitGroup
		for range runtime.GOMAXPROCS(0) {
			group.Go(func() {
				for next := range jobs {
					next.done <- r.runAt(next.index)
				}
			})
		}
		group.Go(func() {
			defer close(jobs)
			for i := range total {
				done := make(chan runResult, 1)
				select {
				case order <- done:
				case <-stop:
					return
				}
				select {
				case jobs <- job{i, done}:
				case <-stop:
					return
				}
			}
		})
		defer group.Wait()
		defer close(stop)
		for range total {
			if !yield(<-<-order) {
				return
			}
		}
	}
}

// job is a pending run and the channel for its result.
type job struct {
	index int
	done  chan runResult
}

func (r *Scenario) runAt(index int) runResult {
	variant, seed := r.Variants[index/r.Runs], r.Seed+uint64(index%r.Runs)
	run, err := r.run(variant, seed)
	if err != nil {
		return runResult{index: index, err: err}
	}
	result := runResult{index: index, hash: run.Journal.Hash(), steps: run.Journal.Steps()}
	judged := explore.Judge(run)
	result.undecided, result.exercised = judged.Undecided, judged.Exercised()
	if r.seen != nil {
		r.seen.Add(judged)
	}
	if r.seen != nil && index%r.Runs == 0 {
		checked := reports.Checked(run, scenarios.Bug{})
		result.checked = &checked
	}
	if len(run.Unexpected()) > 0 || len(judged.Violations) > 0 {
		result.failed = run
		return result
	}
	run.Journal.Recycle()
	return result
}

func (s *sweepResult) writeText(out io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %d runs (seeds %d to %d of %s), %d steps, %d failed\n",
		s.Scenario, s.Runs, s.Seeds[0], s.Seeds[1], strings.Join(s.Variants, " "), s.Steps, s.Failed)
	if s.Holds {
		fmt.Fprintln(&b, strings.TrimSpace("No invariant was violated, and all outcomes were as expected. "+reports.UncheckedOf(s.Exercised)))
	}
	if s.Undecided > 0 {
		fmt.Fprintf(&b, "%d deliveries had a history that could not be decided (I15)\n", s.Undecided)
	}
	fmt.Fprintf(&b, "hash of all journals %s\nreproduce %s\n", s.Hash, s.Reproduce)
	for _, failure := range s.First {
		fmt.Fprintf(&b, "\nFAILED %s seed %d\n", failure.Variant, failure.Seed)
		if err := failure.WriteText(&b); err != nil {
			return err
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// sweepResult is the summary of a sweep, and its JSON output.
type sweepResult struct {
	Scenario  string             `json:"scenario"`
	Variants  []string           `json:"variants"`
	Seeds     [2]uint64          `json:"seeds"` // first and last
	Runs      int                `json:"runs"`
	Steps     int                `json:"steps"`
	Hash      string             `json:"hash"` // over the hashes of all runs, in order
	Failed    int                `json:"failed"`
	Undecided int                `json:"undecided"` // deliveries whose history could not be decided
	Exercised explore.Exercised  `json:"exercised"`
	Holds     bool               `json:"holds"`
	Schedule  faults.Schedule    `json:"schedule"`
	Reproduce string             `json:"reproduce"`
	First     []*reports.Summary `json:"failures"` // the first few
}
