package campaign

// The engine as a subject of package runner, which shrinks, explains and keeps its failures.

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
)

// engineSearch is a search of the engine. It implements runner.Search.
type engineSearch func() ([]explore.Failure, error)

// Try is never called: a saved run has its own workload, so it is replayed and not tried.
func (engineSearch) Try(search.Trial) (runner.Attempt, error) {
	return runner.Attempt{}, errors.ErrUnsupported
}

// Find returns the failures that are distinct.
func (find engineSearch) Find() ([]finding.Failure, error) {
	failures, err := find()
	var first []finding.Failure
	for _, failure := range distinct(failures) {
		first = append(first, *failure.Core())
	}
	return first, err
}

// distinct returns the first of the failures that are the same. The engine's violations have no
// line and no subject, so that is one for each invariant.
func distinct(failures []explore.Failure) []explore.Failure {
	var first []explore.Failure
	for _, failure := range failures {
		isSame := func(known explore.Failure) bool { return known.Violation.SameFinding(failure.Violation) }
		if !slices.ContainsFunc(first, isSame) {
			first = append(first, failure)
		}
	}
	return first
}

// run returns the shrunk failures, each of which has been saved. Those that are left once
// isStopped holds are saved as they were found.
func (find engineSearch) run(keeper runFolder, isStopped func() bool) ([]runner.Explained, error) {
	r := runner.Runner{
		Search:   find,
		SkipKept: true,
		// The engine's shrinking is bounded by runs and not by time, so its result is reproducible.
		Shrink: func(f *finding.Failure, _ time.Duration) *finding.Failure {
			if isStopped() {
				return f
			}
			return f.Shrink()
		},
		Keep: keeper,
	}
	result, err := r.Run()
	for _, record := range result.Records {
		err = errors.Join(err, record.KeepError)
	}
	return result.Records, err
}

// runFolder keeps failures as saved runs. It implements runner.Keeper.
type runFolder struct {
	path string
	// prefix returns what precedes the run's hash in the name of a file.
	prefix func(finding.Violation) string
	mutant *mutants.Mutant // nil for none
}

func (folder runFolder) Save(failure *finding.Failure, _ faults.Plan) (string, error) {
	if err := os.MkdirAll(folder.path, 0o777); err != nil {
		return "", err
	}
	run := explore.FailureOf(failure).Outcome.Run
	path := filepath.Join(folder.path, folder.prefix(failure.Violation)+"-"+run.Journal.Hash()[:8]+".txt")
	return path, writeReplay(path, run, folder.mutant, invariantID(failure.Violation))
}
