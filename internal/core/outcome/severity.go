package outcome

import (
	"cmp"
	"slices"
)

// Which findings matter. Most findings of an ordinary application are true, and few need a fix. As
// in Jepsen, what the client was told sorts them: lost work is a bug after a success, whereas a
// request whose result was unknown may well leave something behind.

// Severity is the class of a finding. It orders the output, and never decides a verdict.
type Severity int

// The severities, the worst first. The table below says what each means.
const (
	WrongWithoutFault Severity = iota
	Stuck
	WrongInDeploy
	ToldSuccess
	LeftBehind
	Refused
	NotSerializable
	AtLeastOnce
	DependsOnTime
	NotDurable
)

var severities = [...]struct{ name, meaning string }{
	Stuck:             {"stuck", "part of the work is missing, and nothing completes it"},
	WrongWithoutFault: {"wrong without a fault", "nothing has failed, but no correct sequential run ends like this"},
	WrongInDeploy:     {"wrong in a deploy", "each version works alone, but the change from one to the other does harm"},
	ToldSuccess:       {"told success", "the client has its success, but work is missing or wrong"},
	LeftBehind:        {"left behind", "all the work is done, and records of a failed try or of a restart remain"},
	Refused:           {"told failure", "the client gets an error for a passing fault, or for work that is done"},
	NotSerializable:   {"not serializable", "no order ends like this, but it shows no second success and no lost update"},
	AtLeastOnce:       {"at least once", "a retry does some work again"},
	DependsOnTime:     {"depends on time", "requests that merely come late end like this too, without any fault"},
	NotDurable:        {"not durable", "the step is over before its files are synced, so a power loss takes them"},
}

func (s Severity) String() string { return severities[s].name }

func parseSeverity(name string) (_ Severity, ok bool) {
	for s, words := range severities {
		if words.name == name {
			return Severity(s), true
		}
	}
	return 0, false
}

// Meaning explains the name.
func (s Severity) Meaning() string { return severities[s].meaning }

// IsImportant reports whether a maintainer is likely to fix such a finding.
func (s Severity) IsImportant() bool { return s <= ToldSuccess }

// Weight says how much of the application's work a symptom concerns.
type Weight int

// The weights, the greatest first.
const (
	// Substantial is a record, a call, a reference between records or an amount.
	Substantial Weight = iota
	// Word is a field such as a status or a flag.
	Word
	// Detail is any other field, a second success that leaves no record, or the work of a program's
	// start.
	Detail
	// PlainRepeat is what a step does without any fault, if it is sent again after its answer.
	PlainRepeat
)

// rank is smaller for a symptom that matters more.
func (s Symptom) rank() []int {
	tier := 0
	switch {
	case !s.Severity.IsImportant():
		tier = 2
	case s.Weight == Detail:
		tier = 1
	}
	return []int{tier, int(s.Severity), int(s.Weight)}
}

// compare puts the symptom first that matters more. What a worker does often follows from what the
// handler has done.
func (s Symptom) compare(other Symptom) int {
	return cmp.Or(slices.Compare(s.rank(), other.rank()), min(1, len(s.Origin.Worker))-min(1, len(other.Origin.Worker)))
}

// Lead returns the symptom that matters most.
func (s Sighting) Lead() Symptom { return slices.MinFunc(s.FromOrigin().Symptoms(), Symptom.compare) }

// FromOrigin puts the symptoms in an origin's own effect before those that follow from it.
func (s Sighting) FromOrigin() Sighting {
	var own, later []int
	for _, i := range s.symptoms {
		if symptom := s.verdict.Symptoms[i]; s.verdict.Outcome[symptom.Of].Source == symptom.Origin.Effect {
			own = append(own, i)
		} else {
			later = append(later, i)
		}
	}
	s.symptoms = append(own, later...)
	return s
}

// Extent counts the tables and the outside calls that the run has harmed.
func (s Sighting) Extent() int {
	return len(slices.Compact(slices.Sorted(slices.Values(s.Outcome().Subjects()))))
}

// Compare puts the sighting first that matters more, or else the one with the more ordinary cause.
func (s Sighting) Compare(other Sighting) int {
	return cmp.Or(slices.Compare(s.Lead().rank(), other.Lead().rank()), cmp.Compare(s.Cause().Kind, other.Cause().Kind))
}

// IsUrgent reports whether a symptom is worth interrupting a table for.
func (s Symptom) IsUrgent() bool { return s.Severity.IsImportant() && s.Weight < Detail }

// HasUrgent reports whether such a symptom fails the test.
func (v *Verdict) HasUrgent() bool {
	for i, s := range v.Symptoms {
		if s.IsUrgent() && v.StatusOf(i) == NotApproved {
			return true
		}
	}
	return false
}
