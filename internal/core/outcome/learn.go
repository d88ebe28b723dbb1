package outcome

// Learning the canonical form. Each run without faults varies one thing, so what changes with it
// depends on it.

import (
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Axis is what a run without faults varies.
type Axis int

// The axes.
const (
	// Plain is the run from which the others differ.
	Plain Axis = iota
	// Random has other random numbers and sequence numbers.
	Random
	// Clock starts later, and idles for longer than the last run of its axis.
	Clock
	// Schedule has another order of goroutines, of select cases and of maps.
	Schedule
)

// Sample is a run without faults.
type Sample struct {
	Listing
	Axis Axis
}

// Reference is what one workload leaves without faults.
type Reference struct {
	// Ends has the state of the plain run, and then each other one that some run has left.
	Ends []*Snapshot
	// Races has how those differ from the first that only another schedule has led to. The first
	// run is their control, since it has the same random numbers and the same clock.
	Races []Outcome
	// Varying has the sources in which the others differ from the first.
	Varying []string
}

// workload has the runs of one, the plain one first.
type workload struct {
	runs []run
	// constant has the records that all of them leave.
	constant []state.Record
}

// run is a sample whose Records lack the constant ones, so that learning costs little for those.
type run struct {
	Sample
	whole []state.Record
}

// Learn takes the samples of each workload, the plain one first. It returns a Reference for each.
func Learn(samples [][]Sample, ignored *Ignored) (*Form, []Reference) {
	f := &Form{
		layout:  layout{sources: newNames(), keys: map[column]*names{}, opaque: map[column]bool{}},
		ignored: ignored, fixed: map[column]set{}, ids: map[column]set{}, slots: map[place]*slot{},
		varying: map[column]bool{}, worded: map[column]bool{}, unchecked: map[column]bool{}, shuffled: map[column]bool{},
	}
	var workloads []*workload
	for _, ofOne := range samples {
		w := newWorkload(ofOne)
		f.layout.learn(w)
		workloads = append(workloads, w)
	}
	for _, w := range workloads {
		f.learnValues(w)
	}
	for _, w := range workloads {
		f.learnRest(w)
	}
	f.unfixTimes(workloads)
	f.remember(workloads)
	f.learnUnique(workloads)
	var references []Reference
	for _, w := range workloads {
		references = append(references, f.referenceOf(w))
	}
	return f, references
}

func newWorkload(samples []Sample) *workload {
	counts := make([]map[string]int, len(samples))
	for i, sample := range samples {
		counts[i] = map[string]int{}
		for _, r := range sample.Records {
			counts[i][rawText(r)]++
		}
	}
	isConstant := func(r state.Record) bool {
		text := rawText(r)
		differs := func(other map[string]int) bool { return other[text] != counts[0][text] }
		return r.Position == 0 && !slices.ContainsFunc(counts, differs)
	}
	w := &workload{}
	for i, sample := range samples {
		r := run{Sample: sample, whole: sample.Records}
		r.Records = nil
		for _, record := range r.whole {
			switch {
			case !isConstant(record):
				r.Records = append(r.Records, record)
			case i == 0:
				w.constant = append(w.constant, record)
			}
		}
		w.runs = append(w.runs, r)
	}
	return w
}

func (f *Form) eachValue(records []state.Record, visit func(c column, text string)) {
	for _, r := range records {
		d := f.decoder(r)
		d.record(r).each(func(path, text string) { visit(column{d.source, path}, text) })
	}
}

func (f *Form) fix(c column, text string) {
	if f.ids[c][text] {
		return
	}
	if f.fixed[c] == nil {
		f.fixed[c] = set{}
	}
	f.fixed[c][text] = true
	f.worded[c] = f.worded[c] || isWord(text)
}

// learnValues finds what is fixed, and gives every other word a slot.
func (f *Form) learnValues(w *workload) {
	f.eachValue(w.constant, f.fix)
	varying := map[place][]set{}
	for c, runs := range f.valuesOf(w) {
		f.fixCommon(c, runs)
		for i, texts := range runs {
			for text := range texts {
				if f.fixed[c][text] {
					continue
				}
				replaceVarying(c, text, f.fixed[c], func(at place, word string) string {
					setOf(varying, at, i, len(runs))[word] = true
					return ""
				})
			}
		}
	}
	for at, words := range varying {
		if f.slots[at] == nil {
			f.slots[at] = w.slotOf(words)
			f.varying[at.column] = true
		}
	}
	f.learnDomains(w)
	f.eachValue(w.runs[0].Records, f.noteIDs)
}

// valuesOf returns those of each run, apart from its constant records.
func (f *Form) valuesOf(w *workload) map[column][]set {
	values := map[column][]set{}
	for i, run := range w.runs {
		f.eachValue(run.Records, func(c column, text string) { setOf(values, c, i, len(w.runs))[text] = true })
	}
	return values
}

func (f *Form) noteIDs(c column, text string) {
	_, words := f.value(c, text)
	for _, word := range words {
		if word.mark != anID {
			continue
		}
		if f.ids[c] == nil {
			f.ids[c] = set{}
		}
		f.ids[c][text] = true
		f.ids[c][word.word] = true
	}
}

func (f *Form) fixCommon(c column, runs []set) {
	words := make([]set, len(runs))
	for i, texts := range runs {
		words[i] = set{}
		for text := range texts {
			for _, word := range wordOfText.FindAllString(text, -1) {
				words[i][word] = true
			}
		}
	}
	for _, common := range []set{inAll(runs), inAll(words)} {
		for text := range common {
			f.fix(c, text)
		}
	}
}

// slotOf takes the words that each run has at one place.
func (w *workload) slotOf(runs []set) *slot {
	distinct := set{}
	for _, words := range runs {
		maps.Copy(distinct, words)
	}
	cores := slices.Sorted(maps.Keys(distinct))
	s := &slot{prefix: commonPrefix(cores), lengths: map[int]bool{}}
	for i := range cores {
		cores[i] = strings.TrimPrefix(cores[i], s.prefix)
	}
	s.suffix = commonSuffix(cores)
	s.unit = unitOf(strings.TrimSuffix(cores[0], s.suffix), w.runs[0].Start)
	areTimes := true
	for _, core := range cores {
		core = strings.TrimSuffix(core, s.suffix)
		_, isTime := parseTime(core, s.unit)
		areTimes = areTimes && isTime
		s.lengths[len(core)] = true
		s.hasWords = s.hasWords || isWord(core)
	}
	s.mark = w.markOf(runs, areTimes)
	return s
}

// markOf says what the words at a place depend on. Another clock or random number may change the
// schedule too, so a race counts before either, unless every random run has words of its own.
func (w *workload) markOf(runs []set, areTimes bool) string {
	differing, all := map[Axis]int{}, map[Axis]int{}
	for i, words := range runs {
		axis := w.runs[i].Axis
		all[axis]++
		if len(words) > 0 && len(runs[0]) > 0 && !maps.Equal(words, runs[0]) {
			differing[axis]++
		}
	}
	isRandom := differing[Random] > 0 && differing[Random] == all[Random]
	switch {
	case areTimes && (differing[Clock] == all[Clock] || differing[Random] == 0):
		return aTime
	case differing[Schedule] > 0 && !isRandom:
		return ""
	case differing[Random] > 0:
		return anID
	case differing[Clock] > 0:
		return anything
	}
	return "" // only some runs have a word here
}

// learnDomains joins the slots of different columns that share an ID in every run. Two sequences
// that merely count alike do not, since a random run advances them differently. So an ID that this
// workload has not varied shows nothing.
func (f *Form) learnDomains(w *workload) {
	shared := map[[2]*slot][]set{} // the IDs of each run that has any
	for _, run := range w.runs {
		for pair, ids := range f.slotsThatShare(run.Records) {
			shared[pair] = append(shared[pair], ids)
		}
	}
	for pair, runs := range shared {
		hasVaried := slices.ContainsFunc(runs, func(ids set) bool { return !maps.Equal(ids, runs[0]) })
		if len(runs) == len(w.runs) && hasVaried {
			f.join(pair[0], pair[1])
		}
	}
}

func (f *Form) slotsThatShare(records []state.Record) map[[2]*slot]set {
	holders := map[string]map[*slot]column{} // by ID
	f.eachValue(records, func(c column, text string) {
		_, words := f.value(c, text)
		for _, word := range words {
			if word.mark != anID {
				continue
			}
			if holders[word.id] == nil {
				holders[word.id] = map[*slot]column{}
			}
			holders[word.id][word.slot] = c
		}
	})
	pairs := map[[2]*slot]set{}
	for id, slots := range holders {
		for a, columnOfA := range slots {
			for b, columnOfB := range slots {
				if columnOfA == columnOfB {
					continue
				}
				pair := [2]*slot{a, b}
				if pairs[pair] == nil {
					pairs[pair] = set{}
				}
				pairs[pair][id] = true
			}
		}
	}
	return pairs
}

func (f *Form) join(a, b *slot) {
	if a.domain == nil {
		a.domain = a
	}
	old := b.domain
	b.domain = a.domain
	for _, s := range f.slots {
		if old != nil && s.domain == old {
			s.domain = a.domain
		}
	}
}

// learnRest leaves out what still differs between the runs of a workload, unless that is a race.
func (f *Form) learnRest(w *workload) {
	for source := range w.growing(f) {
		f.unchecked[column{source: source}] = true
	}
	plain := f.Apply(w.runs[0].Listing)
	var all []change
	raced := map[column]bool{}
	for _, run := range w.runs[1:] {
		for _, c := range f.changesBetween(plain, f.Apply(run.Listing)) {
			all = append(all, c)
			raced[c.column] = raced[c.column] || (run.Axis == Schedule && !c.isOfMark)
		}
	}
	for _, c := range all {
		switch {
		case c.isOrder:
			f.shuffled[c.column] = true
		case !raced[c.column]:
			f.unchecked[c.column] = true
		}
	}
}

// growing returns the sources that gain records as time passes, such as a log of heartbeats.
func (w *workload) growing(f *Form) set {
	var sizes []map[string]int
	for _, run := range w.runs {
		if run.Axis != Plain && run.Axis != Clock {
			continue
		}
		size := map[string]int{}
		for _, r := range run.Records {
			size[f.sources.general(r.Source)]++
		}
		sizes = append(sizes, size)
	}
	grows := set{}
	if len(sizes) < 3 {
		return grows
	}
	for source := range sizes[2] {
		if sizes[0][source] < sizes[1][source] && sizes[1][source] < sizes[2][source] {
			grows[source] = true
		}
	}
	return grows
}

// remember fills Form.known.
func (f *Form) remember(workloads []*workload) {
	f.known = map[string]*shaped{}
	leftOut := map[column]bool{}
	for _, w := range workloads {
		for _, r := range w.constant {
			if text := rawText(r); f.known[text] == nil {
				f.known[text] = f.canonical(r, leftOut)
			}
		}
	}
}

func (f *Form) referenceOf(w *workload) Reference {
	var r Reference
	for _, run := range w.runs {
		listing := run.Listing
		listing.Records = run.whole
		end := f.Apply(listing)
		isNew := !slices.ContainsFunc(r.Ends, func(known *Snapshot) bool { return len(f.Compare(nil, known, end)) == 0 })
		if isNew {
			r.Ends = append(r.Ends, end)
		}
		differences := f.Compare(nil, r.Ends[0], end)
		isKnown := func(race Outcome) bool { return race.Line() == differences.Line() }
		switch {
		case run.Axis != Schedule:
			r.Varying = append(r.Varying, differences.Subjects()...)
		case len(differences) > 0 && !slices.ContainsFunc(r.Races, isKnown):
			r.Races = append(r.Races, differences)
		}
	}
	raced := slices.Concat(r.Races...).Subjects()
	r.Varying = slices.DeleteFunc(r.Varying, func(source string) bool { return slices.Contains(raced, source) })
	return r
}
