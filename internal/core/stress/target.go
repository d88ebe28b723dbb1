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
	// Test, if set, is a top-level test. An assertion of another test does not match.
	Test string
	// Except names subtests whose failures do not match.
	Except []string
}

// Match returns the best match of any symptom. A nil target matches every failure exactly.
func (t *Target) Match(v finding.Violation) finding.Match {
	if t == nil {
		return finding.Exact
	}
	if t.isOfOtherTest(v) || slices.Contains(t.Except, v.Test) {
		return finding.NoMatch
	}
	best := finding.NoMatch
	for _, symptom := range t.Symptoms {
		best = max(best, symptom.Match(v))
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
	return v.Assertion && t.Test != "" && top != "" && top != t.Test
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

// MatchOutput returns how well the output of a real run that has failed shows the target. A log has
// other messages too, so an assertion counts only if it is in a test file or is the last symptom,
// and if it is not in the given output of a run that has passed.
func (t *Target) MatchOutput(output, passing string) finding.Match {
	best := finding.NoMatch
	for i, s := range t.Symptoms {
		isLikely := s.Kind != finding.AnAssertion || strings.HasSuffix(s.At.File, "_test.go") || i == len(t.Symptoms)-1
		isLogged := s.Kind == finding.AnAssertion && matchOutput(passing, s) == finding.Exact
		if isLikely && !isLogged {
			best = max(best, matchOutput(output, s))
		}
	}
	return best
}

// outputMarkers has what go test prints for each kind of failure but an assertion.
var outputMarkers = map[finding.Kind]string{
	finding.APanic: "goroutine ", finding.AHang: "panic: test timed out", finding.ARace: "WARNING: DATA RACE",
}

func matchOutput(output string, s finding.Identity) finding.Match {
	lines := finding.LinesIn(output)
	isAtLine := slices.ContainsFunc(lines, s.At.Contain)
	isInFile := slices.ContainsFunc(lines, func(at finding.Source) bool { return at.File() == s.At.File })
	hasMessage := s.MessageIsIn(output)
	switch {
	case !strings.Contains(output, outputMarkers[s.Kind]):
	case hasMessage && (isAtLine || s.At.File == ""):
		return finding.Exact
	case hasMessage && isInFile && s.MayHaveMoved:
		return finding.Moved
	case isAtLine && s.MayBeReworded:
		return finding.Reworded
	}
	return finding.NoMatch
}
