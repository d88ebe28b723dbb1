package simtest

// Telling findings apart by their cause, so that one does not hide the others.

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// Finding describes a known violation by its cause, for [Options.Accept]. Invariant and Reason are
// required, and so is at least one other field.
//
// Fault, Process and Point describe a fault that the violation needs. A run that fails with such a
// fault is repeated without it: if it still fails, it shows another bug, and that is reported.
type Finding struct {
	// Invariant is the name of the violated invariant.
	Invariant string
	// Message is a part of the violation's text, such as the source line of a panic. A source line
	// matches only whole, so "pool.go:8" does not accept line 88.
	Message string
	// Fault is the kind of the fault.
	Fault faults.Kind
	// Process is the process that it hits.
	Process string
	// Point is its injection point, or a prefix of that with a final *, such as "postgres.*".
	Point string
	// Reason says why the finding is accepted, such as a link to its bug report.
	Reason string
}

func (f Finding) check() error {
	_, known := faults.Lookup(f.Fault)
	problem := ""
	switch {
	case strings.TrimSpace(f.Invariant) == "":
		problem = "Invariant must not be empty"
	case strings.TrimSpace(f.Reason) == "":
		problem = "Reason must say why the finding is accepted"
	case !f.needsFault() && f.Message == "":
		problem = "set Fault, Process, Point or Message, or it would accept every violation of the invariant"
	case f.Fault != "" && !known:
		problem = fmt.Sprintf("%q is not a kind of package faults", f.Fault)
	default:
		return nil
	}
	return fmt.Errorf("%w: Options.Accept, for %q: %s", ErrInvalid, f.Invariant, problem)
}

func (f Finding) needsFault() bool { return f.Fault != "" || f.Process != "" || f.Point != "" }

func (f Finding) describes(v finding.Violation) bool {
	shown := strings.HasPrefix(v.String(), f.Invariant+", at step ") // a few are shown by another name
	return (f.Invariant == v.Property || shown) && mentions(v.What, f.Message)
}

// mentions is strings.Contains, except that a source line must match whole: "s.go:6" is part of
// neither "s.go:61" nor "stats.go:6".
func mentions(text, part string) bool {
	if !strings.Contains(text, part) {
		return false
	}
	pattern := wholeLine.ReplaceAllString(regexp.QuoteMeta(part), `\b$0\b`)
	return !utf8.ValidString(part) || regexp.MustCompile(pattern).MatchString(text)
}

// wholeLine finds a source line in a text that regexp.QuoteMeta has quoted.
var wholeLine = regexp.MustCompile(`\w+\\\.go:\d+`)

func (f Finding) causedBy(fault faults.Fault) bool {
	prefix, wildcard := strings.CutSuffix(f.Point, "*")
	return (f.Fault == "" || f.Fault == fault.Kind) && (f.Process == "" || f.Process == fault.Process) &&
		(f.Point == "" || f.Point == fault.Point || wildcard && strings.HasPrefix(fault.Point, prefix))
}

// String returns the fields that are set, except Reason, as in Go code.
func (f Finding) String() string {
	var fields []string
	for _, field := range [][2]string{
		{"Invariant", f.Invariant}, {"Message", f.Message}, {"Fault", string(f.Fault)}, {"Process", f.Process}, {"Point", f.Point},
	} {
		if field[1] != "" {
			fields = append(fields, fmt.Sprintf("%s: %q", field[0], field[1]))
		}
	}
	return strings.Join(fields, ", ")
}

// Accepted says how often a search met a finding of [Options.Accept].
type Accepted struct {
	Finding Finding
	// Runs counts the runs that failed for that cause. If it is 0, the finding may be fixed.
	Runs int
}

// causeOf describes one fault of a violation. An outage hits a whole process, so many points lead
// to the same bug. Any other fault concerns one call, which fails alike whatever the error.
func causeOf(v finding.Violation, fault faults.Fault) Finding {
	if d, _ := injection.Lookup(fault.Kind); d.Outage != nil || fault.Point == "" || fault.Point == faultspec.ProcessStart {
		return Finding{Invariant: v.Property, Fault: fault.Kind}
	}
	return Finding{Invariant: v.Property, Point: fault.Point}
}

// cause is a finding that a search knows: accepted, or already reported.
type cause struct {
	faults   []Finding // all of them are needed
	violates func(finding.Violation) bool
	accepted *Accepted
}

// explains reports whether the failure has the cause's violation, and all its faults.
func (c cause) explains(failure finding.Failure) bool {
	fired := firedIn(failure.Outcome)
	missing := func(f Finding) bool { return !slices.ContainsFunc(fired, f.causedBy) }
	return c.violates(failure.Violation) && !slices.ContainsFunc(c.faults, missing)
}

// triage sorts the failures of a search. Runs are concurrent.
type triage struct {
	subject  subject
	accepted []Accepted

	mutex  sync.Mutex
	causes []cause
}

func newTriage(s subject) *triage {
	s.uncounted = true
	t := &triage{subject: s, accepted: make([]Accepted, len(s.options.Accept))}
	for i, finding := range s.options.Accept {
		t.accepted[i].Finding = finding
		c := cause{violates: finding.describes, accepted: &t.accepted[i]}
		if finding.needsFault() {
			c.faults = []Finding{finding}
		}
		t.causes = append(t.causes, c)
	}
	return t
}

// explaining returns a known cause that may be the failure's, and the plan without its first fault.
func (t *triage) explaining(failure finding.Failure) (_ cause, without faults.Plan, known bool) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	without = failure.Outcome.Plan
	for _, c := range t.causes {
		if c.explains(failure) {
			if len(c.faults) > 0 {
				without.Faults = slices.DeleteFunc(slices.Clone(without.Faults), c.faults[0].causedBy)
			}
			return c, without, true
		}
	}
	return cause{}, without, false
}

func firedIn(outcome *finding.Outcome) []faults.Fault {
	return slices.DeleteFunc(slices.Clone(outcome.Plan.Faults), func(f faults.Fault) bool {
		return f.Point != "" && slices.Contains(outcome.Unstruck, f) // that of a notification can stay pending
	})
}

// unexplained returns the failures that have no known cause. Each may be of another run than the
// given one: of its plan without the faults of known causes.
func (t *triage) unexplained(failures []finding.Failure) (rest []finding.Failure, err error) {
	for _, failure := range failures {
		c, without, known := t.explaining(failure)
		for known && len(c.faults) > 0 && !isFaultFree(without) {
			outcome, err := t.subject.Run(without, failure.Outcome.Seed, world.Hooks{})
			if err != nil {
				return nil, err
			}
			outcome.Journal = nil
			again := t.subject.failures(failure.Name, outcome)
			i := slices.IndexFunc(again, func(f finding.Failure) bool { return f.Violation.Property == failure.Violation.Property })
			if i < 0 {
				rest = append(rest, t.onlyUnknown(again)...) // the known failure hid these
				break
			}
			failure = again[i]
			c, without, known = t.explaining(failure)
		}
		if !known {
			rest = append(rest, failure)
		} else if c.accepted != nil {
			t.mutex.Lock()
			c.accepted.Runs++
			t.mutex.Unlock()
		}
	}
	return rest, nil
}

func (t *triage) onlyUnknown(failures []finding.Failure) []finding.Failure {
	return slices.DeleteFunc(failures, func(f finding.Failure) bool {
		_, _, known := t.explaining(f)
		return known
	})
}

func causeOfShrunk(failure *finding.Failure) cause {
	v := failure.Violation
	c := cause{violates: func(other finding.Violation) bool {
		return other.Property == v.Property && symptom(other.What) == symptom(v.What)
	}}
	if v.Property == noRace { // its two lines are the bug, whatever leads to them
		return c
	}
	for _, fault := range firedIn(failure.Outcome) {
		c.faults = append(c.faults, causeOf(v, fault))
	}
	return c
}

// maxCauses limits the findings of one violation. Dozens of faults can trigger the same bug, and
// would otherwise end the search before it reaches another. Fewer would hide a second bug with the
// same symptom.
const maxCauses = 6

func (t *triage) reportedCauses(v finding.Violation) (count int) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for _, c := range t.causes {
		if c.accepted == nil && c.violates(v) {
			count++
		}
	}
	return count
}

// distinct shrinks each failure to learn its cause, and returns those whose cause is new.
func (t *triage) distinct(failures []finding.Failure) (fresh []finding.Failure) {
	for _, failure := range failures {
		if t.reportedCauses(failure.Violation) >= maxCauses {
			continue
		}
		if len(failure.Outcome.Plan.Faults) > 1 {
			whole := failure.Subject.(subject)
			hurried := whole
			hurried.searching = true
			failure.Subject = hurried
			failure = *failure.Shrink()
			failure.Subject, failure.Outcome.Journal = whole, nil
		}
		if t.learn(causeOfShrunk(&failure), failure.Violation) {
			fresh = append(fresh, failure)
		}
	}
	return fresh
}

// withoutRepeats drops each failure that needs all the faults of a smaller one. The search cannot
// tell, if its budget ends while it shrinks.
func withoutRepeats(shrunk []*finding.Failure) (kept []*finding.Failure) {
	slices.SortStableFunc(shrunk, func(a, b *finding.Failure) int { return len(a.Outcome.Plan.Faults) - len(b.Outcome.Plan.Faults) })
	for _, failure := range shrunk {
		explains := func(other *finding.Failure) bool { return causeOfShrunk(other).explains(*failure) }
		if !slices.ContainsFunc(kept, explains) {
			kept = append(kept, failure)
		}
	}
	return kept
}

// learn adds a cause, unless a concurrent run has just done so.
func (t *triage) learn(c cause, v finding.Violation) (isNew bool) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if slices.ContainsFunc(t.causes, func(known cause) bool { return known.violates(v) && slices.Equal(known.faults, c.faults) }) {
		return false
	}
	t.causes = append(t.causes, c)
	return true
}

// acceptLine shows how to accept a shrunk failure.
func acceptLine(failure *finding.Failure) string {
	v := failure.Violation
	finding := Finding{Invariant: v.Property}
	if fired := search.Injected(failure.Outcome.Journal); len(fired) > 0 && v.Property != noRace {
		finding = causeOf(v, fired[len(fired)-1])
		finding.Message = placeIn(v.What) // or it would accept every panic after that fault
	} else {
		firstLine, _, _ := strings.Cut(v.What, "\n")
		finding.Message = cmp.Or(placeIn(v.What), firstLine)
	}
	return fmt.Sprintf("\naccept    Options{Accept: []simtest.Finding{{%s, Reason: \"…\"}}}\n", finding)
}
