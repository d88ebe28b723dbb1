package judge

// What the runs without faults have left, with which all others are compared.

import (
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// Library has the references of one test. It is read-only once they are learned.
type Library struct {
	// Form is that of today's version. VersionsForm is learned from both versions, so that the rows
	// without a deploy are the same with and without one.
	Form, VersionsForm *outcome.Form
	// Replies is the form of the answers. The zero value takes them literally.
	Replies outcome.Form
	// Volatile has the fields that a restart changes.
	Volatile []string
	// FlowSteps counts those of the whole flow. It is 0 if there is no flow.
	FlowSteps int
	Hangs     Hangs
	// Announced is the result of the function of that name.
	Announced outcome.Outcome
	// Renewals has those of each step that has any.
	Renewals map[int][]outcome.Renewal
	// Deletions has those of each step that deletes a key with a TTL.
	Deletions map[int]map[string]outcome.Deletion
	// Again has the observed.Step.Again of each step that is sent twice in a row.
	Again map[int]history.Reply
	// Timed has the numbers in answers that depend on the pace of the requests or of their calls,
	// or on how many requests there were, and the fields that vary by themselves, as "ROUTE.path".
	Timed map[string]bool
	// Logs has the result of origin.Task.Logs for all steps.
	Logs []string

	references map[scene.ID][]*Reference
	// lessons has the arguments of each call of Learn that has ignored something.
	lessons [][]*Reference
}

// Reference is what one sequential order of a scene leaves. Only ID and Plain are always set.
type Reference struct {
	ID scene.ID
	// Order has the indexes of independent steps, as they were sent.
	Order []int
	// Plain is the run that varies nothing. Samples has its state first, and then that of each
	// variation.
	Plain   *observed.Observation
	Samples []outcome.Sample
	// Told has the answers of the same runs.
	Told []outcome.Sample

	// Rival describes that of a contest, or is "".
	Rival string
	// EndsAsUsual says that the flow can go on after this order of a race, and then ends as usual.
	EndsAsUsual bool

	// Learn sets these from the samples.
	Form *outcome.Form
	outcome.Reference
	Before  *outcome.Snapshot
	Between map[int]*outcome.Snapshot
	// Start and Alone are those of an order of a race, or nil. work has the sources that its first
	// request changes, and then those of its second.
	Start, Alone *outcome.Snapshot
	work         [2][]string
	// stored has the paths of each step's answer whose random values every sample has stored.
	stored map[int][]string
}

// Learn finds the form in which the samples of each reference are equal, and adds the references.
func (l *Library) Learn(ignored *outcome.Ignored, all ...*Reference) *outcome.Form {
	var samples [][]outcome.Sample
	for _, r := range all {
		samples = append(samples, r.Samples)
	}
	form, learned := outcome.Learn(samples, ignored)
	for i, r := range all {
		r.Reference = learned[i]
		l.addIn(form, r)
	}
	if ignored != nil && len(ignored.Names()) > 0 {
		l.lessons = append(l.lessons, all)
		return form
	}
	for _, r := range all {
		r.Samples = nil // they are large
	}
	return form
}

// LearnReplies finds the form in which the answers of each reference are equal. A single run would
// pass a random token off as a constant.
func (l *Library) LearnReplies(all ...*Reference) {
	var samples [][]outcome.Sample
	for _, r := range all {
		if len(r.Told) > 1 {
			samples = append(samples, r.Told)
		}
	}
	form, _ := outcome.Learn(samples, nil)
	l.Replies = *form
}

// Ignoring learns the library again with a shorter list. form is for a library that has not learned
// its own.
func (l *Library) Ignoring(ignored *outcome.Ignored, form *outcome.Form) *Library {
	other := &Library{Form: form, Replies: l.Replies, Volatile: l.Volatile, FlowSteps: l.FlowSteps, Timed: l.Timed, Logs: l.Logs}
	for _, lesson := range l.lessons {
		var copies []*Reference
		for _, r := range lesson {
			copies = append(copies, new(*r))
		}
		learned := other.Learn(ignored, copies...)
		if lesson[0].Form == l.Form {
			other.Form = learned
		} else {
			other.VersionsForm = learned
		}
	}
	isLearned := slices.Concat(l.lessons...)
	for _, r := range l.all() {
		switch {
		case slices.Contains(isLearned, r):
		case r.Form == l.Form:
			other.AddKnown(new(*r))
		default:
			other.Add(r)
		}
	}
	return other
}

// all returns the references of all scenes. Those of one scene keep their order.
func (l *Library) all() []*Reference {
	return slices.Concat(slices.Collect(maps.Values(l.references))...)
}

// Knows reports whether the form has been learned from each record of a plain run.
func (l *Library) Knows(listing outcome.Listing) bool {
	var ends []*outcome.Snapshot
	for _, r := range l.all() {
		if r.Form == l.Form {
			ends = append(ends, r.Ends...)
		}
	}
	return l.Form.Apply(listing).IsAmong(ends)
}

// AddKnown adds a reference that needs no samples, since the form fits its state.
func (l *Library) AddKnown(r *Reference) {
	r.Ends = []*outcome.Snapshot{l.Form.Apply(r.Plain.State)}
	l.addIn(l.Form, r)
}

func (l *Library) addIn(form *outcome.Form, r *Reference) {
	r.Form = form
	r.Before = form.Apply(r.Plain.Before)
	r.Between = map[int]*outcome.Snapshot{}
	for steps, listing := range r.Plain.Between {
		r.Between[steps] = form.Apply(listing)
	}
	if race := r.Plain.Race; race != nil && race.Start.Records != nil && race.Alone.Records != nil {
		r.Start = form.Apply(race.Start)
		r.Alone = form.Apply(race.Alone)
		r.work[0] = filter(form.Compare(nil, r.Start, r.Alone), isWork).Subjects()
		r.work[1] = filter(form.Compare(nil, r.Alone, r.Ends[0]), isWork).Subjects()
	}
	l.Add(r)
}

// Add adds a reference from which no form is learned.
func (l *Library) Add(r *Reference) {
	if l.references == nil {
		l.references = map[scene.ID][]*Reference{}
	}
	l.references[r.ID] = append(l.references[r.ID], r)
}

// Usual returns the first order of a scene. It is nil if none has come to its end.
func (l *Library) Usual(id scene.ID) *Reference {
	if all := l.references[id]; len(all) > 0 {
		return all[0]
	}
	return nil
}

// HasPartialError reports whether some reference has got an error together with data.
func (l *Library) HasPartialError(id string) bool {
	return slices.ContainsFunc(l.all(), func(r *Reference) bool { return slices.Contains(r.Plain.PartialErrors, id) })
}

// HasRecord reports whether some reference ends with a record that matches.
func (l *Library) HasRecord(matches func(state.Record) bool) bool {
	return slices.ContainsFunc(l.all(), func(r *Reference) bool { return slices.ContainsFunc(r.Plain.State.Records, matches) })
}

// FormOf returns the form in which a scene is compared.
func (l *Library) FormOf(want scene.References) *outcome.Form {
	if want.Mixture != nil {
		return l.VersionsForm
	}
	return l.Form
}

// MayLeave reports whether the reference can end with a state.
func (r *Reference) MayLeave(listing outcome.Listing) bool {
	return len(r.nearestEnd(r.Form.Apply(listing))) == 0
}

// nearestEnd returns the smallest difference from the states that the reference can end with.
func (r *Reference) nearestEnd(got *outcome.Snapshot) outcome.Outcome {
	var all []outcome.Outcome
	for _, end := range r.Ends {
		all = append(all, r.Form.Compare(r.Before, end, got))
	}
	return smallest(all)
}

func smallest(all []outcome.Outcome) outcome.Outcome {
	if len(all) == 0 {
		return nil
	}
	return slices.MinFunc(all, func(a, b outcome.Outcome) int { return len(a) - len(b) })
}

// UsualAfter returns a test for the state that the reference has after so many steps, or nil.
func (r *Reference) UsualAfter(steps int) func(outcome.Listing) bool {
	want := r.Between[steps]
	if want == nil {
		return nil
	}
	return func(got outcome.Listing) bool { return len(r.Form.Compare(nil, want, r.Form.Apply(got))) == 0 }
}

// isNote reports whether a difference only records a request: in a log, or in a count of tries.
func isNote(d outcome.Difference, logs []string) bool {
	return d.IsTally() || slices.Contains(logs, d.Source)
}
