package stress

// Comparing the working tree with a git revision. Each failure of one side is sought on the other
// side, first by its own plan, and then by a search that is aimed at it.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/revision"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
)

const (
	// longestWait is the longest pause that looks for a failure again. A fix may have made a sleep
	// of any length, up to the timeout of go test.
	longestWait = 9 * time.Minute
	// leastSeeking is the least time for finding failures on the other side.
	leastSeeking = 10 * time.Second
)

// ErrNotAtRevision is returned with an outcome in which neither side shows the given failure.
var ErrNotAtRevision = errors.New("the revision does not show the failure either, so nothing says that it is fixed")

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

// atRevision returns the configuration for a search of the revision, which only has to tell whether
// a failure occurs there.
func (c *Config) atRevision(budget time.Duration) *Config {
	old := *c
	old.Budget = budget
	old.NoRealRuns = true
	old.Report = ""
	old.Shard = Shard{}
	old.Changed = nil
	old.FailFast = false
	return &old
}

// compareTarget searches both sides for the given failure.
func (c *Config) compareTarget(ctx context.Context, listener Listener, rev *revision.Revision) (*Outcome, error) {
	var old *session
	listener.Announce("searching " + c.Against)
	err := rev.Inside(ctx, func() (err error) {
		old, err = c.atRevision(c.Budget/2).searchTarget(ctx, listener)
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
	tree.Budget = max(c.Budget/2, old.budget.left(1)+c.Budget/2)
	tree.LongestPause = longestWait
	if before != nil {
		aim := aimAt(before, rev.ToTree)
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
	if before != nil || after != nil {
		s.Comparisons = []Comparison{compared(before, old.Tests(), after, s.Tests())}
	}
	o, err := s.conclude(ctx)
	if before == nil && after == nil {
		o.Notes = append(o.Notes, fmt.Sprintf("at %s the failure was not reproduced in %d runs", c.Against, old.runs()))
		return o, cmp.Or(err, ErrNotAtRevision)
	}
	if after == nil && !slices.ContainsFunc(o.Tests(), (*Test).wasSearched) {
		return o, cmp.Or(err, errors.New("the test was not searched in the working tree, so nothing says that it is fixed"))
	}
	return o, err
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
	tree := *c
	tree.Packages = change.Packages
	tree.Changed = change.Functions
	tree.changedTests = change.Tests
	tree.Budget = c.Budget * 2 / 3
	if c.Run != "" {
		tree.Budget = c.Budget / 3
	}
	tree.mayBeEmpty = true
	s, err := tree.searched(ctx, silent{listener})
	if err != nil {
		return nil, err
	}
	defer s.close()
	if c.Run == "" && s.budget.left(1) < s.Budget/2 {
		s.note("failures that only " + c.Against + " has were not looked for; --run makes that part of the comparison")
	} else if err := s.findGone(ctx, rev); err != nil {
		return nil, err
	}
	if err := s.dropOldFailures(ctx, rev); err != nil {
		return nil, err
	}
	return s.conclude(ctx)
}

// dropOldFailures seeks the failures of the working tree at the revision, and removes those that
// occur there too.
func (s *session) dropOldFailures(ctx context.Context, rev *revision.Revision) error {
	findings := s.findings()
	if s.Run == "" { // margins fail no gate, and a large project has thousands
		findings = slices.DeleteFunc(findings, func(f *Finding) bool { return !f.Fails() })
	}
	if len(findings) == 0 || ctx.Err() != nil {
		return nil
	}
	s.announce("seeking the failures at %s", s.Against)
	var sought map[*Finding]*Test
	err := rev.Inside(ctx, func() (err error) {
		sought, err = s.atRevision(s.Budget/2).seek(ctx, s.listener, findings, rev.ToRevision)
		return err
	})
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("at %s: %w", s.Against, err)
	}
	if ctx.Err() != nil {
		return nil
	}
	for _, f := range findings {
		var old []*Test
		var before *Finding
		if t := sought[f]; t != nil {
			old, before = []*Test{t}, t.match()
		}
		comparison := compared(before, old, f, []*Test{f.Test})
		s.Comparisons = append(s.Comparisons, comparison)
		if comparison.Change != New && f.Fails() {
			f.Test.Findings = slices.DeleteFunc(f.Test.Findings, func(other *Finding) bool { return other == f })
			f.Test.addNote(core.Note{Kind: core.Old, Subject: f.Reason()})
		}
	}
	s.regroup()
	return nil
}

// findGone searches the revision, and seeks its failures in the working tree.
func (s *session) findGone(ctx context.Context, rev *revision.Revision) error {
	if ctx.Err() != nil {
		return nil
	}
	s.announce("searching %s", s.Against)
	config := s.atRevision(s.Budget)
	config.Shard = s.Shard
	var old *session
	err := rev.Inside(ctx, func() (err error) {
		old, err = config.searched(ctx, s.listener)
		return err
	})
	if err != nil {
		return fmt.Errorf("at %s: %w", s.Against, err)
	}
	old.close()
	if len(old.findings()) == 0 || ctx.Err() != nil {
		return nil
	}
	tree := s.atRevision(s.Budget / 2)
	tree.LongestPause = longestWait
	sought, err := tree.seek(ctx, s.listener, old.findings(), rev.ToTree)
	if err != nil || ctx.Err() != nil {
		return err
	}
	for _, before := range old.findings() {
		t := sought[before]
		if t == nil {
			s.Comparisons = append(s.Comparisons, compared(before, []*Test{before.Test}, nil, nil))
			continue
		}
		// dropOldFailures reports a failure that the tree's own search has met.
		after := t.match()
		isKnown := after != nil && slices.ContainsFunc(s.findings(), func(f *Finding) bool {
			return f.Test.FullName() == t.FullName() && f.Violation.SameFinding(after.Violation)
		})
		if !isKnown {
			s.Comparisons = append(s.Comparisons, compared(before, []*Test{before.Test}, after, []*Test{t}))
		}
	}
	return nil
}

// aim is one failure of the other side, as the target of a search.
type aim struct {
	of     *Finding
	target core.Target
	hints  []core.Hint
}

// aimAt describes a finding for the other side. moved returns where a line of a file is there.
func aimAt(f *Finding, moved func(file string, line int) (from, to int)) aim {
	v := f.Violation
	symptom := core.Symptom{Kind: core.KindOf(v)}
	if symptom.Kind == core.AnAssertion || symptom.Kind == core.APanic {
		symptom.Message, _, _ = strings.Cut(v.What, "\n")
	}
	if lines := finding.LinesIn(v.Site); len(lines) > 0 {
		symptom.At = core.Lines{File: path.Base(lines[0].Path), From: lines[0].Line, To: lines[0].Line}
		// Without the file's folder, as in a dependency, its lines are taken to be where they were.
		if failed := f.Story.Failed; failed.Line > 0 {
			symptom.At.From, symptom.At.To = moved(failed.Path, failed.Line)
		}
	}
	return aim{of: f, target: core.Target{Symptoms: []core.Symptom{symptom}}, hints: []core.Hint{{Seed: f.Seed, Plan: f.Plan}}}
}

// aimedTests returns a test for each aim whose test the package has.
func aimedTests(p *Package, names []string, aims []aim) []*Test {
	var tests []*Test
	for i := range aims {
		f := aims[i].of
		top, _, _ := strings.Cut(f.Test.Name, "/")
		members := slices.DeleteFunc(slices.Clone(f.Tests), func(name string) bool { return !slices.Contains(names, name) })
		if f.Test.Package.ImportPath == p.ImportPath && (len(members) > 0 || slices.Contains(names, top)) {
			t := &Test{Package: p, Name: f.Test.Name, Shuffle: f.Test.Shuffle, aim: &aims[i]}
			if len(members) > 0 {
				t.Members = members
			}
			tests = append(tests, t)
		}
	}
	return tests
}

// match returns the failure that an aimed test has shown, or nil.
func (t *Test) match() *Finding { return cmp.Or(bestMatch(t.Findings), t.Doubtful) }

// seek searches the current folder for findings of the other side. It returns the test that was
// searched for each, unless this side lacks that test.
func (c *Config) seek(ctx context.Context, listener Listener, findings []*Finding, moved func(string, int) (int, int)) (map[*Finding]*Test, error) {
	sought := map[*Finding]*Test{}
	for _, race := range []bool{false, true} {
		config := *c
		config.Race = race
		config.Budget = max(c.Budget, leastSeeking)
		config.Packages = nil
		config.mayBeEmpty = true
		for _, f := range findings {
			if f.Race != race {
				continue
			}
			config.aims = append(config.aims, aimAt(f, moved))
			if name := f.Test.Package.ImportPath; !slices.Contains(config.Packages, name) {
				config.Packages = append(config.Packages, name)
			}
		}
		if config.aims == nil {
			continue
		}
		s, err := config.searched(ctx, listener)
		if err != nil {
			return nil, err
		}
		s.close()
		for _, t := range s.Tests() {
			sought[t.aim.of] = t
		}
	}
	return sought, nil
}
