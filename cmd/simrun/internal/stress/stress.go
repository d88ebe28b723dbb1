// Package stress runs the unchanged tests of packages under the search. Each test gets a process of
// its own, so one that crashes or hangs for real costs no other its verdict.
package stress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	_ "github.com/fencepost-sim/fencepost" // the source of the harness
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
)

// Config is one call of simrun stress.
type Config struct {
	core.Request // its Budget is that of all tests
	Packages     []string
	Run, Skip    string
	Tags         string
	Race, Short  bool
	// NoRace leaves out the part of the search that looks for data races.
	NoRace bool
	// NoRealRuns keeps every test from running outside the simulation.
	NoRealRuns bool
	// AllTogether runs the selected tests of a package in one process, to replay their failure.
	AllTogether bool
	Patches     string        // the folder for reproducers
	Timeout     time.Duration // of one test, beyond its share of the budget
}

// Test is a top-level test, a subtest that is searched alone, or the parallel tests of a package.
type Test struct {
	overlay.TestedPackage
	Name string
	core.Result
	Took time.Duration
	// Real is the result on the stock runtime, of a test that stands for its cause.
	Real *confirm.Result

	binary       *binary
	together     []string
	race         bool   // its result is of the binary with the race detector
	patch, issue string // files
}

// binary has the tests of a package.
type binary struct {
	path, racePath string
}

// Outcome is the result of simrun stress.
type Outcome struct {
	Tests []*Test
	// Causes groups the failing tests, in the order of their rank.
	Causes [][]*Test
	// Examples counts those that were left out. Notes say what else was.
	Examples int
	Notes    []string
}

// Search builds the tests and searches each. It calls done after each search, never concurrently.
func (c *Config) Search(ctx context.Context, progress io.Writer, done func(t *Test, finished, of int)) (*Outcome, error) {
	folder, err := os.MkdirTemp("", "fencepost-stress-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	if c.Report != "" {
		if c.Report, err = filepath.Abs(c.Report); err != nil {
			return nil, err
		}
	}
	s := &session{Config: c, folder: folder, progress: progress, done: done}
	if err := s.build(ctx); err != nil {
		return nil, err
	}
	err = s.searchAll(ctx) // an interrupted search still shows what it has found
	s.Tests = s.where(func(t *Test) bool { return t.Class != "" && t.Class != core.AlwaysFails || t.Name == buildFailure })
	return &s.Outcome, cmp.Or(err, s.rank(ctx))
}

// session is the state of Search.
type session struct {
	*Config
	Outcome
	left     time.Duration // of the budget
	folder   string
	progress io.Writer
	done     func(t *Test, finished, of int)
}

func (c *Config) buildFlags(race bool) (flags []string) {
	if c.Tags != "" {
		flags = append(flags, "-tags="+c.Tags)
	}
	if c.Race || race {
		flags = append(flags, "-race")
	}
	return flags
}

// buildFailure stands in for the tests of a package that does not build, or does not start.
const buildFailure = "[build]"

func (s *session) build(ctx context.Context) error {
	flags := s.buildFlags(false)
	if s.Debug {
		flags = append(flags, "-gcflags=all=-N -l")
	}
	build, err := overlay.PrepareStress(flags, s.progress)
	if err != nil {
		return err
	}
	packages, err := build.Packages(s.Packages)
	if err != nil {
		return err
	}
	for i, p := range packages {
		fmt.Fprintf(s.progress, "building %s (%d of %d)\n", p.ImportPath, i+1, len(packages))
		b := &binary{path: filepath.Join(s.folder, fmt.Sprint(i), strings.ReplaceAll(p.ImportPath, "/", "-")+".test")}
		var names []string
		if err = build.Compile(ctx, p.ImportPath, b.path); err == nil {
			names, err = s.list(ctx, &Test{TestedPackage: p, binary: b})
		}
		if err != nil && (len(packages) == 1 || ctx.Err() != nil) {
			return err
		} else if err != nil {
			s.Tests = append(s.Tests, &Test{TestedPackage: p, Name: buildFailure, Result: core.Result{Error: err.Error()}})
		}
		var tests []*Test
		for _, name := range names {
			if !strings.HasPrefix(name, "Test") {
				s.Examples++
			} else {
				tests = append(tests, &Test{TestedPackage: p, Name: name, binary: b})
			}
		}
		if s.AllTogether && len(tests) > 1 {
			tests = []*Test{together(tests)}
		}
		s.Tests = append(s.Tests, tests...)
	}
	switch {
	case len(s.Tests) == 0:
		return errors.New("no test matches in " + strings.Join(s.Packages, " "))
	case s.Replay && len(s.Tests) > 1:
		return fmt.Errorf("--replay needs one test, but %d match; select it with --run", len(s.Tests))
	}
	return nil
}

// together returns the tests of one package as one.
func together(tests []*Test) *Test {
	all := &Test{TestedPackage: tests[0].TestedPackage, Name: "[together]", binary: tests[0].binary}
	for _, t := range tests {
		all.together = append(all.together, t.Name)
	}
	return all
}

// Broken returns the errors of the packages that do not build.
func (o *Outcome) Broken() (err error) {
	for _, t := range o.Tests {
		if t.Name == buildFailure {
			err = errors.Join(err, errors.New(t.Error))
		}
	}
	return err
}
