package stress

// Whether the output of a real run shows a target.

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// MatchOutput returns how well the output of a run that has failed shows the target. A log does not
// tell a test's failures from its other messages, but the output of a passing run does. If that is
// empty, the run must show each line of a test file that the target has, or no other line.
func (t *Target) MatchOutput(output, passing string) finding.Match {
	best := finding.NoMatch
	byLine := map[finding.Lines]finding.Match{}
	for i, s := range t.Symptoms {
		match := matchOutput(output, s)
		switch {
		case s.Kind != finding.AnAssertion:
			best = max(best, match)
		case matchOutput(passing, s) == finding.Exact:
			// The test only logs it.
		case strings.HasSuffix(s.At.File, "_test.go"):
			byLine[s.At] = max(byLine[s.At], match)
		case i == len(t.Symptoms)-1: // that of a library, and not of a logger
			best = max(best, match)
		}
	}
	matches := slices.Collect(maps.Values(byLine))
	if len(matches) > 0 && (passing != "" || !slices.Contains(matches, finding.NoMatch) || t.explains(output)) {
		best = max(best, slices.Max(matches))
	}
	if best == finding.Reworded && t.Test != "" && !strings.Contains(output, "--- FAIL: "+t.Test+" ") {
		return finding.NoMatch
	}
	return best
}

// explains reports whether a run that has failed has printed only lines of the target, so that one
// of those must be its failure.
func (t *Target) explains(output string) bool {
	isOther := func(line finding.Source) bool {
		return !slices.ContainsFunc(t.Symptoms, func(s finding.Identity) bool { return s.At.Contain(line) })
	}
	hasStacks := strings.Contains(output, outputMarkers[finding.APanic])
	return !hasStacks && !slices.ContainsFunc(reportedLines(output), isOther)
}

func reportedLines(output string) []finding.Source {
	return finding.LinesIn(strings.Join(messageHead.FindAllString(output, -1), "\n"))
}

// outputMarkers has what go test prints for each kind of failure but an assertion.
var outputMarkers = map[finding.Kind]string{
	finding.APanic: "goroutine ", finding.AHang: "panic: test timed out", finding.ARace: "WARNING: DATA RACE",
}

// messageHead matches the line before a test's message, and no line of a stack.
var messageHead = regexp.MustCompile(`(?m)^ +\S+\.go:\d+:`)

func matchOutput(output string, s finding.Identity) finding.Match {
	lines := finding.LinesIn(output)
	isInFile := slices.ContainsFunc(lines, func(at finding.Source) bool { return at.File() == s.At.File })
	reported := lines
	if s.Kind == finding.AnAssertion {
		reported = reportedLines(output)
	}
	hasMessage := s.MessageIsIn(output)
	switch {
	case !strings.Contains(output, outputMarkers[s.Kind]):
	case hasMessage && (s.At.File == "" || slices.ContainsFunc(lines, s.At.Contain)):
		return finding.Exact
	case hasMessage && isInFile && s.MayHaveMoved:
		return finding.Moved
	case s.MayBeReworded && slices.ContainsFunc(reported, s.At.Contain):
		return finding.Reworded
	}
	return finding.NoMatch
}
