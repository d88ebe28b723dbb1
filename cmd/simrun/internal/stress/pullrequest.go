package stress

// The gate of a pull request: the working tree is searched, and only its new failures count. Where
// the gate cannot tell whether a failure is new, it says "not compared".

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/revision"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// pullRequest is the search of the working tree, with the revision that it is compared to.
type pullRequest struct {
	*session
	rev    *revision.Revision
	change revision.Change
	// stage is the budget of each search but that of the working tree.
	stage time.Duration
	// onBothSides has the failures at the revision that the working tree has too.
	onBothSides []*Finding
	// gone has the failures at the revision that findGone has missed in the working tree. One of
	// those may yet be paired with a similar failure.
	gone []goneFailure
	// samples has the plain search at the revision of each test whose messages may vary.
	samples map[*Test]*aim
	// undecided says why the first failure that was not compared has no verdict.
	undecided error
}

type goneFailure struct {
	before     *Finding
	comparison Comparison
}

// compareAll searches the packages that the change can affect, and keeps only the new failures. If
// the user has selected tests, or if much of the budget is left, it also searches the revision, to
// say which failures are gone.
func (c *Config) compareAll(ctx context.Context, listener Listener, rev *revision.Revision) (*Outcome, error) {
	change, err := rev.Change(ctx, c.Packages, c.builds()...)
	if err != nil {
		return nil, err
	}
	broken, err := rev.NewlyBroken(ctx, change.Untested, c.buildFlags(false))
	if err != nil {
		return nil, err
	}
	o := &Outcome{}
	if len(change.Packages) > 0 {
		o, err = c.searchChange(ctx, listener, rev, change)
	}
	if o == nil {
		return nil, err
	}
	o.addBroken(broken)
	o.Notes = append(o.Notes, c.notesOn(change)...)
	return o, err
}

// notesOn says which packages were left out, and which inputs were not compared.
func (c *Config) notesOn(change revision.Change) []string {
	var notes []string
	if len(change.Packages)+len(change.OfOtherBuilds) == 0 {
		notes = append(notes, "the change since "+c.Against+" touches no tested package")
	}
	for _, name := range change.OfOtherBuilds {
		notes = append(notes, onlyWithRaceText(name))
	}
	if len(change.LeftOut) > 0 && len(change.OtherFiles) > 0 {
		const format = "not checked: whether a test of the %s left out (%s) reads a changed file outside its testdata: %s"
		count := page.Plural(len(change.LeftOut), "package")
		notes = append(notes, fmt.Sprintf(format, count, firstFew(change.LeftOut), firstFew(change.OtherFiles)))
	}
	if len(change.Shared) > 0 {
		notes = append(notes, sharedText(change.Shared))
	}
	return notes
}

func sharedText(files []string) string { return "both sides use the working tree's " + firstFew(files) }

func onlyWithRaceText(what string) string {
	return "not checked: " + what + ": only a build with the race detector has these tests, so search them with -race"
}

// builds returns the flags of the go command for each build of the tests.
func (c *Config) builds() [][]string {
	if c.Race || c.NoRace {
		return [][]string{c.buildFlags(false)}
	}
	return [][]string{c.buildFlags(false), c.buildFlags(true)}
}

// addBroken takes the errors of packages without tests, by their import paths.
func (o *Outcome) addBroken(errors map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(errors)) {
		o.addPackage(&Package{TestedPackage: overlay.TestedPackage{ImportPath: name}, BuildError: errors[name]})
	}
}

func (c *Config) searchChange(ctx context.Context, listener Listener, rev *revision.Revision, change revision.Change) (*Outcome, error) {
	third := c.Budget / 3
	tree := *c
	tree.Packages = change.Packages
	tree.Changed = change.Functions
	tree.NotesVariants = true
	tree.isGate = true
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

	pr := &pullRequest{session: s, rev: rev, change: change, stage: third}
	if len(change.Functions) > 0 && ctx.Err() == nil {
		pr.noteReach()
	}
	err = pr.compare(ctx)
	s.regroup()
	o, interrupted := s.conclude(ctx)
	return o, cmp.Or(interrupted, err)
}

func (pr *pullRequest) compare(ctx context.Context) error {
	for _, step := range []func(context.Context) error{pr.findGone, pr.dropOldFailures, pr.judgeUnsearched} {
		if ctx.Err() != nil {
			return nil
		}
		if err := step(ctx); err != nil {
			return err
		}
	}
	isNew := func(c Comparison) bool { return c.Change == New && (c.After.Margin == 0 || c.After.Margin < pr.Margin) }
	if slices.ContainsFunc(pr.Comparisons, isNew) {
		return nil // the change fails the gate, whatever the open verdicts would be
	}
	return pr.undecided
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

// atRevision runs a search in the copy of the revision.
func (pr *pullRequest) atRevision(search func() error) error {
	if err := pr.rev.Inside(search); err != nil {
		return fmt.Errorf("at %s: %w", pr.Against, err)
	}
	return nil
}

// add records the verdict on a failure of the working tree.
func (pr *pullRequest) add(c Comparison) {
	pr.Comparisons = append(pr.Comparisons, c)
	if c.Change == Unknown && pr.undecided == nil {
		pr.undecided = errors.New("nothing says whether the failure of " + c.Test + " is new")
	}
}

// isCompared reports whether a finding of the working tree is sought at the revision. A margin
// fails no gate, and a large project has thousands, so it is sought only in selected tests.
func (s *session) isCompared(f *Finding) bool { return s.Run != "" || f.Fails() }

// findGone searches the revision, and seeks its failures in the working tree.
func (pr *pullRequest) findGone(ctx context.Context) error {
	switch {
	case len(pr.Tests()) == 0:
		if pr.Shard.Of == 0 && pr.Broken() == nil {
			pr.note("no test is selected in the packages that the change can affect")
		}
		return nil
	case pr.Run == "" && pr.budget.left(1) < pr.stage:
		pr.note("failures that the change has fixed are not listed; select a test with -run to see those")
		return nil
	}
	pr.announce("searching %s", pr.Against)
	config := pr.auxiliary(pr.stage)
	config.Shard = pr.Shard
	var old *session
	err := pr.atRevision(func() (err error) {
		old, err = config.searched(ctx, silent{pr.listener})
		return err
	})
	if err != nil {
		return err
	}
	old.close()
	var aims []*aim
	for _, before := range old.findings() {
		aims = append(aims, aimAtTree(before, pr.rev))
	}
	config = pr.seeking(pr.stage / 2)
	config.LongestPause = longestWait
	if err := config.seek(ctx, pr.listener, aims); err != nil || ctx.Err() != nil {
		return err
	}
	for i, before := range old.findings() {
		after := aims[i].match()
		if after != nil {
			after = pr.adopt(after)
		}
		if after == nil || !pr.isCompared(after) { // dropOldFailures compares the others
			comparison := compared(before, []*Test{before.Test}, after, aims[i].tests())
			pr.gone = append(pr.gone, goneFailure{before: before, comparison: comparison})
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
