package outcome

// Whether the user's lines cover the way in which a run has ended.

import "slices"

// Ending is an outcome with its causes.
type Ending struct {
	Outcome Outcome
	// Symptoms has at least one for each difference. Judge adds those that are missing.
	Symptoms []Symptom
	// Causes are those of the run's faults, or else those of its workload. An approval may name
	// any, and a report names the first.
	Causes []Cause
	// Usual has the clauses that the workload has without the faults too, and UsualCauses why.
	Usual       []string
	UsualCauses []Cause
	// Racers names the work that a fault has held up, and then the work that has overlapped it.
	Racers [2]string `json:"-"`
}

// Cause is the one that a report names.
func (e Ending) Cause() Cause { return e.Causes[0] }

// Line identifies the ending, as the file of approved outcomes may have it.
func (e Ending) Line() string { return e.Outcome.Line() + when + e.Cause().String() }

// CausesOf is Causes for some of the symptoms. What the workload or a repeat does by itself is no
// fault's doing.
func (e Ending) CausesOf(symptoms ...int) []Cause {
	areUsual, areOfRepeat := true, true
	for _, i := range symptoms {
		s := e.Symptoms[i]
		areUsual = areUsual && slices.Contains(e.Usual, e.Outcome[s.Of].Line)
		areOfRepeat = areOfRepeat && s.IsOfRepeat
	}
	causes := e.Causes
	if areUsual {
		causes = slices.Concat(e.UsualCauses, causes)
	}
	if areOfRepeat {
		causes = slices.Concat([]Cause{NoFault}, causes)
	}
	return causes
}

// selected returns the indexes of the symptoms that a rule names. It names none unless all its
// clauses apply: a missing row may be harmless only because the client was told of an error.
func (e Ending) selected(r *rule) (symptoms []int) {
	names := func(s Symptom, clause string) bool {
		switch {
		case r.namesOrigin:
			return keyOf(s.Origin.Name()) == clause
		case !s.isIn(r.step):
			return false
		case isCollective(clause):
			return s.Collective == clause
		case r.step != "":
			return s.has(clause)
		}
		return keyOf(e.Outcome[s.Of].Line) == clause
	}
	for _, clause := range r.clauses {
		known := len(symptoms)
		for i, s := range e.Symptoms {
			if names(s, clause) {
				symptoms = append(symptoms, i)
			}
		}
		if len(symptoms) == known {
			return nil
		}
	}
	return symptoms
}

func isSubset[T comparable](some, all []T) bool {
	return len(some) > 0 && !slices.ContainsFunc(some, func(one T) bool { return !slices.Contains(all, one) })
}

// Verdict is an ending with what the user has said of it.
type Verdict struct {
	Ending
	// Status is the worst of its symptoms.
	Status Status
	// Run, if set, is the same for the verdicts of one run.
	Run  string
	uses []use
}

// use is a rule that applies to a run, with the symptoms and the cause that it has there.
type use struct {
	*rule
	symptoms []int
	cause    Cause
}

// Judge approves an ending if the lines that apply to it have all its symptoms between them.
func (a *Approvals) Judge(e Ending) *Verdict {
	for i, d := range e.Outcome {
		if !slices.ContainsFunc(e.Symptoms, func(s Symptom) bool { return s.Of == i }) {
			e.Symptoms = append(slices.Clip(e.Symptoms), Symptom{Origin: Origin{Shape: Unrecorded, Effect: d.Line}, Of: i, Harm: d.Line})
		}
	}
	v := &Verdict{Ending: e}
	for _, r := range a.rules {
		v.apply(r, e.selected(r))
	}
	v.uses = largest(v.uses)
	v.conclude()
	return v
}

// apply takes the symptoms that a rule names.
func (v *Verdict) apply(r *rule, symptoms []int) {
	causes := v.CausesOf(symptoms...)
	if i := slices.IndexFunc(causes, r.covers); i >= 0 && len(symptoms) > 0 {
		v.uses = append(v.uses, use{r, symptoms, causes[i]})
	}
}

func (v *Verdict) conclude() {
	v.Status = Approved
	for i := range v.Symptoms {
		v.Status = max(v.Status, v.StatusOf(i))
	}
}

// StatusOf returns that of one symptom.
func (v *Verdict) StatusOf(symptom int) Status {
	if decisive := v.ruleOf(symptom); decisive != nil {
		return decisive.status
	}
	if v.Outcome[v.Symptoms[symptom].Of].Tolerated != "" {
		return Approved
	}
	return NotApproved
}

// Tolerated returns the differences that pass although no line covers them.
func (v *Verdict) Tolerated() (o Outcome) {
	for i, s := range v.Symptoms {
		if d := v.Outcome[s.Of]; d.Tolerated != "" && v.ruleOf(i) == nil {
			o = append(o, d)
		}
	}
	return o
}

// ruleOf returns the rule with the narrowest cause among those that cover a symptom, or nil. If an
// approval and a known line are equally narrow, the symptom is a known bug.
func (v *Verdict) ruleOf(symptom int) (decisive *rule) {
	for _, u := range v.uses {
		if slices.Contains(u.symptoms, symptom) && (decisive == nil || u.overrides(decisive)) {
			decisive = u.rule
		}
	}
	return decisive
}

// largest drops the use of a harm that is only a part of another, so that its line gains no cause
// by it.
func largest(uses []use) []use {
	return slices.DeleteFunc(slices.Clone(uses), func(u use) bool {
		return !u.namesOrigin && slices.ContainsFunc(uses, func(other use) bool {
			return other.status <= u.status && len(other.symptoms) > len(u.symptoms) && isSubset(u.symptoms, other.symptoms)
		})
	})
}

// outcomeOf returns the differences of some symptoms.
func (e Ending) outcomeOf(symptoms []int) (o Outcome) {
	for i, d := range e.Outcome {
		if slices.ContainsFunc(symptoms, func(s int) bool { return e.Symptoms[s].Of == i }) {
			o = append(o, d)
		}
	}
	return o
}

// List has the endings of a table that need a line. The zero value is empty.
type List struct{ lines Approvals }

// Add takes the verdicts with the fewest clauses first. It reports false for one that the earlier
// ones cover, alone or together: a run that has two outcomes at once needs no third line.
func (l *List) Add(v *Verdict) bool {
	covered := l.lines.Judge(v.Ending)
	isHidden := func(u use) bool { return u.status >= v.Status }
	if isCovered(covered) && slices.ContainsFunc(covered.uses, isHidden) {
		return false
	}
	l.lines.rules = append(l.lines.rules, &rule{clauses: keysOfClauses(v.Outcome.Clauses()), cause: v.Cause(), status: v.Status})
	return true
}

func isCovered(v *Verdict) bool {
	for i := range v.Symptoms {
		if v.ruleOf(i) == nil {
			return false
		}
	}
	return true
}
