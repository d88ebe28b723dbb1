package outcome

// Whether the user's lines cover the way in which a run has ended.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome/released"
)

// Ending is an outcome with its causes.
type Ending struct {
	Outcome Outcome
	// Causes are those of the run's faults, or else those of its workload. An approval may name
	// any, and a report names the first.
	Causes []Cause
	// Usual has the clauses that the workload has without the faults too, and UsualCauses why.
	Usual       []string
	UsualCauses []Cause
}

// Cause is the one that a report names.
func (e Ending) Cause() Cause { return e.Causes[0] }

// Line identifies the ending, as the file of approved outcomes has it.
func (e Ending) Line() string { return e.Outcome.Line() + when + e.Cause().String() }

// causeUnder returns the cause by which a rule applies to the ending. It applies only if all its
// clauses do: a missing row may be harmless only because the client was told of an error.
func (e Ending) causeUnder(r *rule) (_ Cause, applies bool) {
	if !isSubset(r.clauses, keysOfClauses(e.Outcome.Clauses())) {
		return Cause{}, false
	}
	causes := e.Causes
	if isSubset(r.clauses, keysOfClauses(e.Usual)) {
		causes = slices.Concat(e.UsualCauses, causes)
	}
	i := slices.IndexFunc(causes, r.cause.covers)
	if i < 0 {
		return Cause{}, false
	}
	return causes[i], true
}

func isSubset(some, all []string) bool {
	return len(some) > 0 && !slices.ContainsFunc(some, func(one string) bool { return !slices.Contains(all, one) })
}

// Verdict is an ending with what the user has said of it.
type Verdict struct {
	Ending
	Status Status
	uses   []use
}

// use is a rule that applies to a run, with the clauses and the cause that it has there.
type use struct {
	*rule
	outcome Outcome
	cause   Cause
}

// Judge approves an ending if the lines that apply to it have all its clauses between them. old has
// the run's differences as release 2dcb4231 saw them, for the lines that name no cause.
func (a *Approvals) Judge(e Ending, old []released.Difference) *Verdict {
	v := &Verdict{Ending: e}
	for _, r := range a.rules {
		applied := r
		if r.isBroad() && len(old) > 0 {
			applied = r.inNewWords(e.Outcome, old)
		}
		if cause, applies := e.causeUnder(applied); applies {
			v.uses = append(v.uses, use{r, e.Outcome.only(applied.clauses), cause})
		}
	}
	v.uses = largest(v.uses)
	v.Status = statusOf(e.Outcome, v.uses)
	return v
}

// Unjoin leaves a verdict only one line without a cause. Release 2dcb4231 joined none, so it may
// have kept a plan for having two approved outcomes at once.
func (v *Verdict) Unjoin() {
	if first := slices.IndexFunc(v.uses, use.isBroad); first >= 0 {
		kept := v.uses[first]
		v.uses = append(slices.DeleteFunc(v.uses, use.isBroad), kept)
		v.Status = statusOf(v.Outcome, v.uses)
	}
}

// largest drops a use that is only a part of another, so that its line gains no cause by it.
func largest(uses []use) []use {
	return slices.DeleteFunc(slices.Clone(uses), func(u use) bool {
		return slices.ContainsFunc(uses, func(other use) bool {
			return other.status <= u.status && len(other.outcome) > len(u.outcome) && isSubset(u.outcome.Clauses(), other.outcome.Clauses())
		})
	})
}

func statusOf(o Outcome, uses []use) Status {
	worst := Approved
	for _, d := range o {
		best := NotApproved
		for _, u := range uses {
			if slices.Contains(u.outcome.Clauses(), d.Line) {
				best = min(best, u.status)
			}
		}
		worst = max(worst, best)
	}
	return worst
}

// only takes the result of keysOfClauses.
func (o Outcome) only(keys []string) Outcome {
	return slices.DeleteFunc(slices.Clone(o), func(d Difference) bool { return !isSubset(keysOfClauses([]string{d.Line}), keys) })
}

// inNewWords returns a rule that has today's clauses for the sources which it approved in the old
// words. Any other rule stays as it is.
func (r *rule) inNewWords(o Outcome, old []released.Difference) *rule {
	var lines, sources []string
	for _, d := range old {
		lines = append(lines, d.Line)
		sources = append(sources, d.Source)
	}
	if !slices.Equal(r.clauses, keysOfClauses(lines)) {
		return r
	}
	isOther := func(d Difference) bool { return !slices.Contains(sources, d.Source) }
	translated := *r
	translated.clauses = keysOfClauses(slices.DeleteFunc(slices.Clone(o), isOther).Clauses())
	return &translated
}

// List has the endings of a table that need a line. The zero value is empty.
type List struct{ lines Approvals }

// Add takes the verdicts with the fewest clauses first. It reports false for one that the earlier
// ones cover, alone or together: a run that has two outcomes at once needs no third line.
func (l *List) Add(v *Verdict) bool {
	covered := l.lines.Judge(v.Ending, nil)
	isHidden := func(u use) bool { return u.status >= v.Status }
	if isCovered(covered) && slices.ContainsFunc(covered.uses, isHidden) {
		return false
	}
	l.lines.rules = append(l.lines.rules, &rule{clauses: keysOfClauses(v.Outcome.Clauses()), cause: v.Cause(), status: v.Status})
	return true
}

func isCovered(v *Verdict) bool {
	var clauses []string
	for _, u := range v.uses {
		clauses = append(clauses, u.outcome.Clauses()...)
	}
	return isSubset(v.Outcome.Clauses(), clauses)
}
