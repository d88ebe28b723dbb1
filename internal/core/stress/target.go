package stress

// The one failure that a search is aimed at.

import (
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// Target describes a failure that was seen elsewhere. A log does not tell a test's failures from
// its other messages, so a target has a symptom for each, and a failure may match any of them.
type Target struct {
	Symptoms []Symptom
}

// SymptomKind is the way in which a test has failed.
type SymptomKind string

// The kinds of symptom. The empty kind matches all.
const (
	AnAssertion SymptomKind = "assertion"
	APanic      SymptomKind = "panic"
	AHang       SymptomKind = "hang"
	ARace       SymptomKind = "data race"
)

// Symptom is what is known about a failure. Each field that is set must match.
type Symptom struct {
	Kind SymptomKind
	// Message is a part of the failure's text. Its numbers and its white space need not match.
	Message string
	// At has the lines at which the failure was reported. Its File has no folder.
	At Lines
	// Also is a second line that the failure's site must have, as the other access of a data race.
	Also Lines
	// MayHaveMoved lets the failure match at any line of that file.
	MayHaveMoved bool
}

// Lines is a range of lines in a file, with both ends.
type Lines struct {
	File     string
	From, To int
}

func (l Lines) contain(file string, line int) bool {
	return l.From <= line && line <= l.To && l.File == file
}

func (l Lines) isIn(text string) bool {
	return slices.ContainsFunc(finding.LinesIn(text), func(at finding.Source) bool { return l.contain(at.File(), at.Line) })
}

// Match is how well a failure matches a target.
type Match int

// The degrees of Match.
const (
	NoSymptom Match = iota
	// Moved is a failure with the right message, at another line of the right file.
	Moved
	Exact
)

// Match returns the best match of any symptom. A nil target matches every failure exactly.
func (t *Target) Match(v finding.Violation) Match {
	if t == nil {
		return Exact
	}
	best := NoSymptom
	for _, symptom := range t.Symptoms {
		best = max(best, symptom.match(v))
	}
	return best
}

// NeedsRaceDetector reports whether only a data race can match.
func (t *Target) NeedsRaceDetector() bool {
	return t != nil && !slices.ContainsFunc(t.Symptoms, func(s Symptom) bool { return s.Kind != ARace })
}

// MayBeARace reports whether a data race can match.
func (t *Target) MayBeARace() bool {
	return t == nil || slices.ContainsFunc(t.Symptoms, func(s Symptom) bool { return s.Kind == ARace || s.Kind == "" })
}

// MayBeAHang reports whether the target names a hang.
func (t *Target) MayBeAHang() bool {
	return slices.ContainsFunc(t.Symptoms, func(s Symptom) bool { return s.Kind == AHang })
}

// IsIn reports whether the output of a real run that has failed shows the target. A log has other
// messages too, so an assertion counts only if it is in a test file, or is the last symptom.
func (t *Target) IsIn(output string) bool {
	for i, s := range t.Symptoms {
		isLikely := s.Kind != AnAssertion || strings.HasSuffix(s.At.File, "_test.go") || i == len(t.Symptoms)-1
		if isLikely && s.isIn(output) && hasMessage(output, s.Message) {
			return true
		}
	}
	return false
}

// isIn checks all of a symptom but its message.
func (s Symptom) isIn(output string) bool {
	markers := map[SymptomKind]string{APanic: "goroutine ", AHang: "panic: test timed out", ARace: "WARNING: DATA RACE"}
	if !strings.Contains(output, markers[s.Kind]) {
		return false
	}
	return s.At.File == "" || slices.ContainsFunc(finding.LinesIn(output), func(at finding.Source) bool {
		return s.At.contain(at.File(), at.Line) || (s.MayHaveMoved && at.File() == s.At.File)
	})
}

// KindOf returns the kind of symptom that a violation is.
func KindOf(v finding.Violation) SymptomKind {
	switch v.Property {
	case NoPanic, NoFatal:
		return APanic
	case NoDeadlock, Ends:
		return AHang
	case NoRace:
		return ARace
	}
	return AnAssertion
}

func (s Symptom) match(v finding.Violation) Match {
	if s.Kind != "" && s.Kind != KindOf(v) {
		return NoSymptom
	}
	if !hasMessage(v.Site+": "+v.What, s.Message) {
		return NoSymptom
	}
	if s.At.File == "" {
		return Exact
	}
	if s.Also.File != "" && !(s.At.isIn(v.Site) && s.Also.isIn(v.Site)) {
		return NoSymptom
	}
	if s.Message != "" && s.At.isIn(v.Stack) { // a call of t.Helper may have moved its site
		return Exact
	}
	// The line may be the site, or a frame of a stack in the message.
	best := NoSymptom
	for _, at := range finding.LinesIn(v.Site + "\n" + v.What) {
		file := at.File()
		if s.At.contain(file, at.Line) {
			return Exact
		}
		if s.MayHaveMoved && file == s.At.File {
			best = Moved
		}
	}
	return best
}

// hasMessage reports whether a text has a message, which may have the paths of another machine.
func hasMessage(text, message string) bool {
	contains := func(text, part string) bool { return strings.Contains(comparableText(text), comparableText(part)) }
	return contains(text, message) || contains(folders.ReplaceAllString(text, ""), folders.ReplaceAllString(message, ""))
}

// comparableText drops what differs between two runs, or between a terminal and a log.
func comparableText(text string) string {
	text = hexNumbers.ReplaceAllString(text, "0")
	text = namesInDates.ReplaceAllString(text, "0")
	text = strings.Join(strings.Fields(finding.Pattern(text)), " ")
	return listsOfNumbers.ReplaceAllString(text, "*")
}

var (
	folders        = regexp.MustCompile(`\S*[/\\]\b`)
	hexNumbers     = regexp.MustCompile(`0x[0-9a-fA-F]+|\b[0-9a-f]{8,15}\b`) // finding.Pattern has the longer ones
	namesInDates   = regexp.MustCompile(`\b(Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\b`)
	listsOfNumbers = regexp.MustCompile(`\*([ ,]+\*)+`)
)
