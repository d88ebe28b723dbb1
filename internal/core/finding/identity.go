package finding

// Whether two failures are the same. Shrinking, grouping, aiming at a log's failure and comparing
// revisions all ask Identity.Match. They differ only in how much their identity knows.

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/ansi"
)

// The invariants that the runtime checks in every run.
const (
	NoPanic    = "no process panics"
	NoFatal    = "no process has a fatal error"
	NoDeadlock = "no process deadlocks"
	NoRace     = "no process has a data race"
	TestEnds   = "the test ends"
)

// Kind is the way in which a test fails, as far as a log can tell.
type Kind string

// The kinds.
const (
	AnAssertion Kind = "assertion"
	APanic      Kind = "panic"
	AHang       Kind = "hang"
	ARace       Kind = "data race"
)

// Kind returns AnAssertion for any invariant but the runtime's.
func (v Violation) Kind() Kind {
	switch v.Property {
	case NoPanic, NoFatal:
		return APanic
	case NoDeadlock, TestEnds:
		return AHang
	case NoRace:
		return ARace
	}
	return AnAssertion
}

// Identity is what is known about a failure. Each field that is set must match.
type Identity struct {
	Kind      Kind
	Invariant string
	// Test is the full name of the test or subtest that fails.
	Test string
	// Message is a part of the failure's text. Its numbers and its white space need not match.
	Message string
	// Verbatim requires the numbers of Message to match too.
	Verbatim bool
	// At has the lines at which the failure is reported, and Also those of a race's other access.
	At, Also Lines
	// Via has a line of the failure's stack, which tells the calls of a helper apart.
	Via Lines
	// MayHaveMoved lets the failure match at any line of the file of At. MayBeReworded lets it
	// match with any message at the very line.
	MayHaveMoved, MayBeReworded bool
	// Subject and Process are compared without their numbers.
	Subject, Process string
	Lock             string
	Window           Window
}

// Lines is a range of lines in a file, with both ends. File is its path, or only its name.
type Lines struct {
	File     string
	From, To int
}

// LinesOf returns the range of one line.
func LinesOf(line Source) Lines { return Lines{File: line.File(), From: line.Line, To: line.Line} }

// Contain reports whether a line is in the range.
func (l Lines) Contain(line Source) bool {
	return l.From <= line.Line && line.Line <= l.To && (l.File == line.File() || l.File == line.Path)
}

// SetLines sets At and Also, as far as there are ranges.
func (id *Identity) SetLines(ranges []Lines) {
	if len(ranges) > 0 {
		id.At = ranges[0]
	}
	if len(ranges) > 1 {
		id.Also = ranges[1]
	}
}

// Identity returns what identifies a violation among those of the same source code. The message is
// left out, since one line words the same bug differently from run to run. Replicas that fail at
// one line share a bug, so the process counts only if the line is unknown.
func (v Violation) Identity() Identity {
	if v.Lock != "" {
		return Identity{Lock: v.Lock}
	}
	id := Identity{Invariant: v.Property, Subject: v.Subject, Window: v.Window}
	var ranges []Lines
	for _, line := range v.Lines() {
		ranges = append(ranges, LinesOf(line))
	}
	id.SetLines(ranges)
	if v.Site == "" {
		id.Process = v.Process
	}
	return id
}

// SameFinding reports whether two violations show one bug, whatever faults have led to them.
// Subjects are compared without their numbers.
func (v Violation) SameFinding(other Violation) bool {
	return v.OffTarget == other.OffTarget && v.Identity().Match(other) == Exact && other.Identity().Match(v) == Exact
}

// Gist returns the part of the message that tells the failure from others of its line, as a value
// for Identity.Message. It leaves out the source lines that the message names, since those move.
func (v Violation) Gist() string {
	const longest = 600
	if v.Bare || v.Kind() == AHang || v.Kind() == ARace {
		return "" // the text is only an excerpt of the output or of the stacks
	}
	first, rest, _ := strings.Cut(v.What, "\n")
	second, _, _ := strings.Cut(rest, "\n")
	text := first
	switch label := testifyLabel.FindStringIndex(rest); {
	case label != nil:
		text = rest[label[1]:] // the values, and the user's message
	case strings.HasSuffix(strings.TrimSpace(first), ":"):
		text = first + " " + second
	case v.Assertion && len(strings.Fields(first)) == 1:
		text = v.What // as Gomega's "Expected"
	}
	piece := slices.MaxFunc(pathsWithLines.Split(text, -1), func(a, b string) int { return len(a) - len(b) })
	gist := strings.Join(strings.Fields(piece), " ")
	if len(gist) > longest {
		gist = gist[:max(0, strings.LastIndexByte(gist[:longest], ' '))]
	}
	return gist
}

// Origin returns the outermost line of a test file in the stack of an assertion. It is zero for
// another failure.
func (v Violation) Origin() Source {
	for _, line := range slices.Backward(v.Callers()) {
		if v.Assertion && isOfTestFile(line) {
			return line
		}
	}
	return Source{}
}

// Variant identifies a failure among those of its package, by its line, its subtest, its origin and
// its message.
func (v Violation) Variant() string {
	var lines []string
	for _, line := range v.Lines() {
		lines = append(lines, line.String())
	}
	slices.Sort(lines) // either access of a race may come first
	site := cmp.Or(v.Lock, strings.Join(lines, " "))
	return strings.Join([]string{string(v.Kind()), site, v.Test, v.Origin().String(), comparableText(v.Gist())}, "\n")
}

// Match is how well a violation matches an identity.
type Match int

// The degrees of Match.
const (
	NoMatch Match = iota
	// Reworded is at the right line, with another message.
	Reworded
	// Moved is at another line of the right file.
	Moved
	// InStack has the line among its callers, or in its message.
	InStack
	Exact
)

// Match compares a violation with the identity.
func (id Identity) Match(v Violation) Match {
	switch {
	case id.Kind != "" && id.Kind != v.Kind(),
		id.Invariant != "" && id.Invariant != v.Property,
		id.Test != "" && id.Test != v.Test,
		id.Via.File != "" && !slices.ContainsFunc(slices.Concat(v.Lines(), v.Callers()), id.Via.Contain),
		id.Lock != "" && id.Lock != v.Lock,
		id.Subject != "" && !samePattern(id.Subject, v.Subject),
		id.Process != "" && !samePattern(id.Process, v.Process),
		!id.Window.MayBe(v.Window):
		return NoMatch
	case id.Message == "", id.MessageIsIn(v.Site + ": " + v.What):
		return id.matchLines(v)
	case id.MayBeReworded && slices.ContainsFunc(v.Lines(), id.At.Contain):
		return Reworded
	}
	return NoMatch
}

func (id Identity) matchLines(v Violation) Match {
	own := v.Lines()
	isAt := slices.ContainsFunc(own, id.At.Contain)
	switch {
	case id.Also.File != "" && !(isAt && slices.ContainsFunc(own, id.Also.Contain)):
		return NoMatch
	case id.At.File == "", isAt:
		return Exact
	case id.Message != "" && slices.ContainsFunc(v.Callers(), id.At.Contain): // as after a new t.Helper
		return InStack
	}
	// A log has the same message, and may have been read at any line that this names.
	named := LinesIn(v.What)
	inFile := func(line Source) bool { return line.File() == id.At.File }
	switch {
	case slices.ContainsFunc(named, id.At.Contain):
		return InStack
	case id.MayHaveMoved && slices.ContainsFunc(slices.Concat(own, named), inFile):
		return Moved
	}
	return NoMatch
}

func samePattern(a, b string) bool { return a == b || Pattern(a) == Pattern(b) }

// MessageIsIn reports whether a text has the message of the identity.
func (id Identity) MessageIsIn(text string) bool {
	if id.Verbatim {
		return strings.Contains(strings.Join(strings.Fields(ansi.Strip(text)), " "), id.Message)
	}
	return HasMessage(text, id.Message)
}

// HasMessage reports whether a text has a message, which may have the paths of another machine.
func HasMessage(text, message string) bool {
	contains := func(text, part string) bool { return strings.Contains(comparableText(text), comparableText(part)) }
	return contains(text, message) || contains(folders.ReplaceAllString(text, ""), folders.ReplaceAllString(message, ""))
}

// comparableText drops what differs between two runs, or between a terminal and a log.
func comparableText(text string) string {
	text = hexNumbers.ReplaceAllString(ansi.Strip(text), "0")
	text = namesInDates.ReplaceAllString(text, "0")
	text = strings.Join(strings.Fields(Pattern(text)), " ")
	return listsOfNumbers.ReplaceAllString(text, "*")
}

var (
	folders        = regexp.MustCompile(`\S*[/\\]\b`)
	testifyLabel   = regexp.MustCompile(`(?m)^\s+Error:\s`)
	pathsWithLines = regexp.MustCompile(`\S+\.go:\d+`)
	hexNumbers     = regexp.MustCompile(`0x[0-9a-fA-F]+|\b[0-9a-f]{8,15}\b`) // Pattern has the longer ones
	namesInDates   = regexp.MustCompile(`\b(Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\b`)
	listsOfNumbers = regexp.MustCompile(`\*([ ,]+\*)+`)
)
