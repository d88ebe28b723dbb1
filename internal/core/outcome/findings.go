package outcome

// Grouping the symptoms of many runs by what one fix removes. Each run has its verdict by then, so
// a wrong group can mislead, but cannot pass a bug.

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// Finding has symptoms that are all known, or all not approved.
type Finding struct {
	Status Status
	// Origins has the worst shape first.
	Origins []Origin
	// Causes has the most ordinary one first.
	Causes []Cause
	// Sightings has the one that matters most first.
	Sightings []Sighting
}

// Sighting is the part of one verdict that belongs to a finding.
type Sighting struct {
	// Index is that of the verdict in the argument of Group.
	Index    int
	verdict  *Verdict
	symptoms []int
}

// Cause is the one that a report names.
func (s Sighting) Cause() Cause { return s.verdict.CausesOf(s.symptoms...)[0] }

// Outcome has the differences.
func (s Sighting) Outcome() Outcome { return s.verdict.outcomeOf(s.symptoms) }

// Others counts the symptoms of the run that do not belong to the finding.
func (s Sighting) Others() int { return len(s.verdict.Symptoms) - len(s.symptoms) }

// Symptoms has those that do.
func (s Sighting) Symptoms() (all []Symptom) {
	for _, i := range s.symptoms {
		all = append(all, s.verdict.Symptoms[i])
	}
	return all
}

// AddSite adds to the Sites of its symptoms, for the next call of Group.
func (s Sighting) AddSite(site string) {
	for _, i := range s.symptoms {
		symptom := &s.verdict.Symptoms[i]
		symptom.Sites = append(slices.Clip(symptom.Sites), site)
	}
}

// Harms lists the clauses of the symptoms, each once.
func (s Sighting) Harms() (clauses []string) {
	for _, symptom := range s.Symptoms() {
		clauses = withOnce(clauses, symptom.Clause())
	}
	return clauses
}

// approvals is Harms, but has one clause for all minor results of an overlap.
func (s Sighting) approvals() []string {
	if s.Symptoms()[0].Collective == PlainOverlaps {
		return []string{PlainOverlaps}
	}
	return s.Harms()
}

func withOnce[T comparable](all []T, one T) []T {
	if slices.Contains(all, one) {
		return all
	}
	return append(all, one)
}

// Group returns the findings of some verdicts: those that fail first, and among them those that
// matter most.
func Group(verdicts []*Verdict) (all []*Finding) {
	placeOf := joinedPlaces(verdicts)
	keyOf := func(v *Verdict, symptom int) findingKey {
		if v.Symptoms[symptom].IsPlainRepeat() {
			return findingKey{Origin{Shape: Resent}, v.StatusOf(symptom)}
		}
		return findingKey{placeOf(v.Symptoms[symptom].Origin), v.StatusOf(symptom)}
	}
	leaders := leadersOf(verdicts, keyOf)
	findings := map[findingKey]*Finding{}
	for index, v := range verdicts {
		for i := range v.Symptoms {
			at := cmp.Or(leaders[keyOf(v, i)], keyOf(v, i))
			if at.status == Approved {
				continue
			}
			if findings[at] == nil {
				findings[at] = &Finding{Status: at.status}
				all = append(all, findings[at])
			}
			findings[at].add(index, v, i)
		}
	}
	for _, f := range all {
		f.finish()
	}
	slices.SortFunc(all, func(a, b *Finding) int {
		return cmp.Or(cmp.Compare(b.Status, a.Status), worseFirst(a.Sightings[0], b.Sightings[0]), compareOrigins(a.Origins[0], b.Origins[0]))
	})
	return all
}

type findingKey struct {
	place  Origin
	status Status
}

// leadersOf gives each run one finding, that of its worst harm. A lesser harm joins it, unless it
// is the worst of some other run, or a control run has shown that it has another cause.
func leadersOf(verdicts []*Verdict, keyOf func(*Verdict, int) findingKey) map[findingKey]findingKey {
	type run struct {
		name   string
		status Status
	}
	type harm struct {
		Symptom
		key findingKey
	}
	var runs []run
	harms := map[run][]harm{}
	for index, v := range verdicts {
		for i, s := range v.Symptoms {
			if s.IsOfRepeat || s.IsOfRestart || s.IsPlainRepeat() || s.Origin.Shape == Delayed {
				continue
			}
			r := run{cmp.Or(v.Run, strconv.Itoa(index)), v.StatusOf(i)}
			if harms[r] == nil {
				runs = append(runs, r)
			}
			harms[r] = append(harms[r], harm{s, keyOf(v, i)})
		}
	}
	leaders := map[findingKey]findingKey{}
	for _, r := range runs {
		worst := slices.MinFunc(harms[r], func(a, b harm) int { return cmp.Or(a.compare(b.Symptom), compareOrigins(a.Origin, b.Origin)) }).key
		leaders[worst] = worst
		for _, h := range harms[r] {
			leaders[h.key] = cmp.Or(leaders[h.key], worst)
		}
	}
	return leaders
}

// joinedPlaces is Origin.Place, but gives one place to origins that share a site.
func joinedPlaces(verdicts []*Verdict) func(Origin) Origin {
	joined := map[Origin]Origin{}
	placeOf := func(o Origin) Origin {
		place := o.Place()
		for joined[place] != (Origin{}) {
			place = joined[place]
		}
		return place
	}
	firstAt := map[string]Origin{}
	for _, v := range verdicts {
		for _, s := range v.Symptoms {
			for _, site := range s.Sites {
				firstAt[site] = cmp.Or(firstAt[site], s.Origin)
				if first, own := placeOf(firstAt[site]), placeOf(s.Origin); first != own {
					joined[own] = first
				}
			}
		}
	}
	return placeOf
}

// worseFirst breaks a tie by how far the harm has spread.
func worseFirst(a, b Sighting) int { return cmp.Or(a.Compare(b), b.Extent()-a.Extent()) }

func compareOrigins(a, b Origin) int {
	return cmp.Or(cmp.Compare(a.Shape, b.Shape), strings.Compare(strings.ToLower(a.Name()), strings.ToLower(b.Name())))
}

func (f *Finding) add(index int, v *Verdict, symptom int) {
	f.Origins = withOnce(f.Origins, v.Symptoms[symptom].Origin)
	if len(f.Sightings) == 0 || f.Sightings[len(f.Sightings)-1].Index != index {
		f.Sightings = append(f.Sightings, Sighting{Index: index, verdict: v})
	}
	last := &f.Sightings[len(f.Sightings)-1]
	last.symptoms = append(last.symptoms, symptom)
}

func (f *Finding) finish() {
	slices.SortFunc(f.Origins, compareOrigins)
	slices.SortStableFunc(f.Sightings, worseFirst)
	for _, s := range f.Sightings {
		f.Causes = withOnce(f.Causes, s.Cause())
	}
	slices.SortFunc(f.Causes, Cause.Compare)
}

func (f *Finding) isOfPlainRepeats() bool { return f.Sightings[0].Symptoms()[0].IsPlainRepeat() }

// KnownLine records the finding as a bug. Origins whose causes differ get lines of their own, so
// that none is accepted under the causes of another. The lines lack the verb.
func (f *Finding) KnownLine() string {
	if f.isOfPlainRepeats() {
		return PlainRepeats
	}
	var lines []string
	origins := map[string][]Origin{}
	for _, origin := range f.Origins {
		causes := f.causesOf(origin)
		lines = withOnce(lines, causes)
		origins[causes] = append(origins[causes], origin)
	}
	for i, causes := range lines {
		lines[i] = NameOf(origins[causes]) + when + causes
	}
	return strings.Join(lines, "\n")
}

// causesOf returns what follows "when:" in the known line of an origin.
func (f *Finding) causesOf(origin Origin) string {
	var all, causes []Cause
	for _, s := range f.Sightings {
		s.symptoms = slices.DeleteFunc(slices.Clone(s.symptoms), func(i int) bool { return s.verdict.Symptoms[i].Origin != origin })
		if len(s.symptoms) > 0 {
			all = append(all, s.Cause())
		}
	}
	slices.SortFunc(all, Cause.Compare)
	for _, cause := range all {
		if !slices.ContainsFunc(causes, cause.isAsRareAs) {
			causes = append(causes, Cause{Kind: cause.Kind})
		}
	}
	return strings.Join(namesOf(causes), orRarer+", ") + orRarer
}

// RecordedAs returns the user's known lines that cover the finding, without their verb.
func (f *Finding) RecordedAs() (lines []string) {
	for _, s := range f.Sightings {
		for _, u := range s.verdict.uses {
			if u.status == Known && slices.ContainsFunc(u.symptoms, func(i int) bool { return slices.Contains(s.symptoms, i) }) {
				lines = withOnce(lines, u.line.rest)
			}
		}
	}
	return lines
}

// ApproveLines say that each of the finding's harms is harmless. They lack the verb. A run that has
// two of those harms at once needs no third line.
func (f *Finding) ApproveLines() (lines []string) {
	if f.isOfPlainRepeats() {
		return []string{PlainRepeats}
	}
	var sightings []Sighting
	for _, s := range f.Sightings {
		sightings = append(sightings, s.bySteps()...)
	}
	slices.SortStableFunc(sightings, func(a, b Sighting) int {
		return cmp.Or(len(a.Harms())-len(b.Harms()), a.Cause().Compare(b.Cause()), a.Index-b.Index)
	})
	var approvals Approvals
	causes := map[string][]Cause{}
	for _, s := range sightings {
		judged := approvals.Judge(s.verdict.Ending)
		if !slices.ContainsFunc(s.symptoms, func(i int) bool { return judged.StatusOf(i) != Approved }) {
			continue
		}
		step := s.Symptoms()[0].scope()
		approvals.rules = append(approvals.rules, &rule{clauses: keysOfClauses(s.approvals()), step: keyOf(step), cause: s.Cause()})
		harm := strings.Join(s.approvals(), "; ")
		if step != "" {
			harm += inStep + step
		}
		lines = withOnce(lines, harm)
		causes[harm] = withOnce(causes[harm], s.Cause())
	}
	for i, harm := range lines {
		lines[i] += when + strings.Join(namesOf(causes[harm]), ", ")
	}
	return lines
}

// bySteps divides a sighting, since an approval names one step.
func (s Sighting) bySteps() (parts []Sighting) {
	var steps []string
	for _, i := range s.symptoms {
		step := s.verdict.Symptoms[i].scope()
		if !slices.Contains(steps, step) {
			steps = append(steps, step)
			parts = append(parts, Sighting{Index: s.Index, verdict: s.verdict})
		}
		part := &parts[slices.Index(steps, step)]
		part.symptoms = append(part.symptoms, i)
	}
	return parts
}

const ifItRaces = " if it" + RacesWith

// SecondSuccess returns the symptom by which a sighting shows that an overlap has let a step
// through twice. The tables that differ in its run only follow from that.
func (s Sighting) SecondSuccess(step string) (_ Symptom, ok bool) {
	for _, symptom := range s.Symptoms() {
		if s.verdict.Outcome[symptom.Of].Kind == AcceptedTwice && symptom.Origin.Step == step {
			return symptom, true
		}
	}
	return Symptom{}, false
}

// AcceptedTwice returns the headline of a result of SecondSuccess.
func (s Symptom) AcceptedTwice() string {
	rival := "itself"
	if s.IsOfTwoUsers {
		rival = s.Origin.Rival
	}
	return AcceptedTwice.Of(s.Origin.Step).Line + ifItRaces + rival
}
