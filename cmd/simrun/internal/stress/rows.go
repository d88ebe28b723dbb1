package stress

// The subtests of a test on both sides. Their names may come from the code under test, so a change
// can rename or renumber a failing one without any edit of the test.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/revision"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// rows has the sorted names of a top-level test's subtests, as they are in the revision's copy.
type rows struct{ tree, revision []string }

// rowsOf returns those of the top-level test of a subtest.
func rowsOf(subtest string, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return topLevel(name) != topLevel(subtest) })
}

func rowsInTree(f *Finding, rev *revision.Revision) []string {
	names := rowsOf(f.Violation.Test, f.Test.rows)
	for i, name := range names {
		names[i] = rev.InCopy(name)
	}
	return union(names, nil)
}

// union returns a sorted list without duplicates.
func union(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// mayHaveHadOtherName reports whether mayBeRenamed can hold for a row of the working tree.
func (r rows) mayHaveHadOtherName(now string) bool {
	isPossible := func(old string) bool { return old != now && r.mayBeRenamed(old, now) }
	return slices.ContainsFunc(r.revision, isPossible)
}

// mayBeRenamed reports whether a row of the revision may be one of the working tree. If each side
// has both, they are two rows, unless they are numbered and the table has changed its length.
func (r rows) mayBeRenamed(old, now string) bool {
	if !slices.Contains(r.tree, now) || !slices.Contains(r.revision, old) {
		return false // one of them is the top-level test
	}
	if finding.Pattern(old) == finding.Pattern(now) {
		return !slices.Equal(r.tree, r.revision)
	}
	return !slices.Contains(r.tree, old) && !slices.Contains(r.revision, now)
}
