package stress

// Running tests for real, outside the simulation: to blame the simulation for a test that always
// fails there, and to confirm a finding.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
)

var errInterrupted = errors.New("interrupted")

// maxConfirmed bounds the time of confirmations: each may take --timeout.
const maxConfirmed = 10

func (s *session) announceRealRun(t *Test, how string) {
	what := t.Name
	if t.Violation.Late {
		what = "the tests of " + t.ImportPath
	}
	fmt.Fprintf(s.progress, "running %s%s for real (--no-real-runs prevents that)\n", what, how)
}

// judgeAlwaysFailing settles the tests that fail in every simulated run. Real runs take turns,
// since the tests of a package may share a port or a file.
func (s *session) judgeAlwaysFailing(ctx context.Context) error {
	for _, t := range s.where(func(t *Test) bool { return t.Class == core.AlwaysFails }) {
		needsEarlier, err := s.passesAfterEarlierTests(ctx, t)
		switch t.Class = core.NotSimulated; {
		case err != nil:
			return err
		case needsEarlier:
			t.Reason = "it needs an earlier test, and alone it fails: " + t.Reason
		case s.NoRealRuns:
			t.Reason = "it fails in every simulated run, and was not compared with go test: " + t.Reason
		case s.failsForReal(ctx, t):
			t.Class, t.Reason = core.Fails, t.Reason+" (it fails in go test too)"
		default:
			t.Reason = core.OnlyWhenSimulated + t.Reason
		}
	}
	return nil
}

// passesAfterEarlierTests simulates a test once after those that go test would run before it.
func (s *session) passesAfterEarlierTests(ctx context.Context, t *Test) (bool, error) {
	earlier := slices.DeleteFunc(slices.Clone(s.Tests[:slices.Index(s.Tests, t)]), func(other *Test) bool {
		return other.binary != t.binary || !other.isOpen() || other.together != nil || other.Parallel // those run last
	})
	if len(earlier) == 0 || t.together != nil || s.Replay {
		return false, nil
	}
	once, config, all := *s, *s.Config, together(append(earlier, t))
	config.Replay, config.Plan, config.Report, once.Config = true, "goroutines listed", "", &config
	err := once.search(ctx, all, s.Timeout/2, 1, false)
	return all.Class == core.Passes, err
}

func (s *session) failsForReal(ctx context.Context, t *Test) bool {
	s.announceRealRun(t, "")
	out, err := s.command(ctx, t, t.binary.path, core.Off, "-test.run="+s.realPattern(t), fmt.Sprint("-test.timeout=", s.Timeout)).CombinedOutput()
	return err != nil && (!t.Violation.Late || confirm.Shows(string(out), t.Violation))
}

// realPattern selects the test. What it leaves behind needs later tests to keep the process alive.
func (s *session) realPattern(t *Test) string {
	if t.Violation.Late {
		return cmp.Or(s.Run, ".")
	}
	return s.selecting(t)
}

// confirm tries the first few tests of a cause, and puts one that is confirmed first.
func (s *session) confirm(ctx context.Context, tests []*Test) {
	const maxTests = 3
	deadline := time.Now().Add(s.Timeout)
	for i, t := range tests[:min(len(tests), maxTests)] {
		s.announceRealRun(t, " with delays")
		if t.Real = confirm.Run(ctx, s.findingOf(t), time.Until(deadline)); t.Real.Confirmed() {
			tests[0], tests[i] = t, tests[0]
		}
		if t.Real.Confirmed() || ctx.Err() != nil || time.Until(deadline) < s.Timeout/2 {
			return
		}
	}
}

// rank groups the failures by cause, confirms each cause, and writes its files.
func (s *session) rank(ctx context.Context) (err error) {
	s.Causes = finding.ByCause(s.where(func(t *Test) bool { return t.Class == core.Fails }), func(t *Test) finding.Cause { return t.Cause })
	for i, tests := range s.Causes {
		t := tests[0]
		switch plan, _ := faults.Parse(t.Plan); { // a test binary has printed it
		case s.Replay && s.Patches == "", ctx.Err() != nil:
		case s.NoRealRuns:
			t.Real = &confirm.Result{Why: "--no-real-runs is set"}
		case core.InjectsErrors(plan):
			t.Real = &confirm.Result{Why: "it needs an injected error, which no delay can cause"}
		case i >= maxConfirmed:
			t.Real = &confirm.Result{Why: fmt.Sprintf("only the first %d causes are tried", maxConfirmed)}
		default:
			s.confirm(ctx, tests)
		}
	}
	unconfirmed := func(t *Test) int { return map[bool]int{false: 1}[t.Real.Confirmed()] }
	slices.SortStableFunc(s.Causes, func(a, b []*Test) int {
		return cmp.Or(cmp.Compare(a[0].Cause.Place, b[0].Cause.Place), unconfirmed(a[0])-unconfirmed(b[0]), len(b)-len(a))
	})
	for i, tests := range s.Causes {
		err = errors.Join(err, s.writeFiles(i+1, tests))
	}
	if ctx.Err() != nil {
		return errors.Join(err, errInterrupted)
	}
	return err
}

func (s *session) findingOf(t *Test) confirm.Finding {
	flags := []string{"-run=" + s.realPattern(t)}
	if s.Short {
		flags = append(flags, "-short")
	}
	if s.Skip != "" {
		flags = append(flags, "-skip="+s.Skip)
	}
	return confirm.Finding{
		ImportPath: t.ImportPath, Dir: t.Dir, BuildFlags: s.buildFlags(t.Violation.Property == core.NoRace),
		TestFlags: flags, Args: s.Args, Violation: t.Violation, Story: t.Race,
	}
}

// writeFiles writes the reproducer of a cause, and its page for an issue tracker.
func (s *session) writeFiles(number int, tests []*Test) (err error) {
	t, name := tests[0], fmt.Sprint("cause-", number)
	write := func(folder, file, text string) string {
		path := filepath.Join(folder, file)
		err = errors.Join(err, os.MkdirAll(folder, 0o777), os.WriteFile(path, []byte(text), 0o666))
		return path
	}
	if t.Real == nil {
		return nil
	}
	for _, folder := range []string{s.Report, s.Patches} {
		if folder != "" && t.Real.Patch != "" {
			t.patch = write(folder, name+".patch", t.Real.Patch)
		}
	}
	if s.Report != "" {
		var names []string
		for _, other := range tests {
			names = append(names, strings.Join(append([]string{other.ImportPath, other.testName()}, other.together...), " "))
		}
		t.issue = write(s.Report, name+".md", t.Real.Page(s.findingOf(t), t.testName()+" can fail: "+cmp.Or(t.Cause.Title, t.Violation.Property), names))
	}
	return err
}

// testName is that of the subtest that has failed, if it is known.
func (t *Test) testName() string { return cmp.Or(t.Violation.Test, t.Name) }
