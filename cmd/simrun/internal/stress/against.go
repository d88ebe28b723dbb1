package stress

// Comparing the working tree with a git revision. Each failure of one side is sought on the other
// side, as seek.go describes. The stages divide one budget.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/revision"
	"github.com/fencepost-sim/fencepost/internal/core/page"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
)

// longestWait is the longest pause that is tried in the working tree. It is just under the timeout
// of go test, so that a longer sleep cannot pass for a fix.
const longestWait = 9 * time.Minute

// compare implements --against.
func (c *Config) compare(ctx context.Context, listener Listener) (*Outcome, error) {
	rev, err := revision.Open(ctx, c.Against)
	if err != nil {
		return nil, err
	}
	defer rev.Close()
	var o *Outcome
	if c.Target != nil {
		o, err = c.compareTarget(ctx, listener, rev)
	} else {
		o, err = c.compareAll(ctx, listener, rev)
	}
	if o == nil {
		return nil, err
	}
	o.Revision = c.Against
	o.Folders = o.Folders.with(rev.Root)
	if o.Interrupted { // a search that was cut short is no evidence
		o.Comparisons = nil
	}
	if err != nil {
		o.Undecided = err.Error()
	}
	o.Tell(listener)
	return o, err
}

// Tell gives a listener the comparisons of a finished outcome, and then its results.
func (o *Outcome) Tell(listener Listener) {
	if o.Revision != "" {
		listener.Tell(o.comparisonText())
	}
	o.tellResults(listener)
}

// auxiliary returns the configuration for a search that only has to tell whether failures occur.
func (c *Config) auxiliary(budget time.Duration) *Config {
	other := *c
	other.Budget = budget
	other.Report = ""
	other.Shard = Shard{}
	other.Changed = nil
	other.FailFast = false
	return &other
}

// compareTarget searches both sides for the given failure.
func (c *Config) compareTarget(ctx context.Context, listener Listener, rev *revision.Revision) (*Outcome, error) {
	var old *session
	listener.Announce("searching " + c.Against)
	err := rev.Inside(ctx, func() (err error) {
		old, err = c.auxiliary(c.Budget/2).searchTarget(ctx, listener)
		if err == nil && old.answer() == nil && old.Outcome.Broken() == nil && !c.NoRealRuns {
			old.Answer.Stock = old.tryStock(ctx)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("at %s: %w", c.Against, err)
	}
	old.close()
	if err := old.Outcome.Broken(); err != nil {
		return nil, fmt.Errorf("at %s: %w", c.Against, err)
	}

	before := old.answer()
	tree := *c
	tree.Budget = c.Budget / 2
	if before != nil {
		tree.Budget += old.budget.left(1)
	}
	tree.LongestPause = longestWait
	if before != nil {
		aim := aimAt(before, rev.ToTree)
		for _, given := range c.Target.Symptoms {
			if given.At.File == "" && given.Message != "" { // the text counts wherever it has moved
				aim.target.Symptoms = append(aim.target.Symptoms, given)
			}
		}
		tree.Target = &aim.target
		tree.hints = aim.hints
	}
	listener.Announce("searching the working tree")
	s, err := tree.searchTarget(ctx, listener)
	if err != nil {
		return nil, err
	}
	defer s.close()
	after := s.answer()
	if old.Answer.Stock.Failed() {
		return s.compareWithStock(ctx, old.Answer.Stock)
	}
	if before == nil && after == nil {
		o, err := s.conclude(ctx)
		const text = "the revision does not show the failure either, in %s, so nothing says that it is fixed"
		return o, cmp.Or(err, fmt.Errorf(text, page.Plural(old.runs(), "run")))
	}
	shown := cmp.Or(before, after)
	comparison := compared(before, old.where(shown.isOfTest), after, s.where(shown.isOfTest))
	s.Comparisons = []Comparison{comparison}
	o, err := s.conclude(ctx)
	if comparison.Change == Unknown {
		return o, cmp.Or(err, errors.New("the test does not run to a pass in the working tree, so nothing says that it is fixed"))
	}
	return o, err
}

// compareWithStock concludes a comparison in which only the stock go test has failed at the
// revision. The simulation has missed that failure, so only real runs can say that it is gone.
func (s *session) compareWithStock(ctx context.Context, old *StockRuns) (*Outcome, error) {
	comparison := Comparison{Test: "go test -run " + s.Run, Reason: "the given failure", Before: old.side()}
	f := s.answer()
	if f == nil || f.Class == core.Timing {
		s.Answer.Stock = s.tryStock(ctx, "-v")
		comparison.After = s.Answer.Stock.side()
	} else {
		comparison.After = sideOf(f, nil)
	}
	var undecided error
	comparison.Change, undecided = s.changeSinceStock(old, comparison.After)
	if f != nil && !s.Answer.Stock.Failed() {
		comparison.After = sideOf(f, nil)
	}
	s.Comparisons = []Comparison{comparison}
	o, err := s.conclude(ctx)
	return o, cmp.Or(err, undecided)
}

// changeSinceStock judges the working tree of compareWithStock. An error says why the change is
// Unknown.
func (s *session) changeSinceStock(old *StockRuns, after Side) (Change, error) {
	// By chance alone, a failure that remains is missed in so many runs once in twenty times.
	const enough = 3
	f := s.answer()
	skipped := s.where(func(t *Test) bool { return t.Class() == core.Skipped })
	switch {
	case after.Fails:
		return Unchanged, nil
	case f != nil && (after.Runs < enough*old.Runs || f.Margin < core.Jitter):
		return Unchanged, nil
	case f != nil:
		return Widened, nil
	case s.Answer.Stock.Others > 0:
		return Unknown, errors.New("real runs of the working tree fail in another way")
	case len(skipped) > 0:
		return Unknown, errors.New("the working tree skips " + skipped[0].Name)
	case s.Answer.Stock.Skips:
		return Unknown, errors.New("real runs of the working tree skip a test")
	case after.Runs < enough*old.Runs:
		return Unknown, errors.New("too few real runs of the working tree to tell; raise --budget")
	}
	return Gone, nil
}

// isOfTest reports whether a test of any search is that of the finding, or has it as a subtest.
func (f *Finding) isOfTest(t *Test) bool {
	return t.Package.ImportPath == f.Test.Package.ImportPath &&
		(t.Name == f.Test.Name || strings.HasPrefix(f.testName()+"/", t.Name+"/"))
}

// compareAll searches the packages that the change can affect, and keeps only the new failures. If
// the user has selected tests, or if much of the budget is left, it also searches the revision, to
// say which failures are gone.
func (c *Config) compareAll(ctx context.Context, listener Listener, rev *revision.Revision) (*Outcome, error) {
	change, err := rev.Change(ctx, c.Packages, c.buildFlags(false))
	if err != nil {
		return nil, err
	}
	if len(change.Packages) == 0 {
		return &Outcome{Notes: []string{"the change since " + c.Against + " touches no tested package"}}, nil
	}
	third := c.Budget / 3
	tree := *c
	tree.Packages = change.Packages
	tree.Changed = change.Functions
	tree.Budget = 2 * third
	if c.Run != "" {
		tree.Budget = third
	}
	tree.mayBeEmpty = true
	tree.FailFast = false // the first failure may be an old one
	s, err := tree.searched(ctx, silent{listener})
	if err != nil {
		return nil, err
	}
	defer s.close()
	s.locked(s.budget.stop) // what is left of it is for confirming

	if len(change.Functions) > 0 && ctx.Err() == nil {
		s.noteReach()
	}
	switch {
	case len(s.Tests()) == 0:
		if c.Shard.Of == 0 && ctx.Err() == nil {
			s.note("no test is selected in the packages that the change can affect")
		}
	case c.Run == "" && s.budget.left(1) < third:
		s.note("failures that the change has fixed are not listed; select a test with -run to see those")
	default:
		err = s.findGone(ctx, rev, third)
	}
	if err == nil {
		err = s.dropOldFailures(ctx, rev, third)
	}
	o, interrupted := s.conclude(ctx)
	return o, cmp.Or(interrupted, err)
}

// noteReach says how many tests run the changed functions.
func (s *session) noteReach() {
	tests := s.where(func(t *Test) bool { return t.Members == nil && len(t.Subtests) == 0 })
	reaching := slices.DeleteFunc(slices.Clone(tests), func(t *Test) bool { return !t.reachesChange })
	text := fmt.Sprintf("the changed functions are run by %d of %s", len(reaching), page.Plural(len(tests), "test"))
	if s.Shard.Of > 0 {
		text += fmt.Sprintf(" in shard %d", s.Shard.Number)
	}
	if len(tests) > 0 {
		s.note(text)
	}
}

// isCompared reports whether a finding of the working tree is sought at the revision. A margin
// fails no gate, and a large project has thousands, so it is sought only in selected tests.
func (s *session) isCompared(f *Finding) bool { return s.Run != "" || f.Fails() }

// dropOldFailures seeks the failures of the working tree at the revision, and removes those that
// occur there too.
func (s *session) dropOldFailures(ctx context.Context, rev *revision.Revision, budget time.Duration) error {
	findings := slices.DeleteFunc(s.findings(), func(f *Finding) bool { return !s.isCompared(f) })
	if len(findings) == 0 || ctx.Err() != nil {
		return nil
	}
	s.announce("seeking the failures at %s", s.Against)
	var old sought
	err := rev.Inside(ctx, func() (err error) {
		old, err = s.auxiliary(budget).seek(ctx, s.listener, findings, rev.ToRevision)
		return err
	})
	if err != nil {
		return fmt.Errorf("at %s: %w", s.Against, err)
	}
	if ctx.Err() != nil {
		return nil
	}
	var undecided error
	for _, p := range old.broken {
		if p.Dir != "" { // otherwise the package is new
			undecided = fmt.Errorf("at %s, %s", s.Against, p.BuildError)
			findings = slices.DeleteFunc(findings, func(f *Finding) bool { return f.Test.Package.ImportPath == p.ImportPath })
		}
	}
	for _, f := range findings {
		before, tests := old.match(f)
		comparison := compared(before, tests, f, []*Test{f.Test})
		s.Comparisons = append(s.Comparisons, comparison)
		if comparison.Change != New && f.Fails() {
			f.Test.Findings = slices.DeleteFunc(f.Test.Findings, func(other *Finding) bool { return other == f })
			f.Test.addNote(core.Note{Kind: core.Old, Subject: f.Reason()})
		}
	}
	s.regroup()
	return undecided
}

// findGone searches the revision, and seeks its failures in the working tree.
func (s *session) findGone(ctx context.Context, rev *revision.Revision, budget time.Duration) error {
	if ctx.Err() != nil {
		return nil
	}
	s.announce("searching %s", s.Against)
	config := s.auxiliary(budget)
	config.Shard = s.Shard
	var old *session
	err := rev.Inside(ctx, func() (err error) {
		old, err = config.searched(ctx, silent{s.listener})
		return err
	})
	if err != nil {
		return fmt.Errorf("at %s: %w", s.Against, err)
	}
	old.close()
	if len(old.findings()) == 0 || ctx.Err() != nil {
		return nil
	}
	config = s.auxiliary(budget / 2)
	config.LongestPause = longestWait
	tree, err := config.seek(ctx, s.listener, old.findings(), rev.ToTree)
	if err != nil || ctx.Err() != nil {
		return err
	}
	for _, before := range old.findings() {
		after, tests := tree.match(before)
		if after != nil {
			after = s.adopt(after)
		}
		if after == nil || !s.isCompared(after) { // dropOldFailures compares the others
			s.Comparisons = append(s.Comparisons, compared(before, []*Test{before.Test}, after, tests))
		}
	}
	return nil
}

// adopt adds a failure that an aimed search of the working tree has found to the session's own
// test, unless that test has a better one at the same line. It returns the better of the two.
func (s *session) adopt(f *Finding) *Finding {
	tests := s.where(f.isOfTest)
	if len(tests) == 0 {
		f.Test.Package.Tests = []*Test{f.Test}
		s.addPackage(f.Test.Package)
		return f
	}
	own := tests[0]
	for _, known := range own.Findings {
		if known.Violation.SameFinding(f.Violation) && (known.Fails() || !f.Fails()) {
			return known
		}
	}
	f.Test = own
	own.addFinding(f)
	return f
}
