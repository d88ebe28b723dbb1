package stress

// What a search needs from package simtest, which has the worlds and the flags.

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
)

// Host serves one search of a test.
type Host struct {
	// Ready returns an error if this binary cannot simulate a test.
	Ready func() error
	// Subject returns the subject of one slice. Its runs pass over the accepted findings.
	Subject func(test *Test, request Request, accepted []runner.Known) Subject

	// Fresh identifies the search to a fresh process, where AnswerReplays takes its place.
	Fresh         func(t testing.TB) *runner.Fresh
	AnswerReplays func(t testing.TB, prepare func() (runner.Replayable, error))

	// ReplayCommand returns the go test command that runs a plan of a failure, and its flags.
	ReplayCommand func(failure *finding.Failure, plan faults.Plan) (command string, flags []string)
	// Timeline and Page render the run of a failure, as text and as HTML.
	Timeline func(failure *finding.Failure) (string, error)
	Page     func(test string, failure *finding.Failure, story finding.Story, reproduce string) (string, error)

	// The other fields are for Check, which prints its own result.
	PageFolder string
	WritePage  func(path, html string) error
	Notify     func(t testing.TB, key attribute.Key, note string)
	Fail       func(t testing.TB, record runner.Record)
}

// Subject runs a Test, each time in a new world.
type Subject interface {
	finding.Subject
	runner.Replayable
	// With returns the subject for a variant of the test. Its runs count for Seen too.
	With(variant Test) finding.Subject
	// Begin starts the budget. It returns the failure that has ended an earlier process, or nil.
	Begin(budget time.Duration) *finding.Failure
	// ReplayLimit is the real time that a fresh process gets for some runs.
	ReplayLimit(runs int) time.Duration
	Seen() Seen
}

// Seen is what the worlds of a Subject have observed so far.
type Seen struct {
	// Limits names what the runs have used, and is not simulated.
	Limits []string
	// UnknownHosts were dialed, but are not in the simulated network.
	UnknownHosts []string
	// AcceptedRuns counts the runs that have met an accepted finding, by its index.
	AcceptedRuns map[int]int
	// Samples has passing runs for a fresh process to replay.
	Samples *runner.Samples
}

// Refusal is the error of a run that cannot be simulated.
type Refusal interface {
	error
	// Cause says what the run has done, without advice.
	Cause() string
}
