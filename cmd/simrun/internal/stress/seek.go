package stress

// Searching certain tests for certain failures, as on the other side of a change: first by the plan
// of each failure, and then by a search that is aimed at it.

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/revision"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// leastSeeking is the least budget for that. With less, old failures would often be called new.
const leastSeeking = 10 * time.Second

// aim is a test of another search, which is to be searched again.
type aim struct {
	of *Test
	// isWhole selects the top-level test, if of is a subtest that was searched alone.
	isWhole bool
	// members is that of the new test, and race selects the race detector.
	members []string
	race    bool
	// target is nil if any failure counts.
	target *core.Target
	hints  []core.Hint

	// searched is the new test. It stays nil if this side lacks the test, or if its package does
	// not build. buildError says the latter, unless this side lacks the whole package.
	searched   *Test
	buildError string
}

// aimAt returns an aim for a finding, without any symptom.
func aimAt(f *Finding) *aim {
	hints := []core.Hint{{Seed: f.Seed, Plan: f.Plan}}
	return &aim{of: f.Test, members: f.Tests, race: f.Race, target: &core.Target{}, hints: hints}
}

// aimAtTree accepts all that the failure may have become. If its statement was rewritten, that is
// any failure at the new statements. If the statement is gone, only the message can tell.
func aimAtTree(f *Finding, rev *revision.Revision) *aim {
	a := aimAt(f)
	opening := f.Violation
	opening.What, _, _ = strings.Cut(opening.What, "\n") // it is no fix if only the details change
	symptom := finding.Identity{Kind: opening.Kind(), Message: opening.Gist()}
	moved := slices.DeleteFunc(follow(f, rev.ToTree), func(m revision.Moved) bool { return len(m.Places) == 0 })
	a.target.Symptoms = atEachPlace(symptom, moved)
	if slices.ContainsFunc(moved, func(m revision.Moved) bool { return m.Rewritten }) {
		var anyFailure finding.Identity
		if f.Class == core.Timing {
			anyFailure.Kind = symptom.Kind // a timeout in place of a watchdog's panic is a fix
		}
		a.target.Symptoms = append(a.target.Symptoms, atEachPlace(anyFailure, moved)...)
	}
	return a
}

// aimAtVariant is for a failure that the search of a test has only noted.
func aimAtVariant(t *Test, variant core.Variant, race bool) *aim {
	return &aim{of: t, members: t.Members, race: race, target: variant.Target(), hints: []core.Hint{variant.Hint}}
}

// follow returns where each line of a finding is on the other side.
func follow(f *Finding, to func(finding.Source) revision.Moved) []revision.Moved {
	var moved []revision.Moved
	for _, at := range f.Lines() {
		if !filepath.IsAbs(at.Path) { // package testing gives only the name
			at.Path = filepath.Join(f.Test.Package.Dir, at.Path)
		}
		if _, err := os.Stat(at.Path); err != nil {
			moved = append(moved, revision.AnywhereInFile(at))
			continue
		}
		moved = append(moved, to(at))
	}
	return moved
}

// atEachPlace returns a symptom for each combination of the places of a failure's lines.
func atEachPlace(symptom finding.Identity, lines []revision.Moved) []finding.Identity {
	combinations := [][]finding.Lines{nil}
	for _, line := range lines {
		var longer [][]finding.Lines
		for _, combination := range combinations {
			for _, place := range line.Places {
				longer = append(longer, append(slices.Clone(combination), place))
			}
		}
		combinations = longer
	}
	var symptoms []finding.Identity
	for _, combination := range combinations {
		symptom.SetLines(combination)
		symptoms = append(symptoms, symptom)
	}
	return symptoms
}

// aimedTests returns a test for each aim whose test the package has.
func aimedTests(p *Package, names []string, aims []*aim) []*Test {
	var tests []*Test
	for _, a := range aims {
		top, _, _ := strings.Cut(a.of.Name, "/")
		members := slices.DeleteFunc(slices.Clone(a.members), func(name string) bool { return !slices.Contains(names, name) })
		if a.of.Package.ImportPath == p.ImportPath && (len(members) > 0 || slices.Contains(names, top)) {
			t := &Test{Package: p, Name: a.of.Name, Shuffle: a.of.Shuffle, aim: a}
			if a.isWhole {
				t.Name = top
			}
			if len(members) > 0 {
				t.Members = members
			}
			tests = append(tests, t)
		}
	}
	return tests
}

// match returns the failure that the search has found for the aim, or nil.
func (a *aim) match() *Finding {
	if a.searched == nil {
		return nil
	}
	return bestMatch(a.searched.Findings)
}

// tests returns the test that was searched, if there is one.
func (a *aim) tests() []*Test {
	if a.searched == nil {
		return nil
	}
	return []*Test{a.searched}
}

// seeking returns the configuration for seek, with at least leastSeeking as its budget.
func (c *Config) seeking(budget time.Duration) *Config { return c.auxiliary(max(budget, leastSeeking)) }

// seek searches the current folder, and gives each aim its result.
func (c *Config) seek(ctx context.Context, listener Listener, aims []*aim) error {
	for _, race := range []bool{false, true} {
		config := *c
		config.Race = race
		config.Packages = nil
		config.mayBeEmpty = true
		for _, a := range aims {
			if a.race != race {
				continue
			}
			config.aims = append(config.aims, a)
			if name := a.of.Package.ImportPath; !slices.Contains(config.Packages, name) {
				config.Packages = append(config.Packages, name)
			}
		}
		if config.aims == nil {
			continue
		}
		config.Budget = c.Budget * time.Duration(len(config.aims)) / time.Duration(len(aims))
		s, err := config.searched(ctx, silent{listener})
		if err != nil {
			return err
		}
		s.close()
		s.answerAims()
	}
	return nil
}

func (s *session) answerAims() {
	for _, t := range s.Tests() {
		t.aim.searched = t
	}
	for _, p := range s.Outcome.Packages {
		for _, a := range s.aims {
			if a.of.Package.ImportPath == p.ImportPath && p.Dir != "" {
				a.buildError = p.BuildError
			}
		}
	}
}
