package stress

// Comparing the working tree with a git revision. Each failure of one side is sought on the other
// side, as seek.go describes. The stages divide one budget. This file checks the fix of a given
// failure, and pullrequest.go checks a whole change.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/revision"
	core "github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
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
	other.NotesVariants = false
	other.isGate = false
	other.FailFast = false
	return &other
}

// compareTarget searches both sides for the given failure.
func (c *Config) compareTarget(ctx context.Context, listener Listener, rev *revision.Revision) (*Outcome, error) {
	shared, err := rev.ShareIgnored(ctx, c.Packages, c.buildFlags(false))
	if err != nil {
		return nil, err
	}
	old, err := c.searchRevision(ctx, listener, rev)
	if err != nil {
		return nil, fmt.Errorf("at %s: %w", c.Against, err)
	}
	before := old.answer()
	tree := *c
	tree.Budget = c.Budget / 2
	if before != nil {
		tree.Budget += old.budget.left(1)
	}
	tree.LongestPause = longestWait
	tree.NotesVariants = true
	if before != nil {
		aim := aimAtTree(before, rev)
		for _, given := range c.Target.Symptoms {
			if given.At.File == "" && given.Message != "" { // the text counts wherever it has moved
				aim.target.Symptoms = append(aim.target.Symptoms, given)
			}
		}
		aim.target.Test = c.Target.Test
		aim.target.FailsAlone = before.Test.Name == c.Focus.Test && c.Focus.Test != c.Focus.topTest()
		tree.Target = aim.target
		tree.hints = aim.hints
	}
	listener.Announce("searching the working tree")
	s, err := tree.searchTarget(ctx, listener)
	if err != nil {
		return nil, err
	}
	defer s.close()
	after := s.answer()
	if after == nil {
		s.Answer.closest = s.findClosest(ctx)
	}
	if len(shared) > 0 {
		s.note(sharedText(shared))
	}
	if old.hasAdoptedTests {
		s.note("the tests of " + c.Against + " do not show the failure, so its code ran with the tests of the working tree")
	}
	if (before != nil && before.Line().IsReworded()) || (old.Answer.Stock.Failed() && old.Answer.Stock.Reworded) {
		s.note("the failure at " + c.Against + " may not be that of the log: " + rewordedText)
	}
	if old.Answer.Stock.Failed() {
		return s.compareWithStock(ctx, old.Answer.Stock)
	}
	if before == nil && after == nil {
		o, err := s.conclude(ctx)
		const text = "the revision does not show the failure either, in %s, so nothing says that it is fixed"
		return o, cmp.Or(err, fmt.Errorf(text, page.Plural(old.runs(), "run")))
	}
	shown := cmp.Or(before, after)
	inTree := s.testsOf(shown)
	subtests := rows{tree: s.rowsOfFocus(), revision: old.rowsOfFocus()}
	s.noteRenumberedFocus(subtests)
	isRenamed := s.mayHaveRenamedFocus(subtests, s.skippedNames())
	if isRenamed {
		inTree = s.where(func(t *Test) bool { return shown.isOfTest(t) && t.Name != s.Focus.Test })
		s.note("the working tree has other subtests in place of " + s.Focus.Test + ", so the whole test was searched")
	}
	comparison := compared(before, old.testsOf(shown), after, inTree)
	if comparison.Change == Gone && old.runsFocus() && !s.runsFocus() && !isRenamed {
		comparison.Change = Unknown
		comparison.After = Side{Why: "the subtest or spec of the log is missing or skipped"}
	}
	s.Comparisons = []Comparison{comparison}
	o, err := s.conclude(ctx)
	if comparison.Change == Unknown {
		return o, cmp.Or(err, errors.New("the test does not run to a pass in the working tree, so nothing says that it is fixed"))
	}
	return o, err
}

// searchRevision returns a closed session. A fix may bring its own test, so if the revision's tests
// do not show the failure, those of the working tree run against the revision's code.
func (c *Config) searchRevision(ctx context.Context, listener Listener, rev *revision.Revision) (*session, error) {
	listener.Announce("searching " + c.Against)
	old, err := c.searchCopy(ctx, listener, rev)
	_, noTest := errors.AsType[*noTestError](err)
	isShown := err == nil && (old.answer() != nil || old.Answer.Stock.Failed())
	if isShown || (err != nil && !noTest) || ctx.Err() != nil {
		return old, err
	}
	adopted, adoptErr := rev.AdoptTests(ctx, c.Packages, c.buildFlags(false))
	if !adopted || adoptErr != nil {
		return old, cmp.Or(adoptErr, err)
	}
	listener.Announce("searching " + c.Against + " with the tests of the working tree")
	withNewTests, newErr := c.searchCopy(ctx, listener, rev)
	switch {
	case newErr == nil:
		withNewTests.hasAdoptedTests = true
		return withNewTests, nil
	case noTest:
		return nil, fmt.Errorf("with the tests of the working tree, %w", newErr)
	}
	return old, nil // the new tests may need the new code, and the old ones have given their answer
}

func (c *Config) searchCopy(ctx context.Context, listener Listener, rev *revision.Revision) (old *session, err error) {
	err = rev.Inside(func() error {
		config := c.auxiliary(c.Budget / 2)
		config.NotesVariants = true // for the names of the subtests
		old, err = config.searchTarget(ctx, listener)
		if err != nil {
			return err
		}
		defer old.close()
		if old.answer() == nil && old.Broken() == nil && !c.NoRealRuns {
			old.Answer.Stock = old.tryStock(ctx)
			old.stock.listSubtests(ctx)
		}
		return old.Broken()
	})
	return old, err
}

// compareWithStock concludes a comparison in which only the stock go test has failed at the
// revision. The simulation has missed that failure, so only real runs can say that it is gone.
func (s *session) compareWithStock(ctx context.Context, old *StockRuns) (*Outcome, error) {
	comparison := Comparison{Test: "go test -run " + s.stockPattern(s.steps()[0]), Reason: "the given failure", Before: old.side()}
	f := s.answer()
	if f == nil || f.Class == core.Timing {
		s.Answer.Stock = s.tryStock(ctx)
		comparison.After = s.Answer.Stock.side()
	} else {
		comparison.After = sideOf(f, nil)
	}
	var undecided error
	comparison.Change, undecided = s.changeSinceStock(old, comparison.After)
	if comparison.Change == Gone && s.Answer.Stock.Others > 0 {
		s.note("the test has failed once in another way, maybe only because it was repeated in one process:\n" + s.Answer.Stock.OtherOutput)
	}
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
	case s.Answer.Stock.failsOtherwise:
		return Unknown, errors.New("real runs of the working tree fail in another way")
	case s.Answer.Stock.Unended > 0:
		return Unknown, errors.New("a real run of the working tree does not end, and may hang")
	case len(skipped) > 0:
		return Unknown, errors.New("the working tree skips " + skipped[0].Name)
	case s.Answer.Stock.Skips:
		return Unknown, errors.New("real runs of the working tree skip a test")
	case s.lacksFocus(old):
		return Unknown, errors.New("the working tree lacks " + s.Focus.Test)
	case after.Runs < enough*old.Runs:
		return Unknown, errors.New("too few real runs of the working tree to tell; raise --budget")
	}
	return Gone, nil
}

// lacksFocus reports whether the real runs show that the log's subtest was removed, and not
// renamed.
func (s *session) lacksFocus(old *StockRuns) bool {
	subtests := rows{tree: rowsOf(s.Focus.Test, s.Answer.Stock.ran), revision: rowsOf(s.Focus.Test, old.ran)}
	return has(old.ran, s.Focus.Test) && !has(subtests.tree, s.Focus.Test) && !s.mayHaveRenamedFocus(subtests, nil)
}

// testsOf returns the tests that could show a finding of another search. The very test is
// preferred, since a narrower one may lack what the failure needs.
func (s *session) testsOf(f *Finding) []*Test {
	if same := s.where(func(t *Test) bool { return f.isOfTest(t) && t.Name == f.Test.Name }); len(same) > 0 {
		return same
	}
	return s.where(f.isOfTest)
}

// isOfTest reports whether a test of any search is that of the finding, or has it as a subtest.
func (f *Finding) isOfTest(t *Test) bool {
	return t.Package.ImportPath == f.Test.Package.ImportPath &&
		(t.Name == f.Test.Name || strings.HasPrefix(f.testName()+"/", t.Name+"/"))
}
