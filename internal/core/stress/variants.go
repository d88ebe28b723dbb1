package stress

// A search reports one failure for each line. If that failure turns out to be an old one, the gate
// of a pull request needs the line's other failures too, such as those of other rows of a table.
// Likewise, an aimed search that misses needs the failures that it has met instead.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// MaxVariants bounds State.Variants, since a message may differ in every run.
const MaxVariants = 100

// Variant is a failure that has not been judged or shrunk.
type Variant struct {
	// Violation has only the gist of its message.
	Violation finding.Violation
	// Origin is that of the whole violation.
	Origin finding.Source
	// Key is the result of finding.Violation.Variant.
	Key  string
	Hint Hint
	// Labels has the first few results of finding.LabelOf for its messages.
	Labels []string `json:",omitempty"`
}

// Is reports whether a violation has the line, the subtest and the message of the variant.
func (v Variant) Is(other finding.Violation) bool {
	return v.Violation.SameFinding(other) && v.Key == other.Variant()
}

// noteVariants adds the failures of a run at lines that are known to fail.
func (s *Search) noteVariants(outcome *finding.Outcome) {
	if !s.NotesVariants {
		return
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, v := range slices.Concat(outcome.Violations, outcome.Repeats) {
		isFailing := func(line FailingLine) bool {
			return (line.Class == Fails || line.Class == AlwaysFails) && line.Violation.SameFinding(v)
		}
		class := classOf(outcome.Plan, v)
		if class != Passes && class != Timing && slices.ContainsFunc(s.State.Failing, isFailing) {
			s.State.addVariant(outcome, v)
		}
	}
}

func (s *State) addVariant(outcome *finding.Outcome, v finding.Violation) {
	if len(s.Variants) == MaxVariants {
		return
	}
	key := v.Variant()
	if i := slices.IndexFunc(s.Variants, func(known Variant) bool { return known.Key == key && known.Violation.SameFinding(v) }); i >= 0 {
		s.Variants[i].addLabel(finding.LabelOf(v.Gist()))
		return
	}
	variant := Variant{Violation: identity(v), Key: key, Hint: Hint{Seed: outcome.Seed, Plan: outcome.Plan.String()}}
	variant.Origin = v.Origin()
	variant.Violation.What = v.Gist()
	variant.addLabel(finding.LabelOf(v.Gist()))
	s.Variants = append(s.Variants, variant)
}

func (v *Variant) addLabel(label string) {
	const maxLabels = 8
	if label != "" && len(v.Labels) < maxLabels && !slices.Contains(v.Labels, label) {
		v.Labels = append(v.Labels, label)
	}
}

// Target returns a target that only the variant matches.
func (v Variant) Target() *Target {
	symptom := v.Violation.Identity()
	symptom.Test = v.Violation.Test
	symptom.Message = v.Violation.What
	if v.Origin.Line > 0 {
		symptom.Via = finding.LinesOf(v.Origin)
	}
	return &Target{Symptoms: []finding.Identity{symptom}, Only: v.Key}
}
