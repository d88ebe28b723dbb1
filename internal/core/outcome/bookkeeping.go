package outcome

// Records that only tell of a retry or of a restart. They differ although all the work is done.
// Only a control run can show that ignoring them hides no work, so only a restart's get that
// advice.

import (
	"slices"
	"strings"
)

// IgnoreLines returns the lines that would leave the finding's bookkeeping out of the comparison.
// They lack the verb. None hides what another finding is about.
func (f *Finding) IgnoreLines() (lines []string) {
	for _, s := range f.Sightings {
		for _, symptom := range s.Symptoms() {
			for _, name := range symptom.Ignorable {
				isHidden := func(harmed string) bool { return strings.HasPrefix(harmed+".", name+".") }
				if !slices.ContainsFunc(f.harmed, isHidden) {
					lines = withOnce(lines, name)
				}
			}
		}
	}
	slices.Sort(lines)
	return lines
}

// harmedIn returns the tables and fields in which findings have more than bookkeeping.
func harmedIn(findings []*Finding) (names []string) {
	for _, f := range findings {
		for _, s := range f.Sightings {
			for _, symptom := range s.Symptoms() {
				if !symptom.IsBookkeeping {
					names = append(names, s.verdict.Outcome[symptom.Of].Names()...)
				}
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// AsBookkeeping ranks a symptom as that, and puts it into one finding with all others of its
// group. names are tables or fields.
func (s *Symptom) AsBookkeeping(group string, names ...string) {
	s.IsBookkeeping = true
	s.Ignorable = names
	s.Severity = LeftBehind
	s.Fix = Fix{}
	s.Sites = []string{"bookkeeping " + group}
}
