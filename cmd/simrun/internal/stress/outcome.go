package stress

// The records from which every format is drawn.

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// Outcome is the result of simrun stress.
type Outcome struct {
	Packages []*Package
	// Causes groups the failures. When the search is over, they are in the order of their rank.
	Causes []*Cause `json:"-"`
	// Notes say what was left out.
	Notes       []string `json:",omitempty"`
	Interrupted bool     `json:",omitempty"`
	// Answer is set if the search was aimed at one failure.
	Answer *Answer `json:",omitempty"`
	// Revision is set if the working tree was compared with it. Comparisons has the results.
	Revision    string       `json:",omitempty"`
	Comparisons []Comparison `json:",omitempty"`
	// Undecided is the error that has left the search or the comparison without a verdict.
	Undecided string `json:",omitempty"`
	// Folders lists the folders of this machine, which reports leave out.
	Folders localFolders
}

// Package is a package that has tests.
type Package struct {
	overlay.TestedPackage
	// BuildError says why the package does not build, or why its test binary does not start.
	BuildError string  `json:",omitempty"`
	Tests      []*Test `json:",omitempty"`
	// Examples and FuzzTests count those that were left out, and LeftOut names them.
	Examples, FuzzTests int      `json:",omitempty"`
	LeftOut             []string `json:",omitempty"`

	binary, raceBinary string
	// selected names the top-level tests that --run and --skip select, in their order.
	selected []string
	// withRace names the selected tests of raceBinary.
	withRace []string
	// hadFirstLook says that each test has had its first slice.
	hadFirstLook bool
	// hasDependentSpec says that the spec of a log is not searched alone.
	hasDependentSpec bool
	// realRuns keeps the real runs of the package apart, since they may share a port or a file.
	realRuns sync.Mutex
}

// Test is a top-level test, a subtest that is searched alone, or several tests in one process.
type Test struct {
	Package *Package `json:"-"`
	Name    string
	// Members names the tests of a group. Shuffle is core.Request.Shuffle for that group.
	Members []string `json:",omitempty"`
	Shuffle int64    `json:",omitempty"`

	// Status is empty for a test that has not run. Reason explains a status other than searched.
	Status core.Status `json:",omitempty"`
	Reason string      `json:",omitempty"`
	// Findings has one entry for each line that fails.
	Findings []*Finding `json:",omitempty"`
	// Doubtful is a failure for which the simulation is to blame, or may be.
	Doubtful *Finding    `json:",omitempty"`
	Notes    []core.Note `json:",omitempty"`
	Extent
	Took time.Duration
	// Parallel says that the test calls t.Parallel.
	Parallel bool `json:",omitempty"`
	// NeverPassed says that each run has had some failure.
	NeverPassed bool `json:",omitempty"`
	// Gap is the first thing about the test that a comparison with a revision has left open.
	Gap string `json:",omitempty"`
	// Subtests names the subtests that are searched in place of the test.
	Subtests []string `json:",omitempty"`

	// plain and withRace are the searches without and with the race detector.
	plain, withRace progress
	// args are flags for this test alone, besides Options.Args.
	args []string
	// aim, if set, is the one failure that the test is searched for.
	aim *aim
	// unsettled has the lines that fail in every simulated run, until a real run has judged them.
	unsettled   []*Finding
	settling    bool
	hasRacePlan bool
	// unfinished is core.Result.Unfinished, for the first slice.
	unfinished bool
	// stock is the test's real run without delays, if it has had one.
	stock *confirm.Outcome
	// wroteOutside is core.Result.WroteOutside, of the first slice that has had one.
	wroteOutside string
	// inPart says that the test is searched, although its status is that it is not simulated.
	inPart bool
	// doubted has the lines whose failures may come from the simulation. openDoubts counts those
	// whose real runs are under way.
	doubted    []core.FailingLine
	openDoubts int
	// skipped has the test's name and those of its subtests, if they have skipped in some run.
	skipped []string
	// rows is the sorted union of core.Result.Rows.
	rows []string
	// hasOtherFailure says that an aimed search has met a failure that is not its answer.
	hasOtherFailure bool
	// reachesChange says that the test runs a changed function, which may be its own.
	reachesChange bool
	finished      bool
}

// Extent says how far the search of a test has got.
type Extent struct {
	Runs   int
	Rounds int `json:",omitempty"`
	// NewPairs counts the pairs of lines in the code under test between which goroutines first
	// switched in the second half of the rounds.
	NewPairs int `json:",omitempty"`
	// Complete says that more rounds promise little.
	Complete bool `json:",omitempty"`
	// Concurrent says that the test has more than one goroutine.
	Concurrent bool `json:",omitempty"`
}

// progress is the search of one test in one binary.
type progress struct {
	state core.State
	// spent is the real time that its slices have taken.
	spent   time.Duration
	running bool
	// closed says that it gets no more slices.
	closed bool
}

func (t *Test) progress(race bool) *progress {
	if race {
		return &t.withRace
	}
	return &t.plain
}

// Class returns the verdict on the test. It is empty for a test that has not run.
func (t *Test) Class() core.Class {
	switch {
	case slices.ContainsFunc(t.Findings, func(f *Finding) bool { return f.Class == core.Fails }):
		return core.Fails
	case len(t.Findings) > 0:
		return core.Timing
	case t.Status == "", len(t.unsettled)+t.openDoubts > 0:
		return ""
	case t.Status == core.Searched:
		return core.Passes
	case t.Status == core.Refused:
		return core.NotSimulated
	}
	return core.Skipped
}

// Fails reports whether the test makes the command fail.
func (t *Test) Fails() bool { return slices.ContainsFunc(t.Findings, (*Finding).Fails) }

// wasSearched reports whether the test has a verdict of the simulation.
func (t *Test) wasSearched() bool { return t.Status == core.Searched || len(t.Findings) > 0 }

// isReplaced reports whether the test has no result of its own, since its subtests have theirs.
func (t *Test) isReplaced() bool {
	hasOwnDoubt := t.inPart && t.Doubtful != nil
	return len(t.Subtests) > 0 && !t.wasSearched() && !hasOwnDoubt
}

// FullName has the package and the test.
func (t *Test) FullName() string { return t.Package.ImportPath + " " + t.Name }

// first returns the finding that stands for the test: the first failure, or else the smallest
// margin, or else a doubtful one. It may return nil.
func (t *Test) first() *Finding {
	if len(t.Findings) == 0 {
		return t.Doubtful
	}
	return slices.MinFunc(t.Findings, func(a, b *Finding) int {
		return cmp.Or(trueFirst(a.Class == core.Fails, b.Class == core.Fails), cmp.Compare(a.Width(), b.Width()))
	})
}

// trueFirst orders two booleans.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// Finding is a failure at one line of a test.
type Finding struct {
	core.Finding
	Test  *Test  `json:"-"`
	Group *Cause `json:"-"`
	// Meeting is core.Finding.Schedule, and the record's Text is core.Finding.Details. Both were
	// made while the source files were at hand.
	Meeting string
	// Race says that the failure is from the binary with the race detector.
	Race bool `json:",omitempty"`
	// FailsForReal says that the line fails in every simulated run, and that go test fails too.
	FailsForReal bool `json:",omitempty"`
	// IsAnswer marks the failure that the search was aimed at.
	IsAnswer bool `json:",omitempty"`
	// Real is the result on the stock runtime. It is nil if no confirmation was considered.
	Real *confirm.Result `json:",omitempty"`

	// pagePath is where its page was written.
	pagePath string
}

// Fails reports whether the finding makes the command fail.
func (f *Finding) Fails() bool { return f.Class == core.Fails || f.IsAnswer }

// Reason describes the failure in one line.
func (f *Finding) Reason() string {
	reason := f.Finding.Reason(f.Test.Name)
	if f.FailsForReal {
		reason += " (it fails in go test too)"
	}
	return reason
}

// testName is that of the subtest that has failed, if it is known.
func (f *Finding) testName() string { return cmp.Or(f.Violation.Test, f.Test.Name) }

// Tests returns the tests of all packages, except those that their subtests have replaced.
func (o *Outcome) Tests() []*Test {
	var tests []*Test
	for _, p := range o.Packages {
		for _, t := range p.Tests {
			if !t.isReplaced() {
				tests = append(tests, t)
			}
		}
	}
	return tests
}

func (o *Outcome) where(holds func(*Test) bool) []*Test {
	return slices.DeleteFunc(o.Tests(), func(t *Test) bool { return !holds(t) })
}

// findings returns the findings of all tests.
func (o *Outcome) findings() []*Finding {
	var all []*Finding
	for _, t := range o.Tests() {
		all = append(all, t.Findings...)
	}
	return all
}

// Fails reports whether the command fails.
func (o *Outcome) Fails() bool {
	return slices.ContainsFunc(o.Tests(), (*Test).Fails) || (o.Answer != nil && o.Answer.Stock.Failed())
}

// Broken returns the errors of the packages that do not build.
func (o *Outcome) Broken() error {
	var all []string
	for _, p := range o.Packages {
		if p.BuildError != "" {
			all = append(all, p.BuildError)
		}
	}
	if all == nil {
		return nil
	}
	return errors.New(strings.Join(all, "\n"))
}

// KeptPlans lists the files in which failing plans were saved.
func (o *Outcome) KeptPlans() []string {
	var paths []string
	for _, f := range o.findings() {
		if f.Kept != "" {
			paths = append(paths, f.Kept)
		}
	}
	return paths
}

// tellResults gives a listener what it would have heard from the search itself.
func (o *Outcome) tellResults(listener Listener) {
	for _, p := range o.Packages {
		if p.BuildError != "" {
			listener.Broken(p)
		}
	}
	for _, cause := range o.Causes {
		for _, f := range cause.Findings {
			if f.Fails() {
				listener.Found(f.Test, []*Finding{f})
			}
		}
	}
	for _, p := range o.Packages {
		for _, t := range p.Tests {
			listener.Finished(t)
		}
	}
}
