package stress

// When the subtests of an ordinary test are searched one by one.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// slowRun is the length of a run from which a test's subtests are better searched one by one.
const slowRun = 500 * time.Millisecond

// maySplit reports whether the subtests can be searched one by one, in place of the test.
func (s *slice) maySplit() bool {
	return s.test.body == nil && !s.Replay && len(s.Together) == 0 && s.Subtest == ""
}

// isLeftToParent reports whether this is a subtest that was split off, and reads memory statistics.
// It may need its siblings, so only its kept plans count. The search of the whole test goes on.
func (s *slice) isLeftToParent() bool {
	wasSplitOff := s.Subtest != "" && s.Target == nil && !s.Replay
	return wasSplitOff && s.test.facts.measured.Load() != nil
}

// isOwn reports whether a failure counts for this search. In a subtest that is left to its parent,
// even a kept plan may fail for want of a sibling. So if the runs of its plans measure, the whole
// test must have the failure too.
func (s *slice) isOwn(record runner.Explained) bool {
	switch {
	case !s.isLeftToParent():
		return true
	case record.From == nil:
		return false
	case !s.keptPlansMeasure():
		return true
	}
	whole := *s.test
	whole.facts = &testFacts{}
	whole.pattern = shell.RunPattern(s.t.Name())
	return RecursWithoutDoubt(*record.Failure, s.subject.With(whole))
}

// keptPlansMeasure repeats their runs, since judging a failure takes others too.
func (s *slice) keptPlansMeasure() bool {
	alone := *s.test
	alone.facts = &testFacts{}
	plans, _ := s.plans().Read() // the runner has read them
	for _, kept := range plans {
		_, _ = s.subject.With(alone).Run(kept.Plan, kept.Seed, world.Hooks{}) // only its facts matter
	}
	return alone.facts.measured.Load() != nil
}

// listSubtests lists those of a top-level test, by a run in which none matches. That ends at a
// reading of memory statistics: subtests may build on each other, and the parent's own reading is
// no reason to part them.
func (s *slice) listSubtests() (names []string) {
	const none = "^no subtest$"
	test := s.t.Name()
	listing := *s.test
	listing.facts = &testFacts{}
	listing.pattern = shell.RunPattern(test) + "/" + none
	listing.match = func(pattern, name string) (bool, error) {
		if !strings.HasPrefix(pattern, "^no") {
			return matchName(pattern, name)
		}
		if name != "non-empty" { // package testing tries each pattern on that
			names = append(names, test+"/"+name)
		}
		return false, nil
	}
	plan, _ := faults.Parse(PlainPlan) // it is valid
	hooks := world.Hooks{Control: simos.Control{EndsAtReading: true}}
	_, _ = s.subject.With(listing).Run(plan, 1, hooks) // then it has listed fewer
	return slices.Compact(names)
}

// noteSubtest is called with the full name of each subtest that a run comes tt.
func (t *Test) noteSubtest(name string) {
	if t.notesRows {
		t.facts.rows.Store(name, true)
	}
	if t.facts.measured.Load() == nil {
		return
	}
	if parts := strings.SplitN(name, "/", 3); len(parts) > 1 {
		t.facts.afterReading.Store(parts[0]+"/"+parts[1], true)
	}
}
