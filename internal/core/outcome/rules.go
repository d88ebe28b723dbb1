package outcome

// What a line that begins with approve or known covers.

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// rule is one cause of a line, and one of its origins. A line without causes has a rule that covers
// any.
type rule struct {
	// clauses are the result of keysOfClauses. With namesOrigin, the only one is that of an origin.
	clauses     []string
	namesOrigin bool
	// step limits the clauses to the work of one step, unless it is empty.
	step  string
	cause Cause
	// orRarer extends the cause to all that are less ordinary.
	orRarer bool
	status  Status
	line    *line
}

// isBroad holds for a line that names nothing but a harm.
func (r *rule) isBroad() bool {
	return r.cause == Cause{} && r.step == "" && !r.namesOrigin && !slices.ContainsFunc(r.clauses, isCollective)
}

// PlainRepeats is the clause that stands for all that a step does if it is sent twice. It says that
// the step has no idempotency key.
const PlainRepeats = "plain repeats"

// PlainOverlaps is the clause that stands for the minor results of a step's overlaps.
const PlainOverlaps = "plain overlaps"

func isCollective(clause string) bool { return clause == PlainRepeats || clause == PlainOverlaps }

func (r *rule) covers(c Cause) bool { return r.cause.covers(c) || (r.orRarer && c.isAsRareAs(r.cause)) }

func (r *rule) overrides(other *rule) bool {
	return cmp.Or(cmp.Compare(r.narrowness(), other.narrowness()), cmp.Compare(r.status, other.status)) > 0
}

func (r *rule) narrowness() int {
	switch {
	case r.cause == Cause{}:
		return 0
	case r.orRarer:
		return 1
	case r.cause.Peer == "":
		return 2
	}
	return 3
}

const when, inStep, orRarer = " when: ", " in: ", " or rarer"

var (
	whenPart  = regexp.MustCompile(`(?i)\swhen\s?:`)
	stepPart  = regexp.MustCompile(`(?i)\sin\s?:\s`)
	rarerPart = regexp.MustCompile(`(?i)\sor\s+rarer\s*$`)
)

func (a *Approvals) addRules(l *line) error {
	parts := whenPart.Split(l.rest, 2)
	byCause := []rule{{}}
	if len(parts) > 1 {
		byCause = nil
		for text := range strings.SplitSeq(strings.TrimRight(parts[1], ",; "), ",") {
			cause, err := parseCause(rarerPart.ReplaceAllString(text, ""))
			if err != nil {
				return err
			}
			byCause = append(byCause, rule{cause: cause, orRarer: rarerPart.MatchString(text)})
		}
	}
	subjects, err := parseSubjects(parts[0], l.verb == Know, byCause[0].orRarer)
	for _, subject := range subjects {
		for _, r := range byCause {
			r.clauses = subject.clauses
			r.namesOrigin = subject.namesOrigin
			r.step = subject.step
			r.line = l
			if l.verb == Know {
				r.status = Known
			}
			a.rules = append(a.rules, &r)
		}
	}
	return err
}

// parseSubjects reads the part of a line before its causes. The clause of a difference that no
// record shows is also the name of its origin, and a known line says by "or rarer" that it means
// the latter.
func parseSubjects(text string, isKnown, isRarer bool) (subjects []rule, err error) {
	var step string
	if parts := stepPart.Split(text, 2); len(parts) > 1 {
		text = parts[0]
		step = keyOf(parts[1])
	}
	clauses := keysOfClauses(strings.Split(text, ";"))
	mayBeOrigins := isKnown && step == ""
	areOrigins := mayBeOrigins && isRarer
	if len(clauses) == 1 && isCollective(strings.ToLower(clauses[0])) {
		return []rule{{clauses: []string{strings.ToLower(clauses[0])}, step: step}}, nil
	}
	for _, clause := range clauses {
		names := parseOrigins(clause)
		switch {
		case parseKind(clause) != 0:
		case names == nil:
			return nil, fmt.Errorf("%.80q is no difference that a run can have, and no name of a bug; copy the line from the test's output", clause)
		case !mayBeOrigins:
			return nil, fmt.Errorf("%.80q is the name of a bug, so its line must begin with known, and have no \"in:\". An approval names a harm", clause)
		default:
			areOrigins = true
		}
		for _, name := range names {
			subjects = append(subjects, rule{clauses: []string{name}, namesOrigin: true})
		}
	}
	if areOrigins {
		return subjects, nil
	}
	return []rule{{clauses: clauses, step: step}}, nil
}
