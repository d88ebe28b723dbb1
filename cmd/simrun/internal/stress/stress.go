// Package stress runs the unchanged tests of packages under the search. Each test gets a process of
// its own, so one that crashes or hangs for real costs no other its verdict.
//
// A [Config] is searched in a session (session.go), which builds the packages, shares the budget
// among their tests, groups the findings by cause and confirms each cause. The result is an
// [Outcome]. Every format is drawn from that: text.go and events.go while the search goes on, and
// results.go and files.go at its end.
package stress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	_ "github.com/fencepost-sim/fencepost" // the source of the harness
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// Config is one call of simrun stress.
type Config struct {
	core.Options
	Packages []string
	// Budget is the real time for all tests together.
	Budget time.Duration
	// Timeout is the real time that a test may take beyond its share. Zero sets no limit.
	Timeout time.Duration

	// These are as in go test.
	Run, Skip, Tags, Mod, LinkerFlags string
	Race, Short, FailFast             bool
	// Shuffle is the value of go test's -shuffle, or core.AnyOrder, or zero.
	Shuffle int64

	// Focus says where a search that is aimed at a log's failure begins.
	Focus Focus

	// NoRace leaves out the part of the search that looks for data races.
	NoRace bool
	// NoRealRuns keeps every test from running outside the simulation.
	NoRealRuns bool
	// AllTogether runs the selected tests of a package in one process, to replay their failure.
	AllTogether bool
	// Against is a git revision with which the working tree is compared, or empty.
	Against string
	// Shard selects a part of the tests. Its zero value selects all.
	Shard Shard

	// Report and Patches are the folders for reports and for reproducers. Each may be empty.
	Report, Patches string

	// mayBeEmpty says that it is no error if the packages have none of the selected tests.
	mayBeEmpty bool
	// triesStockFirst repeats the test with the stock toolchain while the simulation is built.
	triesStockFirst bool
	// isGate adds the runs of go test -race, whatever the budget is: the tests of each package run
	// once in one process, and every test runs under the race detector.
	isGate bool
	// aims, if set, replaces the tests that Run selects.
	aims []*aim
	// hints are plans that each test tries first.
	hints []core.Hint
}

// Listener is told what a search finds. Its methods are never called concurrently.
type Listener interface {
	// Progress is called often, and Announce for each build and each real run.
	Progress(Progress)
	Announce(text string)
	// Tell is called with a text that belongs to the results, such as the answer to a question.
	Tell(text string)
	// Broken is called for a package that does not build.
	Broken(*Package)
	// Found is called with the new failures of a test, which have their causes by then.
	Found(*Test, []*Finding)
	// Confirmed is called when the real runs of a finding are over, whatever they have shown.
	Confirmed(*Finding)
	// Finished is called once for each test, when its result is final.
	Finished(*Test)
}

// Progress is the state of a search.
type Progress struct {
	// Searched counts the tests that have had a run, among those that are known so far.
	Searched, Tests int
	Causes          int
	// Left is what remains of the budget.
	Left time.Duration
}

// ErrInterrupted is returned with the outcome of a search whose context was cancelled.
var ErrInterrupted = errors.New("interrupted")

// Search builds the tests and searches them. Unless the error is about the input, it also returns
// what it has found by then.
func (c *Config) Search(ctx context.Context, listener Listener) (*Outcome, error) {
	switch {
	case c.Against != "":
		return c.compare(ctx, listener)
	case c.Target != nil:
		return c.reproduce(ctx, listener)
	}
	s, err := newSession(c, listener)
	if err != nil {
		return nil, err
	}
	defer s.close()
	s.confirmsEarly = true
	failed := s.search(ctx)
	if failed != nil && !s.hasFindings() {
		return nil, failed
	}
	o, err := s.conclude(ctx)
	if failed != nil {
		o.Undecided = failed.Error()
	}
	return o, cmp.Or(failed, err)
}

// BuildFlags returns the flags for the go command.
func (c *Config) BuildFlags() []string { return c.buildFlags(false) }

func (c *Config) buildFlags(race bool) []string {
	var flags []string
	if c.Tags != "" {
		flags = append(flags, "-tags="+c.Tags)
	}
	if c.Mod != "" {
		flags = append(flags, "-mod="+c.Mod)
	}
	if c.LinkerFlags != "" {
		flags = append(flags, "-ldflags="+c.LinkerFlags)
	}
	if c.Race || race {
		flags = append(flags, "-race")
	}
	return flags
}

// testFlags returns the flags of package testing that all runs of all tests get.
func (c *Config) testFlags() []string {
	var flags []string
	if c.Short {
		flags = append(flags, "-short")
	}
	if c.Skip != "" {
		flags = append(flags, "-skip="+c.Skip)
	}
	if c.Parallel > 0 {
		flags = append(flags, fmt.Sprint("-parallel=", c.Parallel))
	}
	return flags
}

// timeout is Timeout, with a very long time in place of zero.
func (c *Config) timeout() time.Duration {
	if c.Timeout == 0 {
		return 365 * 24 * time.Hour
	}
	return c.Timeout
}
