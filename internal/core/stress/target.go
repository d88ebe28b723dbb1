package stress

// The one failure that a search is aimed at.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// Target describes a failure that was seen elsewhere. A log does not tell a test's failures from
// its other messages, so a target has a symptom for each, and a failure may match any of them.
type Target struct {
	Symptoms []finding.Identity
}

// Match returns the best match of any symptom. A nil target matches every failure exactly.
func (t *Target) Match(v finding.Violation) finding.Match {
	if t == nil {
		return finding.Exact
	}
	best := finding.NoMatch
	for _, symptom := range t.Symptoms {
		best = max(best, symptom.Match(v))
	}
	return best
}

// NeedsRaceDetector reports whether only a data race can match.
func (t *Target) NeedsRaceDetector() bool {
	return t != nil && !slices.ContainsFunc(t.Symptoms, func(s finding.Identity) bool { return s.Kind != finding.ARace })
}

// MayBeARace reports whether a data race can match.
func (t *Target) MayBeARace() bool {
	return t == nil || slices.ContainsFunc(t.Symptoms, func(s finding.Identity) bool { return s.Kind == finding.ARace || s.Kind == "" })
}

// MayBeAHang reports whether the target names a hang.
func (t *Target) MayBeAHang() bool {
	return slices.ContainsFunc(t.Symptoms, func(s finding.Identity) bool { return s.Kind == finding.AHang })
}

// IsIn reports whether the output of a real run that has failed shows the target. A log has other
// messages too, so an assertion counts only if it is in a test file, or is the last symptom.
func (t *Target) IsIn(output string) bool {
	for i, s := range t.Symptoms {
		isLikely := s.Kind != finding.AnAssertion || strings.HasSuffix(s.At.File, "_test.go") || i == len(t.Symptoms)-1
		if isLikely && isIn(output, s) && finding.HasMessage(output, s.Message) {
			return true
		}
	}
	return false
}

// isIn checks all of a symptom but its message.
func isIn(output string, s finding.Identity) bool {
	markers := map[finding.Kind]string{finding.APanic: "goroutine ", finding.AHang: "panic: test timed out", finding.ARace: "WARNING: DATA RACE"}
	if !strings.Contains(output, markers[s.Kind]) {
		return false
	}
	return s.At.File == "" || slices.ContainsFunc(finding.LinesIn(output), func(at finding.Source) bool {
		return s.At.Contain(at) || (s.MayHaveMoved && at.File() == s.At.File)
	})
}
