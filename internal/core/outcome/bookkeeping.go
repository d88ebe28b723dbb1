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

// IsOfEachStart reports whether any restart leaves the symptom, wherever its program has stopped.
func (s Symptom) IsOfEachStart() bool { return s.OfStart != "" && s.IsBookkeeping }

// spreadBookkeeping applies what one run has shown to all. After a fault in the start itself, a
// further record may be a seed that was half done. It is not if every restart writes one.
func spreadBookkeeping(verdicts []*Verdict) {
	var ofStart []*Symptom
	ofEachStart := map[string][]string{}
	for _, v := range verdicts {
		for i, s := range v.Symptoms {
			if s.OfStart == "" {
				continue
			}
			ofStart = append(ofStart, &v.Symptoms[i])
			if s.IsBookkeeping {
				ofEachStart[s.OfStart] = s.Ignorable
			}
		}
	}
	for _, s := range ofStart {
		if names, ok := ofEachStart[s.OfStart]; ok {
			s.AsBookkeeping(TheStart, names...)
		}
	}
}
