package stress

// A search for a log's failure widens by steps: the subtest, the whole test, and its package. The
// narrowest step has the quickest runs, but a failure may need what an earlier test leaves behind.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// Focus is what a log says about the test that has failed. Its zero value says nothing.
type Focus struct {
	// Test is the full name of a test or subtest.
	Test string
	// Args select a part of that test, such as a spec of Ginkgo.
	Args []string
	// Dir is the folder of its package, if Config.Packages has only that import path.
	Dir string
	// Shuffle is the value of -test.shuffle, or zero.
	Shuffle int64
}

func (f Focus) topTest() string {
	top, _, _ := strings.Cut(f.Test, "/")
	return top
}

// isPart reports whether the focus is narrower than a top-level test.
func (f Focus) isPart() bool { return f.topTest() != f.Test || f.isSpec() }

func (f Focus) isSpec() bool { return len(f.Args) > 0 }

// step is a selection of tests, for both the simulation and the stock go test.
type step struct {
	// test is empty for all tests that --run selects.
	test string
	args []string
}

// steps returns the selections, from the narrowest.
func (c *Config) steps() []step {
	var steps []step
	if top := c.Focus.topTest(); top != "" {
		if c.Focus.isPart() {
			steps = append(steps, step{test: c.Focus.Test, args: c.Focus.Args})
		}
		steps = append(steps, step{test: top})
	}
	return append(steps, step{})
}

// addStep adds the test of a step to a package, if that has one. The caller holds the mutex.
func (s *session) addStep(p *Package, number int) {
	place := slices.Index(p.selected, s.Focus.topTest())
	step := s.steps()[number]
	if place < 0 {
		return
	}
	if step.test != "" {
		if !slices.ContainsFunc(p.Tests, func(t *Test) bool { return t.Name == step.test && t.args == nil }) {
			p.Tests = append(p.Tests, &Test{Package: p, Name: step.test, args: step.args})
		}
		return
	}
	group := &Test{Package: p, Name: togetherName, Members: p.selected, Shuffle: cmp.Or(s.Shuffle, s.Focus.Shuffle)}
	if group.Shuffle == 0 && !slices.ContainsFunc(p.Tests, func(t *Test) bool { return t.Parallel }) {
		group.Members = p.selected[:place+1] // the later ones run when the test is over
	}
	if len(group.Members) > 1 {
		p.Tests = append(p.Tests, group)
	}
}

// checkFocus says so if the first run of the narrowest step shows the failure, and that of the
// whole test does not. It may then need an earlier subtest, or have a bug which that one hides. A
// spec is left out, since specs often build on each other, and no fix could then make it pass.
func (s *session) checkFocus(ctx context.Context, p *Package) {
	if !s.Focus.isPart() || s.aims != nil || len(p.Tests) == 0 {
		return
	}
	top := s.Focus.topTest()
	if alone, ok := s.simulateOnce(ctx, p.Tests[0], s.Target); !ok || len(alone) == 0 {
		return
	}
	if whole, ok := s.simulateOnce(ctx, &Test{Package: p, Name: top}, s.Target); !ok || len(whole) > 0 {
		return
	}
	if !s.Focus.isSpec() {
		const text = "%s fails at once alone, but not in the whole test; if it needs an earlier subtest, use --failure with -run %s"
		s.note(fmt.Sprintf(text, s.Focus.Test, top))
		return
	}
	s.note("the log's spec fails at once alone, as if it needed an earlier one, so only the whole suite was searched")
	s.locked(func() {
		p.Tests = nil
		p.hasDependentSpec = true
	})
}

// widen adds the further steps, until one has the answer. Each is added when those before it have
// had half of the budget that was left, or have nothing more to try.
func (s *session) widen(ctx, outer context.Context) error {
	cores := make(chan struct{}, s.budget.cores)
	left := s.plainShare()
	for number := 1; number < len(s.steps()); number++ {
		left /= 2
		s.locked(s.budget.start)
		err := s.share(ctx, outer, false, s.plainShare()-left)
		s.settling.Wait()
		var isAnswered bool
		s.locked(func() {
			s.budget.stop()
			isAnswered = s.hasAnswer()
		})
		if err != nil || isAnswered || ctx.Err() != nil {
			return err
		}
		for _, p := range s.Outcome.Packages {
			s.locked(func() { s.addStep(p, number) })
			if err := s.firstLookAt(ctx, outer, p, cores); err != nil {
				return err
			}
		}
	}
	return nil
}

// runsFocus reports whether the narrowest step has run. The wider ones pass without its test too.
func (s *session) runsFocus() bool {
	if slices.ContainsFunc(s.Outcome.Packages, func(p *Package) bool { return p.hasDependentSpec }) {
		return true
	}
	first := s.steps()[0]
	return slices.ContainsFunc(s.Tests(), func(t *Test) bool {
		isFirst := strings.HasPrefix(t.Name+"/", first.test+"/") && slices.Equal(t.args, first.args)
		return isFirst && t.wasSearched()
	})
}

// hasFocus reports whether a package has the test or subtest of the log, as far as is known.
func (s *session) hasFocus(p *Package) bool {
	isFocus := func(t *Test) bool { return t.Name == s.Focus.Test && t.Status != core.NoMatch }
	return p.hasDependentSpec || slices.ContainsFunc(p.Tests, isFocus)
}

// mayHaveRenamedFocus reports whether the working tree runs a new subtest in place of the log's.
func (s *session) mayHaveRenamedFocus(r rows, skipped []string) bool {
	return slices.ContainsFunc(r.tree, func(now string) bool { return r.mayBeRenamed(s.Focus.Test, now) && !slices.Contains(skipped, now) })
}

// noteRenumberedFocus is for a fix that has changed a table of numbered subtests.
func (s *session) noteRenumberedFocus(r rows) {
	if slices.ContainsFunc(r.tree, func(now string) bool { return r.mayBeRenumbered(s.Focus.Test, now) }) {
		s.note("not checked: the list of subtests has changed, so " + s.Focus.Test + " may have another number now")
	}
}

func (s *session) rowsOfFocus() (names []string) {
	for _, t := range s.Tests() {
		names = union(names, rowsOf(s.Focus.Test, t.rows))
	}
	return names
}

func (s *session) skippedNames() (names []string) {
	for _, t := range s.Tests() {
		names = union(names, t.skipped)
	}
	return names
}
