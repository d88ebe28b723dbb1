package stress

// The subtests of a test on both sides. Their names may come from the code under test, so a change
// can rename or renumber a failing one without any edit of the test.

import (
	"regexp"
	"slices"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/revision"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// rows has the sorted names of a top-level test's subtests, as they are in the revision's copy.
type rows struct {
	tree, revision []string
	// isFlaky describes the failure that is being compared.
	isFlaky bool
}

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

func has(sorted []string, name string) bool {
	_, found := slices.BinarySearch(sorted, name)
	return found
}

// mayHaveHadOtherName reports whether a row of the working tree may be another one of the revision.
func (r rows) mayHaveHadOtherName(now string) bool {
	return r.mayHaveBeenRenamed(now) || slices.ContainsFunc(r.revision, func(old string) bool { return r.mayBeRenumbered(old, now) })
}

func (r rows) mayHaveBeenRenamed(now string) bool {
	return !has(r.revision, now) && slices.ContainsFunc(r.revision, func(old string) bool { return r.mayBeRenamed(old, now) })
}

// areTwo is false for a top-level test.
func (r rows) areTwo(old, now string) bool {
	return old != now && has(r.revision, old) && has(r.tree, now)
}

// mayBeRenamed reports whether each side lacks the name that the other has.
func (r rows) mayBeRenamed(old, now string) bool {
	return r.areTwo(old, now) && !has(r.tree, old) && !has(r.revision, now)
}

// mayBeRenumbered reports whether two names differ only in numbers that the change may have
// shifted. A mere position shifts without any trace, and a flaky failure gets the benefit of that
// doubt.
func (r rows) mayBeRenumbered(old, now string) bool {
	if !r.areTwo(old, now) {
		return false
	}
	old, now = position.ReplaceAllString(old, "$1"), position.ReplaceAllString(now, "$1")
	if r.isFlaky && old == now {
		return true
	}
	return finding.Pattern(old) == finding.Pattern(now) && !slices.Equal(r.tree, r.revision)
}

// position matches what package testing appends to an empty or a repeated name, and an index.
var position = regexp.MustCompile(`#\d+|(/)\d+\b`)
