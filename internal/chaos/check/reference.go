package check

// The service's data is the verdict: a run with a fault must leave the documents, and make the
// calls, of runs without faults. Package outcome compares them, as it does for an application.

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/reports"
)

// What a run can do to a collection, a field or a call.
const (
	Lost    = "lost"
	Doubled = "doubled"
	Undone  = "undone"
	Changed = "changed"
)

// inCollection joins one of those with its subject, in the name of a check.
const inCollection = " in "

// DataStatement is that of each check of the data.
const DataStatement = "The service's documents and calls are those of a run without a fault, apart from IDs and times."

// Reference is what one load leaves without faults.
type Reference struct {
	form *outcome.Form
	want *outcome.Snapshot
	q    *queue.Description
	// unsteady has the sources in which even the runs without faults differ.
	unsteady []string
	// stored has the sources that have a record, and due the fields that have a date in the future.
	stored, due map[string]bool
	// counters has the fields in which the queue counts attempts, and the collections whose locks
	// expire. See LearnCounters.
	counters *history.Names
	// handlerSteps is how many calls and writes the handlers make.
	handlerSteps int
}

// NewReference takes several runs. Real runs vary their IDs and times by themselves.
// The references of one service share their counters.
func NewReference(runs []*history.Run, ignored *outcome.Ignored, q *queue.Description, counters *history.Names) *Reference {
	r := &Reference{q: q, stored: map[string]bool{}, due: map[string]bool{}, counters: counters}
	var samples []outcome.Sample
	for _, each := range runs {
		run := each.Data
		r.handlerSteps = max(r.handlerSteps, q.HandlerSteps(each.Trace))
		samples = append(samples, outcome.Sample{Listing: r.compared(run), Axis: outcome.Random})
		for _, record := range run.Records {
			r.stored[record.Source] = true
		}
		for field, remaining := range run.Due {
			r.due[field] = r.due[field] || remaining > time.Minute // an earlier date is only the last lease
		}
	}
	samples[0].Axis = outcome.Plain
	form, learned := outcome.Learn([][]outcome.Sample{samples}, ignored)
	r.form = form
	r.want = learned[0].Ends[0]
	r.unsteady = learned[0].Varying
	return r
}

func (r *Reference) compared(data history.Data) outcome.Listing {
	listing := data.Listing
	listing.Records = slices.DeleteFunc(slices.Clone(listing.Records), func(record state.Record) bool {
		return r.q.IsLeftOut(record.Source)
	})
	return listing
}

// Unchecked names the sources and fields that differ without a fault. ofQueue has the fields that
// only a claim writes, such as the name of the worker.
func (r *Reference) Unchecked() (names, ofQueue []string) {
	_, _, fields := r.form.Normalized()
	for _, field := range fields {
		top := topField(r.q.Jobs, field)
		if strings.HasPrefix(field, r.q.Jobs+".") && r.isBookkeeping(top, r.q.Claimed[top] && !r.q.Results[top]) {
			ofQueue = append(ofQueue, top)
		} else {
			names = append(names, field)
		}
	}
	return append(names, r.unsteady...), ofQueue
}

// isBookkeeping returns the user's word on an entry, or else a proposal.
func (r *Reference) isBookkeeping(entry string, proposal bool) bool {
	if given, ok := r.q.Given.Bookkeeping(); ok {
		return slices.Contains(given, entry)
	}
	return proposal
}

// IsSteady reports whether the runs without faults are alike in each source.
func (r *Reference) IsSteady() bool { return len(r.unsteady) == 0 }

// Compared returns the sources among some that can be compared.
func (r *Reference) Compared(sources []string) []string {
	return slices.DeleteFunc(slices.Clone(sources), func(name string) bool {
		return slices.Contains(r.unsteady, name) || r.q.IsLeftOut(name)
	})
}

// Differing names the fields, collections and calls in which some data differs from the reference.
func (r *Reference) Differing(data history.Data) (subjects []string) {
	for _, h := range r.compare(data) {
		subjects = append(subjects, h.subject)
	}
	return subjects
}

// topField cuts the name of a nested field down to its collection and its first part.
func topField(collection, name string) string {
	path := strings.TrimPrefix(name, collection+".")
	if end := strings.IndexAny(path, ".["); end >= 0 {
		path = path[:end]
	}
	return collection + "." + path
}

// harm is one difference from the reference.
type harm struct {
	kind string // such as doubled
	// subject is the source, or the field after its source.
	source, subject string
	line            string
	diff            []string
	// isOfAttempts says that it is only the queue's record of a further attempt.
	isOfAttempts bool
	// isOfLock says that it is a dead worker's lock, which holds up no other worker.
	isOfLock bool
	// hasFurtherItem says that the field is a list that has grown.
	hasFurtherItem bool
	risesByOne     bool
}

// entry names the harm as the bookkeeping of a queue's description does.
func (h harm) entry() string {
	if h.isOfLock {
		return h.source
	}
	if h.subject == h.source {
		return "further documents in " + h.source
	}
	return topField(h.source, h.subject)
}

func (h harm) isMissing() bool { return h.kind == Lost || h.kind == Undone }

// compare has a harm for each field that differs, so that accepting one hides no other.
func (r *Reference) compare(data history.Data) (harms []harm) {
	for _, d := range r.form.Compare(nil, r.want, r.form.Apply(r.compared(data))) {
		if slices.Contains(r.unsteady, d.Source) {
			continue
		}
		var fields []outcome.FieldChange
		for _, record := range d.Records {
			fields = append(fields, record.ByField...)
		}
		if len(fields) == 0 || d.IsCall {
			harms = append(harms, r.harmOfRecord(d))
			continue
		}
		for _, field := range fields {
			harms = append(harms, r.harmOfField(d.Source, field))
		}
	}
	for i, h := range harms {
		if h.kind != Doubled && slices.Contains(r.q.Locks, h.source) && r.isBookkeeping(h.source, r.counters.Has(h.source)) {
			harms[i].isOfLock = true
			harms[i].isOfAttempts = true
		}
	}
	return harms
}

// harmOfRecord sorts a document or a call that is missing or extra. A further document in the queue
// is a job that was not deleted, if the reference has none. Otherwise it records an attempt, unless
// handlers add jobs there.
func (r *Reference) harmOfRecord(d outcome.Difference) harm {
	source := cmp.Or(d.Source, d.Subject)
	h := harm{kind: harmOf(d), source: source, subject: source, line: d.Line, diff: d.Diff}
	if d.Kind == outcome.HasAnother && r.q.Has(source) {
		if slices.Contains(r.q.FollowUps, source) && r.stored[source] {
			h.kind = Doubled
			return h
		}
		h.isOfAttempts = r.isBookkeeping(h.entry(), r.stored[source])
		h.kind = Undone
	}
	return h
}

// harmOfField sorts a field that differs. A queue notes errors and retries in fields of the job
// that a run without faults never writes, and an archive keeps them.
func (r *Reference) harmOfField(source string, field outcome.FieldChange) harm {
	h := harm{kind: harmOf(field.Difference), source: source, subject: field.Subject, line: field.Line, diff: field.Diff}
	h.hasFurtherItem = field.Kind == outcome.HasAnother
	h.risesByOne = field.RisesByOne
	top := topField(source, field.Subject)
	isNote := field.Kind == outcome.IsSet && slices.Contains(r.q.Archives, source)
	if r.q.Has(source) {
		isNote = field.RisesByOne || slices.Contains([]outcome.Kind{outcome.IsSet, outcome.Later, outcome.HasAnother}, field.Kind)
	}
	h.isOfAttempts = r.isBookkeeping(top, r.counters.Has(top) || (isNote && !r.q.Results[top]))
	return h
}

// LearnCounters takes a run whose worker has died right after its claim, and reports whether it is
// complete. The handler has then run once, so what has grown in the queue's documents counts
// attempts, and no work. The locks that the worker held have been taken over, so such a lock may be
// left behind.
func (r *Reference) LearnCounters(control history.Data) (complete bool) {
	harms := slices.DeleteFunc(r.compare(control), func(h harm) bool { return !r.mayCountAttempts(h) })
	for _, h := range harms { // a list of attempts differs in its first item too
		if h.hasFurtherItem {
			r.counters.Add(h.entry())
		}
	}
	if !r.IsComplete(control) {
		return false
	}
	for _, h := range harms {
		r.counters.Add(h.entry())
	}
	r.counters.Add(r.q.HeldLocks...)
	return true
}

// LearnLateCounters takes a run whose worker has died at its handler's first effect. A field of the
// queue that is one higher there counts attempts too, although the claim does not write it.
func (r *Reference) LearnLateCounters(control history.Data) {
	for _, h := range r.compare(control) {
		if h.risesByOne && r.mayCountAttempts(h) {
			r.counters.Add(h.entry())
		}
	}
}

// mayCountAttempts takes a harm of a control run. A field outside the queue may be a copy of the
// counter, as in a log, unless the user has placed the crash behind a write to it.
func (r *Reference) mayCountAttempts(h harm) bool {
	return h.subject != h.source && (r.q.Has(h.source) || (h.risesByOne && !r.q.Given.PlacesControls()))
}

// IsComplete reports whether the data lacks nothing that more time could bring.
func (r *Reference) IsComplete(data history.Data) bool {
	return !slices.ContainsFunc(r.compare(data), func(h harm) bool { return h.isMissing() && !h.isOfAttempts })
}

// DueLater returns a field by which a job still waits for its next attempt, or "".
func (r *Reference) DueLater(data history.Data) string {
	for _, field := range slices.Sorted(maps.Keys(data.Due)) {
		if strings.HasPrefix(field, r.q.Jobs+".") && !r.due[field] {
			return field
		}
	}
	return ""
}

// harmOf sorts a difference. A counter that is higher has had an update twice, and a status that
// has another word has not had its last one.
func harmOf(d outcome.Difference) string {
	switch {
	case d.Class == outcome.Missing || d.Kind == outcome.Lower:
		return Lost
	case d.Class == outcome.Doubled || d.Kind == outcome.Higher:
		return Doubled
	case d.Kind == outcome.NotSet || d.Kind == outcome.OtherWord:
		return Undone
	}
	return Changed
}

// dataChecks returns a failed check for each kind of harm in each subject, or else one that has
// passed.
func dataChecks(harms []harm) (checks []reports.Check) {
	for _, h := range harms {
		if h.isOfAttempts {
			continue
		}
		name := h.kind + inCollection + h.subject
		i := slices.IndexFunc(checks, func(c reports.Check) bool { return c.Name == name })
		if i < 0 {
			i = len(checks)
			checks = append(checks, reports.Check{Name: name, Statement: DataStatement})
		}
		checks[i].Violations = append(checks[i].Violations, reports.Violation{What: h.line, Story: strings.Join(h.diff, "\n")})
	}
	if len(checks) == 0 {
		return []reports.Check{{Name: sameData, Statement: DataStatement}}
	}
	return checks
}

// sameData names the check that passes if nothing has come to harm.
const sameData = "same data"

// SplitHarm is the inverse of the name of a failed check of the data.
func SplitHarm(check *reports.Check) (kind, subject string, ok bool) {
	if check.Statement != DataStatement {
		return "", "", false
	}
	return strings.Cut(check.Name, inCollection)
}

// IsWithin reports whether a subject is a source or a field, or a part of it.
func IsWithin(subject, whole string) bool {
	return subject == whole || strings.HasPrefix(subject, whole+".")
}
