package stress

// The one failure that a search is aimed at.

import (
	"math"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// Target describes a failure that was seen elsewhere. A log does not tell a test's failures from
// its other messages, so a target has a symptom for each, and a failure may match any of them.
type Target struct {
	Symptoms []finding.Identity
	// Test, if set, is the full name of the test or subtest that has failed. A failure of
	// another test does not match. AnySubtest says that this subtest is missing, as if it had a
	// random name. Another one then matches, but only with the same message.
	Test       string
	AnySubtest bool `json:",omitempty"`
	// FailsAlone says that the subtest is known to need no other, so their panics are their own.
	FailsAlone bool `json:",omitempty"`
	// Except has results of finding.Violation.Variant. Those failures do not match.
	Except []string
	// Only, if set, is the one such result that does.
	Only string `json:",omitempty"`
}

// Match returns the best match of any symptom. A nil target matches every failure exactly.
func (t *Target) Match(v finding.Violation) finding.Match {
	if t == nil {
		return finding.Exact
	}
	if len(t.Except) > 0 && slices.Contains(t.Except, v.Variant()) {
		return finding.NoMatch
	}
	if t.Only != "" && t.Only != v.Variant() {
		return finding.NoMatch
	}
	best := finding.NoMatch
	for _, symptom := range t.Symptoms {
		best = max(best, symptom.Match(v))
	}
	// A goroutine that an earlier test has left can end the process during a later one.
	endsProcess := v.Kind() == finding.APanic && best == finding.Exact && !(t.FailsAlone && !t.AnySubtest)
	if (t.isOfOtherTest(v) || t.isOfSibling(v)) && !endsProcess {
		return finding.NoMatch
	}
	if best == finding.Reworded && t.Test != "" && v.Test != "" && !strings.HasPrefix(v.Test+"/", t.Test+"/") {
		return finding.NoMatch
	}
	return best
}

// Distance orders the failures that do not match. One in the file of a symptom is nearer than any
// other, and the nearer the fewer lines are between them. One of another test has math.MaxInt.
func (t *Target) Distance(v finding.Violation) int {
	const otherFile, otherKind = 1 << 20, 1 << 21
	if t.isOfOtherTest(v) {
		return math.MaxInt
	}
	least := otherFile + otherKind
	for _, s := range t.Symptoms {
		distance := otherFile
		if v.At.File() == s.At.File {
			distance = max(v.At.Line-s.At.From, s.At.From-v.At.Line)
		}
		if s.Kind != "" && s.Kind != v.Kind() {
			distance += otherKind
		}
		least = min(least, distance)
	}
	return least
}

func (t *Target) isOfOtherTest(v finding.Violation) bool {
	top, _, _ := strings.Cut(v.Test, "/")
	return t.Test != "" && top != "" && !strings.HasPrefix(t.Test+"/", top+"/")
}

// isOfSibling is false for a data race, whose goroutines may be those of any subtest.
func (t *Target) isOfSibling(v finding.Violation) bool {
	return t.Test != "" && v.Test != "" && !t.AnySubtest && v.Kind() != finding.ARace && !AreNested(t.Test, v.Test)
}

// AreNested reports whether two tests are the same, or one is below the other.
func AreNested(a, b string) bool {
	return strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b+"/", a+"/")
}

// NeedsRaceDetector reports whether the target names a data race.
func (t *Target) NeedsRaceDetector() bool {
	return t != nil && slices.ContainsFunc(t.Symptoms, func(s finding.Identity) bool { return s.Kind == finding.ARace })
}

// MayShowWithoutRaceDetector reports whether something other than a data race can match.
func (t *Target) MayShowWithoutRaceDetector() bool {
	return slices.ContainsFunc(t.Symptoms, func(s finding.Identity) bool { return s.Kind != finding.ARace })
}

// MayBeARace reports whether a data race can match.
func (t *Target) MayBeARace() bool {
	return t == nil || slices.ContainsFunc(t.Symptoms, func(s finding.Identity) bool { return s.Kind == finding.ARace || s.Kind == "" })
}

// MayBeAHang reports whether the target names a hang.
func (t *Target) MayBeAHang() bool {
	return slices.ContainsFunc(t.Symptoms, func(s finding.Identity) bool { return s.Kind == finding.AHang })
}
