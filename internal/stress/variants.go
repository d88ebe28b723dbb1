package stress

// A search reports one failure for each line. If that failure turns out to be an old one, the gate
// of a pull request needs the line's other failures too, such as those of other rows of a table.
// Likewise, an aimed search that misses needs the failures that it has met instead.

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

const (
	// ManyVariants is the length of State.Variants from which each statement gets only two, so that
	// a message which differs in every run leaves room for the other statements.
	ManyVariants = 100
	// MaxVariants bounds State.Variants, since the name of a subtest may differ in every run too.
	MaxVariants = ManyVariants + 50
)

// Variant is a failure that has not been judged or shrunk.
type Variant struct {
	// Violation has only the gist of its message.
	Violation finding.Violation
	// Origin is that of the whole violation.
	Origin finding.Source
	// Key is the result of finding.Violation.Variant.
	Key  string
	Hint Hint
	// Texts has the first two different messages of an assertion or a panic, each on one line.
	Texts []string `json:",omitempty"`
}

// Is reports whether a violation has the line, the subtest and the message of the variant.
func (v Variant) Is(other finding.Violation) bool {
	return v.Violation.SameFinding(other) && v.Key == other.Variant()
}

// SameStatement reports whether two variants differ at most in their messages.
func (v Variant) SameStatement(other Variant) bool {
	return v.Violation.Test == other.Violation.Test && v.Origin == other.Origin && v.Violation.SameFinding(other.Violation)
}

// Wordings returns the variants that have the statement of v.
func (v Variant) Wordings(all []Variant) []Variant {
	return slices.DeleteFunc(slices.Clone(all), func(other Variant) bool { return !v.SameStatement(other) })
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
		s.Variants[i].addText(v)
		return
	}
	variant := Variant{Violation: identity(v), Key: key, Hint: Hint{Seed: outcome.Seed, Plan: outcome.Plan.String()}}
	variant.Origin = v.Origin()
	if len(s.Variants) >= ManyVariants && len(variant.Wordings(s.Variants)) > 1 {
		return
	}
	variant.Violation.What = v.Gist()
	variant.addText(v)
	s.Variants = append(s.Variants, variant)
}

func (v *Variant) addText(of finding.Violation) {
	const maxTexts, longest = 2, 1000
	if len(v.Texts) == maxTexts || of.Gist() == "" {
		return
	}
	text := of.Gist()
	if of.Assertion {
		text = strings.Join(strings.Fields(of.What), " ")
	}
	if len(text) > longest {
		text = fmt.Sprintf("%s… (%08x)", strings.ToValidUTF8(text[:longest], ""), crc32.ChecksumIEEE([]byte(text)))
	}
	if !slices.Contains(v.Texts, text) {
		v.Texts = append(v.Texts, text)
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
