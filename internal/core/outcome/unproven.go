package outcome

// A workload may have no run with another clock, as when its flow fails in that order of a race.
// Its times then look like constants, and a run that is a second late would differ in them.

import "slices"

func (w *workload) variesClock() bool {
	return slices.ContainsFunc(w.runs, func(r run) bool { return r.Axis == Clock })
}

// unfixTimes masks a value that only such workloads have fixed, if another has a time in its place.
func (f *Form) unfixTimes(workloads []*workload) {
	if !slices.ContainsFunc(workloads, func(w *workload) bool { return !w.variesClock() }) {
		return
	}
	proven := f.fixedBy(slices.DeleteFunc(slices.Clone(workloads), func(w *workload) bool { return !w.variesClock() }))
	for c, texts := range f.fixed {
		for text := range texts {
			_, words := proven.value(c, text)
			if slices.ContainsFunc(words, func(word replaced) bool { return word.mark == aTime }) {
				delete(texts, text)
			}
		}
	}
}

// fixedBy returns the form with only the constants of some workloads, and with no unchecked column.
func (f *Form) fixedBy(workloads []*workload) *Form {
	other := *f
	other.fixed = map[column]set{}
	other.worded = map[column]bool{}
	other.unchecked = nil
	for _, w := range workloads {
		other.eachValue(w.constant, other.fix)
		for c, runs := range other.valuesOf(w) {
			other.fixCommon(c, runs)
		}
	}
	return &other
}
