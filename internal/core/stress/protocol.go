// Package stress searches the schedules of an ordinary test, and tells its bugs from its
// assumptions about time. It also defines what simrun stress and a test binary tell each other.
package stress

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// Variable holds a Request as JSON, or Off.
const Variable = "FENCEPOST_STRESS"

// Off makes a binary of simrun stress run its tests as go test does.
const Off = "off"

// Listed begins a line with the name of a test.
const Listed = "fencepost lists "

// Request says how to search one test.
type Request struct {
	List   bool // only print its name, after Listed
	Budget time.Duration
	Seed   uint64
	// FirstRound continues an earlier search, which has run the kept plans.
	FirstRound int
	Subtest    string // the full name of the subtest that the pattern selects, if it is searched alone
	// Together names the tests that run in place of the selected one, in one process.
	Together []string
	Faults   bool          // also inject errors of files and sockets
	Margin   time.Duration // a shorter margin fails the test
	Replay   bool          // run only Seed and Plan
	Plan     string
	Debug    bool     // a debugger may hold the run
	Keep     bool     // save a failing plan beside the test
	Report   string   // the folder for the page of a failure
	Args     []string // for the test's own flags
	Command  string   // selects the test; with a seed and a plan it replays a failure
	Output   string   // the file for the Result
}

// Class is the verdict on a test.
type Class string

// The classes.
const (
	Passes       Class = "passes"
	Fails        Class = "fails"
	Timing       Class = "depends on timing"
	NotSimulated Class = "not simulated"
	Skipped      Class = "skipped"
	// AlwaysFails is not final: whether the test or the simulation is at fault, only a run outside
	// the simulation can tell.
	AlwaysFails Class = "always fails"
)

// Extent says how far the search of a test has got.
type Extent struct {
	Runs   int
	Rounds int `json:",omitempty"`
	// NewPairs counts the pairs of lines in the code under test between which goroutines first
	// switched in the second half of the rounds. Complete says that more rounds promise little.
	NewPairs int  `json:",omitempty"`
	Complete bool `json:",omitempty"`
	// Concurrent says that the test has more than one goroutine.
	Concurrent bool `json:",omitempty"`
}

// Result is what the search of one test has found.
type Result struct {
	Class Class
	Extent
	Margin time.Duration `json:",omitempty"` // the shortest pause that fails the test
	// Reason is one line, and Story has the whole message, the switches and the timeline.
	Reason, Story string `json:",omitempty"`
	// Cause and Race are set for a failure. Violation has the typed record behind Reason.
	Cause      finding.Cause     `json:",omitzero"`
	Race       finding.Story     `json:",omitzero"`
	Violation  finding.Violation `json:",omitzero"`
	Seed       uint64            `json:",omitempty"`
	Plan       string            `json:",omitempty"`
	Reproduce  string            `json:",omitempty"`
	Page, Kept string            `json:",omitempty"` // files
	// Incomplete says what the runs have left out. Accepted lists the known findings that they met.
	Incomplete, Accepted []string `json:",omitempty"`
	// Obsolete lists the kept plans that no longer reach their switches or faults.
	Obsolete []string `json:",omitempty"`
	// Parallel says that the test calls t.Parallel. Subtests are listed if they are better searched
	// one by one.
	Parallel bool     `json:",omitempty"`
	Subtests []string `json:",omitempty"`
	// Error says why there was no search, such as a broken kept plan.
	Error string `json:",omitempty"`
}

// OnlyWhenSimulated begins the reason for a test that always fails, but passes in go test.
const OnlyWhenSimulated = "it fails in every simulated run, but not in go test: "

// NotMet is part of the note on an accepted finding that no run has shown.
const NotMet = ", not met in this search"

// DoesNotReplay begins the reason for a test whose failure cannot be repeated.
const DoesNotReplay = "a failure does not replay, so the test depends on something outside the simulation: "

// Footer returns the command that replays a failure, and the files that were written.
func (r Result) Footer() string {
	lines := "reproduce " + r.Reproduce + "\n"
	if r.Page != "" {
		lines += "report    " + r.Page + "\n"
	}
	if r.Kept != "" {
		lines += "kept      " + r.Kept + ": commit it, and it is tried first from now on\n"
	}
	return lines
}
