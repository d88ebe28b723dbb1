// Package finding is what a search finds: the violations of a run, the failure that shows one, and
// the ways to make a failure small and to explain it.
package finding

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Violation is a broken invariant.
type Violation struct {
	Property string // the invariant
	Step     int
	Time     time.Duration
	What     string // for people; identities and accepted findings also match its text

	// Process, Site and Subject identify the finding, together with Property. Each may be empty.
	Process string `json:",omitempty"`
	Site    string `json:",omitempty"` // the line of the user's code, such as "pool.go:81"
	Subject string `json:",omitempty"` // what it is about, such as a job or a key
	// At is the line that Site names, and Also the second one of a data race.
	At, Also Source `json:",omitzero"`
	// Lock, for a hang or a deadlock behind a mutex, replaces all those: whichever calls wait for
	// that mutex, they show one bug.
	Lock string `json:",omitempty"`

	// WaitsAt is the line at which a hang, a leak or a deadlock waits.
	WaitsAt string `json:",omitempty"`

	Test   string `json:",omitempty"` // the test or subtest of an ordinary test that has failed
	InCode bool   `json:",omitempty"` // Site or Lock is outside the test's own files
	Late   bool   `json:",omitempty"` // that test had returned already
	// Caller has called the function whose panic statement is at Site, which may be a helper that
	// checks many things. It is empty if a test has.
	Caller string `json:",omitempty"`
	// Stack lists the lines from which an ordinary test has made an assertion. Which of them is
	// Site depends on the calls of t.Helper.
	Stack string `json:",omitempty"`
	// Frames has the user's lines in the stack of an ordinary test's assertion, panic or wait, from
	// the innermost. It is a pointer, so that violations stay comparable.
	Frames *[]Source `json:",omitempty"`
	// Explicit says that a panic comes from a panic statement, and is no runtime error.
	Explicit bool `json:",omitempty"`
	// ForTest says that the panic statement or the wait at Site acts for a test, in whichever file
	// it stands: it is a helper's, a watchdog's, or that of a Must function which the test calls.
	ForTest bool `json:",omitempty"`
	// BlocksCall says that a call from the test waits in the code, while a goroutine of the code
	// cannot send, or that the code waits for a mutex that it has left locked. Site may only be
	// where the test waits for that call, or gives up on it.
	BlocksCall bool `json:",omitempty"`

	// Assertion marks a call of t.Error, t.Fatal or their kin. Fatal says that the call ends its
	// test, and Bare that the call has no message, as t.Fail has none.
	Assertion, Fatal, Bare bool `json:",omitempty"`
	// SeesSynctestTime says that time inside synctest.Test may have shown outside it. The
	// simulation has one clock for both, so the failure may be its own. SynctestTime had passed in
	// the calls of that function which had returned.
	SeesSynctestTime bool          `json:",omitempty"`
	SynctestTime     time.Duration `json:"-"`
	// Measured names a function with which the test had read memory statistics by then, and
	// Readings has those calls. It is nil if they cannot show what depends on measuring: after a
	// fatal error, or if the test has read a GOMAXPROCS that it has changed. In that case a reading
	// in another run counts too.
	Measured string           `json:",omitempty"`
	Readings *[]simos.Reading `json:"-"`
	// Overdue says that the run had reached a limit, so a longer one might not have the violation.
	Overdue bool `json:",omitempty"`
	// Expired is the last timer that a pause had outlasted by then. It is zero without a pause.
	Expired simos.Timer `json:",omitzero"`

	// OffTarget is by how many degrees of Match the violation misses the failure that the search is
	// aimed at. It is a part of the identity, so that shrinking cannot turn the wanted failure into
	// another one of its line.
	OffTarget int `json:",omitempty"`

	// Missing says that a listed job was not done by the end of the run.
	Missing bool `json:"-"`
	// First is where a repeated job was done for the first time. It is zero for other violations.
	First Effect `json:"-"`
	// Window says what has led to a repeated job, and is a part of the finding's identity. It takes
	// further runs to tell, so it is empty during the run, and if nobody needs to know.
	Window Window `json:",omitempty"`
}

// Effect is a place in a journal.
type Effect struct {
	Event int // an index
	Task  int // the call of an outside host that has had the effect, or 0
}

// Window says whether a fault fell between an effect and its record.
type Window string

// The values of a known Window.
const (
	InsideWindow  Window = "inside"
	StaleWindow   Window = "stale" // the fault came before the effect, and held a process up
	OutsideWindow Window = "outside"
)

// MayBe reports whether two windows are equal, as far as they are known.
func (w Window) MayBe(other Window) bool { return w == other || w == "" || other == "" }

// variable matches what differs from run to run: UUIDs, other random IDs, numbers and durations.
var variable = regexp.MustCompile(`\b[0-9a-f]{8}(-[0-9a-f]{4}){4}[0-9a-f]{8}\b|\b[0-9a-f]{16,}\b|\b[A-Z2-7]{26}\b` +
	`|(\B-)?\d+(\.\d+)?((ns|µs|ms|s|m|h)(\d+(\.\d+)?[ms])*\b)?`)

// Pattern returns a name with * in place of each number and ID: "order-*" for "order-17".
func Pattern(name string) string { return variable.ReplaceAllString(name, "*") }

func (v Violation) String() string {
	return fmt.Sprintf("%s, at step %d (%v): %s", v.PlainName(), v.Step, v.Time, v.What)
}

// PlainNames replace, in text for people, the stable names of invariants that say little. A subject
// adds its own while the program initializes.
var PlainNames = map[string]string{}

// PlainName is the invariant as people see it. It also replaces "done", simtest's invariant of a
// run that reaches its limit. The text tells that from a user's invariant of the same name.
func (v Violation) PlainName() string {
	if v.Property == "done" && strings.HasPrefix(v.What, "the run did not finish") {
		return "the run finishes"
	}
	return cmp.Or(PlainNames[v.Property], v.Property)
}

// Mentions is strings.Contains, except that a source line must match whole: "s.go:6" is part of
// neither "s.go:61" nor "stats.go:6".
func Mentions(text, part string) bool {
	if !strings.Contains(text, part) {
		return false
	}
	pattern := wholeLine.ReplaceAllString(regexp.QuoteMeta(part), `\b$0\b`)
	return !utf8.ValidString(part) || regexp.MustCompile(pattern).MatchString(text)
}

// wholeLine finds a source line in a text that regexp.QuoteMeta has quoted.
var wholeLine = regexp.MustCompile(`\w+\\\.go:\d+`)

// Headline is one line about a violation, with its source line.
func (v Violation) Headline() string {
	first, _, _ := strings.Cut(v.What, "\n")
	first = strings.TrimSpace(first)
	if v.Site != "" && !strings.Contains(first, v.Site) {
		return v.Site + ": " + first
	}
	return first
}

var sourceLine = regexp.MustCompile(`([\pL\pM\pN_.+-]+\.go):(\d+)`)

// LinesIn returns the source lines that a log or a message names. Their paths have no folder.
func LinesIn(text string) []simos.Source {
	var lines []simos.Source
	for _, match := range sourceLine.FindAllStringSubmatch(text, -1) {
		if number, err := strconv.Atoi(match[2]); err == nil {
			lines = append(lines, simos.Source{Path: match[1], Line: number})
		}
	}
	return lines
}

// LineAmong returns the candidate that a site such as "pool.go:81" names. Package testing and the
// runtime give only that text, so without such a candidate the result has just a file and a line.
func LineAmong(site string, candidates ...Source) Source {
	colon := strings.LastIndexByte(site, ':')
	number, err := strconv.Atoi(site[colon+1:])
	if colon < 0 || err != nil {
		return Source{}
	}
	named := Source{Path: site[:colon], Line: number}
	for _, candidate := range candidates {
		if candidate.File() == named.File() && candidate.Line == named.Line {
			return candidate
		}
	}
	return named
}

// Lines returns the lines of the violation's site, which are two for a data race.
func (v Violation) Lines() []Source {
	switch {
	case v.Also.Line > 0:
		return []Source{v.At, v.Also}
	case v.At.Line > 0:
		return []Source{v.At}
	}
	return LinesIn(v.Site) // as in a shard that a release has written, or in a user's own value
}

// Callers returns Frames, or nil.
func (v Violation) Callers() []Source {
	if v.Frames == nil {
		return nil
	}
	return *v.Frames
}
