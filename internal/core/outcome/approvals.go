package outcome

// The file of approved outcomes:
//
//	# Nobody can know whether the mail had gone out.
//	approve POST mail.example/send is repeated in: POST /pay when: crash
//	known POST /cancel loses POST bank.example/refund when: failed call or rarer
//	ignore audit_log

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// Status is what the user has said of an outcome. A higher one is worse.
type Status int

// The statuses.
const (
	// Approved outcomes are harmless.
	Approved Status = iota
	// Known outcomes are bugs that are not fixed yet. They do not fail the test.
	Known
	NotApproved
)

// The verbs of the file.
const (
	Approve = "approve"
	Know    = "known"
	Ignore  = "ignore"
)

// The labels that a finding prints before its lines. A user may copy those too.
const KnowLabel, ApproveLabel = "a bug?", "harmless?"

// Approvals is what the user has said of a test's outcomes. The zero value approves nothing.
type Approvals struct {
	Ignored Ignored
	rules   []*rule
}

// line is one of the file, or an entry of a field of the Service.
type line struct {
	// number is 0 for an entry of a field.
	number     int
	verb, rest string
}

func (l *line) String() string {
	if l.number == 0 {
		return fmt.Sprintf("the Service's entry to %s %s", strings.TrimSuffix(l.verb, "n"), l.rest)
	}
	return fmt.Sprintf("line %d of the file approved: %s %s", l.number, l.verb, l.rest)
}

// Parse adds the lines of a file. An error names the line.
func (a *Approvals) Parse(text string) error {
	for number, content := range textfile.Lines(text) {
		content, _, _ = strings.Cut(content, "#")
		content = strings.Join(strings.Fields(content), " ")
		for _, label := range []string{KnowLabel, ApproveLabel} {
			content = strings.TrimPrefix(content, label+" ")
		}
		verb, rest, _ := strings.Cut(content, " ")
		if err := a.add(&line{number, strings.ToLower(verb), rest}); err != nil {
			return fmt.Errorf("line %d: %w", number, clip.Error(err))
		}
	}
	return nil
}

// Add is Parse for lines that are not from the file, and lack their verb.
func (a *Approvals) Add(verb, lines string) error {
	for rest := range strings.SplitSeq(strings.TrimSpace(lines), "\n") {
		if err := a.add(&line{verb: verb, rest: rest}); err != nil {
			return err
		}
	}
	return nil
}

func (a *Approvals) add(l *line) error {
	switch {
	case !slices.Contains([]string{Approve, Know, Ignore}, l.verb):
		return fmt.Errorf("it must begin with approve, known or ignore, and not with %.40q", l.verb)
	case l.rest == "" && l.number > 0:
		return fmt.Errorf("%s needs something after it", l.verb)
	case l.verb != Ignore:
		return a.addRules(l)
	case !sourceName.MatchString(l.rest):
		return fmt.Errorf("ignore takes one table or field, such as orders.attempts, and not %.80q", l.rest)
	}
	a.Ignored.add(l.rest, l)
	return nil
}

var sourceName = regexp.MustCompile(`^([A-Z*]+ )?[^ ;,"]+$`)

// keyOf applies to both sides of a match, since a name may have typographic quotes too.
func keyOf(text string) string { return strings.Join(strings.Fields(textfile.PlainQuotes(text)), " ") }

// keysOfClauses returns the same for an outcome however it is typed.
func keysOfClauses(clauses []string) (keys []string) {
	for _, text := range clauses {
		if key := keyOf(text); key != "" {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
