package outcome

// The file of approved outcomes:
//
//	# The receiver drops a second copy.
//	approve POST mail.example/send is repeated
//	ignore audit_log

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// Approvals is what the user has found harmless. The zero value approves nothing.
type Approvals struct {
	// Ignored lists tables and fields.
	Ignored  []string
	approved []string
}

// Parse adds the lines of a file. An error names the line.
func (a *Approvals) Parse(text string) error {
	for number, line := range textfile.Lines(text) {
		if err := a.parseLine(line); err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
	}
	return nil
}

// typography undoes what an editor does to quotes.
var typography = strings.NewReplacer("“", `"`, "”", `"`, "„", `"`)

func (a *Approvals) parseLine(line string) error {
	line, _, _ = strings.Cut(typography.Replace(line), "#")
	verb, rest, _ := strings.Cut(strings.Join(strings.Fields(line), " "), " ")
	switch verb = strings.ToLower(verb); {
	case verb == "":
		return nil
	case verb != "approve" && verb != "ignore":
		return fmt.Errorf("it must begin with approve or ignore, and not with %.40q", verb)
	case rest == "":
		return fmt.Errorf("%s needs something to %s", verb, verb)
	case verb == "ignore":
		return a.Ignore(rest)
	}
	return a.Approve(rest)
}

var (
	sourceName = regexp.MustCompile(`^([A-Z*]+ )?[^ ;,"]+$`)
	difference = regexp.MustCompile(`^the run does not settle$|^the setup fails$|\S (is (missing|repeated|set|not set|higher|lower|accepted|not accepted|not called)|` +
		`is (".*"|true|false), not (".*"|true|false)|is refused with \d+|has another value|` +
		`(lacks its|repeats its|has another) (` + state.Kinds + `)( with .*("|true|false))?)$`)
)

// Ignore leaves a table or a field out of every comparison.
func (a *Approvals) Ignore(name string) error {
	if !sourceName.MatchString(name) {
		return fmt.Errorf("ignore takes one table or field, such as orders.attempts, and not %.80q", name)
	}
	a.Ignored = append(a.Ignored, name)
	return nil
}

// Approve takes the Line of an outcome, whose parts may be in any order.
func (a *Approvals) Approve(line string) error {
	for _, part := range partsOf(line) {
		if !difference.MatchString(part) {
			return fmt.Errorf("%.80q is no difference that a run can have; copy the line that begins with approve from the test's output", part)
		}
	}
	a.approved = append(a.approved, strings.Join(partsOf(line), "; "))
	return nil
}

func partsOf(line string) (parts []string) {
	for part := range strings.SplitSeq(line, ";") {
		if part = strings.Join(strings.Fields(part), " "); part != "" {
			parts = append(parts, part)
		}
	}
	slices.Sort(parts)
	return slices.Compact(parts)
}

// Approves holds only for the very outcome. One with fewer differences may well be harmful: a
// missing row is harmless if the client was told of an error.
func (a *Approvals) Approves(o Outcome) bool {
	return slices.Contains(a.approved, strings.Join(partsOf(o.Line()), "; "))
}
