package simtest

// When the subtests of an ordinary test are searched one by one.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// slowRun is the length of a run from which a test's subtests are better searched one by one.
const slowRun = 500 * time.Millisecond

// maySplit reports whether the subtests can be searched one by one, in place of the test.
func (s *testSearch) maySplit() bool {
	return s.subject.test.body == nil && !s.Replay && len(s.Together) == 0 && s.Subtest == ""
}

// isLeftToParent reports whether this is a subtest that was split off, and reads memory statistics.
// It may need its siblings, so only its kept plans count. The search of the whole test goes on.
func (s *testSearch) isLeftToParent() bool {
	wasSplitOff := s.Subtest != "" && s.Target == nil && !s.Replay
	return wasSplitOff && s.subject.test.facts.measured.Load() != nil
}

// subtests lists those of a top-level test, by a run in which none matches. If the test may end the
// process after a reading of memory statistics, the list ends there.
func (s subject) subtests(test string, mayBeFatal bool) (names []string) {
	const none = "^no subtest$"
	beforeReading := 0
	listing := *s.test
	listing.facts = &testFacts{}
	listing.pattern = shell.RunPattern(test) + "/" + none
	listing.match = func(pattern, name string) (bool, error) {
		if !strings.HasPrefix(pattern, "^no") {
			return matchName(pattern, name)
		}
		if name == "non-empty" { // package testing tries each pattern on that
			return false, nil
		}
		names = append(names, test+"/"+name)
		if listing.facts.measured.Load() == nil {
			beforeReading = len(names)
		}
		return false, nil
	}
	plan, _ := faults.Parse(stress.PlainPlan) // it is valid
	hooks := world.Hooks{Control: simos.Control{EndsAtReading: mayBeFatal}}
	_, _ = s.with(listing).Run(plan, 1, hooks) // then it has listed fewer
	// Subtests may build on each other, so a parent's own reading is no reason to part them. But
	// their kept plans and accepted findings must still count.
	hasFiles := func(name string) bool { return runner.FolderOf(name).Exists() }
	if !slices.ContainsFunc(names[beforeReading:], hasFiles) {
		names = names[:beforeReading]
	}
	return slices.Compact(names)
}
