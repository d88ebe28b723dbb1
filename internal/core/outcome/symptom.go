package outcome

import (
	"strings"
	"time"
)

// Symptom is one record of a difference, or a difference that no record shows, with its origin.
type Symptom struct {
	Origin Origin
	// Coarse is the origin by the step's writes alone, whatever the harm is. No line names it.
	Coarse   Origin
	Severity Severity
	Weight   Weight
	Fix      Fix
	// Sites has a key for each place in the code that may be its cause. Origins that share one are
	// one finding.
	Sites []string
	// IsUpdate says that the origin has lost only changes to records that exist.
	IsUpdate bool
	// Request is the name of the origin's step in this run, which tells it from others of its
	// route. It is "" if no one step is meant.
	Request string
	// Of is the index of its difference in the outcome.
	Of int
	// Harm is its clause in an approval that names a step. Unlike the difference's own clause, it
	// does not depend on what other steps do. Words tell its record from others of that step.
	Harm  string
	Words []string
	// Collective is PlainRepeats or PlainOverlaps if that clause covers it, and otherwise "".
	Collective string
	// IsOfTwoUsers says that it needs another user, or AVariant. Only an approval that says so
	// covers it.
	IsOfTwoUsers bool
	// IsOfRestart says that a control run which only restarts has it too.
	IsOfRestart bool
	// IsOfRepeat says that the step has it without any fault, if it is sent twice.
	IsOfRepeat bool
	// MayCountTries says that its origin has only fields which may note a further try.
	MayCountTries bool
	// Code is where a run without faults has the origin's effect, from the innermost line.
	Code []Line
	// During has the times of the origin's step in this run. It is nil if the steps' work is mixed.
	During []Period `json:"-"`
}

// IsPlainRepeat reports whether the symptom only shows that its step has no idempotency key. All
// those of a test are one finding, since one decision about its API covers them.
func (s Symptom) IsPlainRepeat() bool {
	return s.Collective == PlainRepeats && !s.Severity.IsImportant()
}

// scope is what its approval has after "in:".
func (s Symptom) scope() string {
	if s.IsOfTwoUsers {
		return s.Origin.withRival()
	}
	return s.Origin.Step
}

func (o Origin) withRival() string { return o.Step + " with " + o.Rival }

// isIn takes the step of a rule, which may be "".
func (s Symptom) isIn(step string) bool {
	return step == keyOf(s.scope()) || (step == "" && !s.IsOfTwoUsers)
}

// Period is a stretch of a run's time.
type Period struct{ From, To time.Duration }

// Line is a line of source code.
type Line struct {
	Path   string
	Number int
}

// Clause is Harm with the first few Words.
func (s Symptom) Clause() string { return s.Harm + withWords(s.Words) }

// has reports whether a clause describes the symptom. It may quote any of the words, so a new
// column does not change that.
func (s Symptom) has(clause string) bool {
	rest, found := strings.CutPrefix(clause, keyOf(s.Harm))
	words, hasWords := strings.CutPrefix(rest, " with ")
	return found && (rest == "" || (hasWords && isSubset(strings.Split(words, ", "), keysOfClauses(s.Words))))
}
