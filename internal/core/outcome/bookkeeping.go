package outcome

// Records that only tell of a retry or of a restart. They differ although all the work is done.

import "slices"

// IgnoreLines returns the lines that would leave the finding's bookkeeping out of the comparison.
// They lack the verb.
func (f *Finding) IgnoreLines() (lines []string) {
	for _, s := range f.Sightings {
		for _, symptom := range s.Symptoms() {
			for _, name := range symptom.Bookkeeping {
				lines = withOnce(lines, name)
			}
		}
	}
	slices.Sort(lines)
	return lines
}

// AsBookkeeping ranks a symptom as that, and puts it into one finding with all others of its
// source. names are tables or fields.
func (s *Symptom) AsBookkeeping(source string, names ...string) {
	s.Bookkeeping = names
	s.Severity = LeftBehind
	s.Fix = Fix{}
	s.Sites = []string{"bookkeeping " + source}
}

// spreadBookkeeping applies what one run has shown to all. After a fault in the start itself, a
// further record may be a seed that was half done. It is not if every restart writes one.
func spreadBookkeeping(verdicts []*Verdict) {
	ofEachStart := set{}
	each := func(visit func(s *Symptom, source string)) {
		for _, v := range verdicts {
			for i, s := range v.Symptoms {
				if s.IsOfStart {
					visit(&v.Symptoms[i], v.Outcome[s.Of].Source)
				}
			}
		}
	}
	each(func(s *Symptom, source string) { ofEachStart[source] = ofEachStart[source] || s.Bookkeeping != nil })
	each(func(s *Symptom, source string) {
		if ofEachStart[source] {
			s.AsBookkeeping(source, source)
		}
	})
}
