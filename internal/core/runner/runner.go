// Package runner owns the way from a test to its findings. Check, stress and the engine search
// differently, but all take this sequence:
//
//  1. Run the kept plans (kept.go, follow.go). If one fails, there is no search.
//  2. Search. The search leaves out the failures that the user accepts (accept.go).
//  3. Shrink each failure (shrink.go).
//  4. Explain it: replay it for its story, and name its cause.
//  5. Replay it in a fresh process (fresh.go).
//  6. Keep its plan.
//
// The result is a Record of each failure (record.go), from which the caller draws its reports.
package runner

import (
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// Search is an algorithm with its subject. Neither method returns a failure that the user accepts.
type Search interface {
	// Try runs one kept plan.
	Try(search.Trial) (Attempt, error)
	// Find searches, and returns the failures that are to be reported.
	Find() ([]finding.Failure, error)
}

// Attempt is the result of one plan.
type Attempt struct {
	Journal  *journal.Journal
	Failures []finding.Failure
	// Unreached is a line of the plan that the run has not reached. It is empty if the run has
	// reached all, or has ended early at a failure.
	Unreached string
	// Ineffective describes the faults that have fired without any effect.
	Ineffective []string
}

// AttemptOf describes a run, without its failures.
func AttemptOf(outcome *finding.Outcome) Attempt {
	attempt := Attempt{Journal: outcome.Journal}
	switch {
	case outcome.MetAccepted || len(outcome.Violations) > 0:
	case len(outcome.Unstruck) > 0:
		attempt.Unreached = outcome.Unstruck[0].String()
	case outcome.Journal.Goroutines.Missed > 0:
		attempt.Unreached = "a switch"
	}
	return attempt
}

// Runner is the sequence for one test. Only Search is required.
type Runner struct {
	Search Search
	// Given says that the search runs one plan of the user's. That plan is shown as it is.
	Given bool
	// Plans has the kept plans of the test. SkipKept does not run them.
	Plans    Folder
	SkipKept bool

	// ShrinkBudget returns the real time that all failures share. It is called after the search.
	// Without it, and without Shrink, nothing is shrunk.
	ShrinkBudget func() time.Duration
	// Shrinking is called before the failures are shrunk.
	Shrinking func([]finding.Failure)
	// Shrink replaces finding.Failure.ShrinkWithin.
	Shrink func(*finding.Failure, time.Duration) *finding.Failure

	// Fresh replays runs in another process.
	Fresh *Fresh
	// Counts selects the failures that fail the test. Only those are replayed and kept. With nil,
	// all count.
	Counts func(*finding.Failure) bool
	// Keep, if set, saves the plan of each failure that counts.
	Keep Keeper
}

// Keeper saves a failure in its subject's own format. A Folder is one.
type Keeper interface {
	Save(failure *finding.Failure, plan faults.Plan) (file string, err error)
}

// Result is all that the sequence has found.
type Result struct {
	// Plans has an entry for each kept plan, and Records one for each failure.
	Plans   []KeptResult
	Records []Explained
	// Searched is false if a kept plan has failed.
	Searched bool
	// Searching is the real time of all steps after the kept plans.
	Searching time.Duration
	// Differs is a passing run that a fresh process has not repeated, or nil.
	Differs *Difference
	// NotReplayed says why no fresh process could check the runs.
	NotReplayed error
}

// Run takes all steps. With an error, the result has the steps that came before it.
func (r *Runner) Run() (Result, error) {
	var result Result
	if !r.Given && !r.SkipKept {
		if err := r.runKept(&result); err != nil || len(result.Records) > 0 {
			return result, err
		}
	}
	began := time.Now()
	failures, err := r.Search.Find()
	if err != nil {
		return result, err
	}
	result.Searched = true
	for _, f := range r.shrink(failures) {
		result.Records = append(result.Records, Explain(f))
	}
	r.replay(&result, time.Since(began))
	r.keep(result.Records)
	result.Searching = time.Since(began)
	return result, nil
}

func (r *Runner) counts(f *finding.Failure) bool {
	return f.Outcome.Journal != nil && (r.Counts == nil || r.Counts(f))
}

// replay checks the failures that count in a fresh process, or else a sample of the passing runs.
func (r *Runner) replay(result *Result, searching time.Duration) {
	if r.Fresh == nil || r.Given {
		return
	}
	if r.Fresh.OutOfTime != nil && r.Fresh.OutOfTime() {
		result.NotReplayed = errors.New("no run was replayed in a fresh process, since -timeout is near or the test was interrupted")
		return
	}
	if len(result.Records) == 0 {
		result.Differs, result.NotReplayed = r.Fresh.checkSamples()
		return
	}
	var records []*Explained
	for i := range result.Records {
		if r.counts(result.Records[i].Failure) {
			records = append(records, &result.Records[i])
		}
	}
	mayOmit := r.Keep == nil && worker.ReplaysFailures() && !worker.ReplaysPasses()
	if some := r.Fresh.affordable(records, searching); mayOmit && len(some) < len(records) {
		result.NotReplayed = OmittedReplays{Count: len(records) - len(some), Of: len(records)}
		records = some
	}
	if err := r.Fresh.checkFailures(records); err != nil {
		result.NotReplayed = errors.Join(result.NotReplayed, err)
	}
}

// OmittedReplays is Result.NotReplayed if nothing has gone wrong.
type OmittedReplays struct{ Count, Of int }

func (o OmittedReplays) Error() string {
	const format = "to save time, %d of %d failures are not replayed in a fresh process; FENCEPOST_FRESH_REPLAY=all replays them"
	return fmt.Sprintf(format, o.Count, o.Of)
}

func (r *Runner) keep(records []Explained) {
	for i := range records {
		record := &records[i]
		if r.Keep != nil && r.counts(record.Failure) && !record.Replay.Lost {
			record.Kept, record.KeepError = r.Keep.Save(record.Failure, record.Portable)
		}
	}
}

// ByCause groups records, and ranks the groups.
func ByCause(records []Explained) [][]Explained {
	return finding.ByCause(records, func(r Explained) finding.Cause { return r.Cause })
}

// SeveralTests is a subject that runs several ordinary tests in one process.
type SeveralTests interface {
	// Tests names them. It is empty for a subject that runs one test alone.
	Tests() []string
	WithTests(names []string) finding.Subject
}

// TestsOf returns the tests of a subject that runs several, or nil.
func TestsOf(subject finding.Subject) []string {
	if several, ok := subject.(SeveralTests); ok {
		return several.Tests()
	}
	return nil
}
