package stress

// Seeking a failure on the other side of a change: first by its own plan, and then by a search that
// is aimed at it.

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/revision"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
)

// leastSeeking is the least budget for that. With less, old failures would often be called new.
const leastSeeking = 10 * time.Second

// aim is one failure of the other side, as the target of a search.
type aim struct {
	of     *Finding
	target core.Target
	hints  []core.Hint
}

// follower returns where a line of a file is on the other side.
type follower func(path string, line int) revision.Moved

// aimAt describes a finding for the other side.
func aimAt(f *Finding, follow follower) aim {
	target := core.Target{Symptoms: symptomsOf(f, follow)}
	return aim{of: f, target: target, hints: []core.Hint{{Seed: f.Seed, Plan: f.Plan}}}
}

// symptomsOf has two identities for a line that was rewritten: any failure at its new lines, and
// the old message from a function that those call. The name of an assertion's invariant has its
// line, so the kind and the message stand in for that.
func symptomsOf(f *Finding, follow follower) []finding.Identity {
	v := f.Violation
	symptom := finding.Identity{Kind: v.Kind()}
	if symptom.Kind == finding.AnAssertion || symptom.Kind == finding.APanic {
		symptom.Message, _, _ = strings.Cut(v.What, "\n")
	}
	isRewritten := false
	var ranges []finding.Lines
	for _, at := range f.Lines() {
		moved := follow(at.Path, at.Line)
		if moved.Lost {
			continue // the line may be in another file now, so only its message can tell
		}
		isRewritten = isRewritten || moved.Rewritten
		ranges = append(ranges, finding.Lines{File: at.File(), From: moved.From, To: moved.To})
	}
	symptom.SetLines(ranges)
	if !isRewritten {
		return []finding.Identity{symptom}
	}
	anyMessage := symptom
	anyMessage.Message = ""
	return []finding.Identity{symptom, anyMessage}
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

// sought is the result of seeking some findings.
type sought struct {
	// tests has the test that was searched for each finding, unless this side lacks that test.
	tests map[*Finding]*Test
	// broken lists the packages that do not build on this side.
	broken []*Package
}

// match returns the failure that corresponds to a finding, or nil, and the tests that were
// searched.
func (s sought) match(f *Finding) (*Finding, []*Test) {
	t := s.tests[f]
	if t == nil {
		return nil, nil
	}
	return bestMatch(t.Findings), []*Test{t}
}

// seek searches the current folder for findings of the other side.
func (c *Config) seek(ctx context.Context, listener Listener, findings []*Finding, follow follower) (sought, error) {
	result := sought{tests: map[*Finding]*Test{}}
	for _, race := range []bool{false, true} {
		config := *c
		config.Race = race
		config.Packages = nil
		config.mayBeEmpty = true
		for _, f := range findings {
			if f.Race != race {
				continue
			}
			config.aims = append(config.aims, aimAt(f, follow))
			if name := f.Test.Package.ImportPath; !slices.Contains(config.Packages, name) {
				config.Packages = append(config.Packages, name)
			}
		}
		if config.aims == nil {
			continue
		}
		config.Budget = max(c.Budget, leastSeeking) * time.Duration(len(config.aims)) / time.Duration(len(findings))
		s, err := config.searched(ctx, silent{listener})
		if err != nil {
			return sought{}, err
		}
		s.close()
		for _, t := range s.Tests() {
			result.tests[t.aim.of] = t
		}
		for _, p := range s.Outcome.Packages {
			if p.BuildError != "" {
				result.broken = append(result.broken, p)
			}
		}
	}
	return result, nil
}
