package outcome

// Records that only tell of a retry or of a restart. They differ although all the work is done.

import "slices"

// IgnoreLines returns the lines that would leave the finding's bookkeeping out of the comparison.
// They lack the verb.
func (f *Finding) IgnoreLines() (lines []string) {
	for _, s := range f.Sightings {
		for _, symptom := range s.Symptoms() {
			for _, name := range symptom.Ignorable {
				lines = withOnce(lines, name)
			}
		}
	}
	slices.Sort(lines)
	return lines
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
