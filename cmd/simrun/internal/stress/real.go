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
	"sync"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
)

// maxConfirmed bounds the time of confirmations: each may take --timeout.
const maxConfirmed = 10

// realRuns takes turns, since tests of one package may share a port or a file.
type realRuns struct {
	sync.Mutex
	whole map[*binary][]byte // the output of all tests of a package
}

func (s *session) announceRealRun(what string) {
	fmt.Fprintf(s.progress, "running %s for real, as go test does (--no-real-runs prevents that)\n", what)
}

// compareWithGoTest judges a test that fails in every simulated run.
func (s *session) compareWithGoTest(ctx context.Context, t *Test, r *core.Result) {
	if s.NoRealRuns {
		r.Class, r.Reason = core.NotSimulated, "it fails in every simulated run, and was not compared with go test: "+r.Reason
		return
	}
	s.real.Lock()
	defer s.real.Unlock()
	run := func(pattern string) ([]byte, error) {
		return s.command(ctx, t, t.binary.path, core.Off, "-test.v", "-test.run="+pattern, fmt.Sprint("-test.timeout=", s.Timeout)).CombinedOutput()
	}
	if !r.Violation.Late { // alone, the test would end its process first
		s.announceRealRun(t.Name)
		if _, err := run(s.selecting(t)); err == nil {
			r.Class, r.Reason = core.NotSimulated, core.OnlyWhenSimulated+r.Reason
			return
		}
	}
	if _, known := s.real.whole[t.binary]; !known && t.together == nil {
		if s.real.whole == nil {
			s.real.whole = map[*binary][]byte{}
		}
		s.announceRealRun("the tests of " + t.ImportPath)
		s.real.whole[t.binary], _ = run(s.Run) // another test may fail
	}
	switch whole := string(s.real.whole[t.binary]); {
	case r.Violation.Late && !confirm.Shows(whole, r.Violation):
		r.Class, r.Reason = core.NotSimulated, core.OnlyWhenSimulated+r.Reason
	case !r.Violation.Late && strings.Contains(whole, "--- PASS: "+t.Name+" ("):
		r.Class, r.Reason = core.NotSimulated, "it needs an earlier test, and fails alone in go test too: "+r.Reason
	default:
		r.Class, r.Reason = core.Fails, r.Reason+" (it fails in go test too)"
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
			s.announceRealRun(t.Name + " with delays")
			t.Real = confirm.Run(ctx, s.findingOf(t), s.Timeout)
		}
	}
	rank := func(t *Test) (n int) {
		if !t.Cause.InCode {
			n += 2
		}
		if !t.Real.Confirmed() {
			n++
		}
		return n
	}
	slices.SortStableFunc(s.Causes, func(a, b []*Test) int { return cmp.Or(rank(a[0])-rank(b[0]), len(b)-len(a)) })
	for i, tests := range s.Causes {
		err = errors.Join(err, s.writeFiles(i+1, tests))
	}
	return errors.Join(err, ctx.Err())
}

func (s *session) findingOf(t *Test) confirm.Finding {
	flags := []string{"-run=" + s.selecting(t)}
	if t.Violation.Late { // it needs a later test to keep the process alive
		flags[0] = "-run=" + cmp.Or(s.Run, ".")
	}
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
