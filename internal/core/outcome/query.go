package outcome

// What the command of a finding looks for. It has to tell that finding from the others of its step,
// since a true fix often leaves a lesser harm in the same place.

import (
	"regexp"
	"slices"
	"strings"
)

// Query is the parsed value of -simtest.finding.
type Query struct {
	// Text is that value, without the suffix "when: no fault".
	Text string
	// Names has those of the origins.
	Names []string
	// Cause is the zero value if any will do.
	Cause Cause
	// class is nil for a bare name, which may also be that of a harm.
	class *Severity
}

// Label returns what follows the name in a command, as in " (told success, crash)".
func (s Symptom) Label(cause Cause) string {
	if s.Severity == WrongWithoutFault || s.Severity == DependsOnTime { // the class implies the cause
		return " (" + s.Severity.String() + ")"
	}
	return " (" + s.Severity.String() + ", " + cause.String() + ")"
}

var labelled = regexp.MustCompile(`^(.+) \(([a-z ]+)(?:, ([^()]+))?\)$`)

// ParseQuery takes what ParseName does, or a name with its Label.
func ParseQuery(text string) (q Query, err error) {
	name, isOfRace := strings.CutSuffix(strings.TrimSpace(text), when+NoFault.String())
	q.Text = name
	if match := labelled.FindStringSubmatch(name); match != nil {
		if class, ok := parseSeverity(match[2]); ok {
			name = match[1]
			q.class = &class
			isOfRace = class == WrongWithoutFault
		}
		if q.class != nil && match[3] != "" {
			if q.Cause, err = parseCause(match[3]); err != nil {
				return q, err
			}
		}
	}
	if isOfRace && q.Cause == (Cause{}) {
		q.Cause = NoFault
	}
	q.Names, err = ParseName(name)
	return q, err
}

// HasName reports whether the query names the symptom of a verdict with an index. The minor harm
// of an origin is another finding than its important harm.
func (q Query) HasName(v *Verdict, symptom int) bool {
	if q.class == nil {
		return v.isAmong(symptom, q.Names)
	}
	s := v.Symptoms[symptom]
	isItsName := func(name string) bool { return keyOf(name) == keyOf(s.Origin.Name()) }
	return slices.ContainsFunc(q.Names, isItsName) && (s.Severity.IsImportant() || !q.class.IsImportant())
}

// HasCause reports whether that symptom has the query's cause, or a more ordinary one.
func (q Query) HasCause(v *Verdict, symptom int) bool {
	return slices.ContainsFunc(v.CausesOf(symptom), func(c Cause) bool {
		return q.Cause.covers(c) || c.Kind < q.Cause.Kind
	})
}

// isAmong is isCalled for all names of a finding. If some of those are about records, a refusal
// that harms none is what a true fix leaves. If one is a second success, the records only follow
// from that, and the fix may well leave a note of the failure in the same table.
func (v *Verdict) isAmong(symptom int, names []string) bool {
	isOfSuccess := func(name string) bool { return strings.HasSuffix(name, " "+ASuccess) }
	if slices.ContainsFunc(names, isOfSuccess) {
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isOfSuccess(name) })
	}
	isAboutRecords := func(name string) bool { return parseKind(name) == 0 }
	if s := v.Symptoms[symptom]; s.Severity == Refused && s.Origin.Shape == Unrecorded && slices.ContainsFunc(names, isAboutRecords) {
		return false
	}
	return slices.ContainsFunc(names, func(name string) bool { return v.isCalled(symptom, name) })
}

// isCalled reports whether a bare name means the symptom with an index.
func (v *Verdict) isCalled(symptom int, name string) bool {
	s, key := v.Symptoms[symptom], keyOf(name)
	isNamed := func(u use) bool { return slices.Contains(u.symptoms, symptom) && slices.Contains(u.clauses, key) }
	names := []string{s.Origin.Name(), v.Outcome[s.Of].Line}
	return slices.ContainsFunc(names, func(own string) bool { return keyOf(own) == key }) || s.has(key) || slices.ContainsFunc(v.uses, isNamed)
}
