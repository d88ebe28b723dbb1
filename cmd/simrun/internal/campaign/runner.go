package campaign

// The engine as a subject of package runner, which shrinks, explains and keeps its failures.

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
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

// The engine's shrinking is bounded by runs, so its result is reproducible. But a broken engine can
// spin, and make one of those runs take minutes. So all shrinking also ends after maxShrinking, or
// shrinkingGrace after a signal.
const (
	maxShrinking   = time.Minute
	shrinkingGrace = 2 * time.Second
)

// shrink returns the smallest failure that is found before ctx is done. If a run outlasts that for
// long, it is left behind, and the failure is returned as it was.
func shrink(ctx context.Context, f *finding.Failure) *finding.Failure {
	done := make(chan *finding.Failure, 1)
	go func() { done <- f.ShrinkUntil(func() bool { return ctx.Err() != nil }) }()
	select {
	case shrunk := <-done:
		return shrunk
	case <-ctx.Done():
	}
	select {
	case shrunk := <-done:
		return shrunk
	case <-time.After(time.Second):
	}
	found := *f
	found.Unfinished = true
	if f.Outcome.Journal == nil { // a search keeps only the journals of its first failures
		outcome, err := f.Subject.Run(f.Outcome.Plan, f.Outcome.Seed, world.Hooks{})
		if err != nil {
			return <-done
		}
		found.Outcome = outcome
	}
	return &found
}

// run returns the shrunk failures, each of which has been saved.
func (find engineSearch) run(ctx context.Context, keeper runFolder) ([]runner.Explained, error) {
	shrinking, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	startLimits := sync.OnceFunc(func() { // the search itself does not count
		time.AfterFunc(maxShrinking, stop)
		context.AfterFunc(ctx, func() { time.AfterFunc(shrinkingGrace, stop) })
	})
	r := runner.Runner{
		Search:   find,
		SkipKept: true,
		Shrink: func(f *finding.Failure, _ time.Duration) *finding.Failure {
			startLimits()
			return shrink(shrinking, f)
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
