package check

// The service's data is the verdict: a run with a fault must leave the documents, and make the
// calls, of runs without faults. Package outcome compares them, as it does for an application.

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// What a run can do to a collection, a field or a call.
const (
	Lost    = "lost"
	Doubled = "doubled"
	Undone  = "undone"
	Changed = "changed"
	// Extra is a call that no run without faults makes.
	Extra = "extra"
)

// Reference is what one load leaves without faults. It never changes.
type Reference struct {
	q       *queue.Description
	runs    []*history.Run
	ignored *outcome.Ignored
	form    *outcome.Form
	want    *outcome.Snapshot
	// compared has the sources that have a record. unsteady has the sources in which even the runs
	// without faults differ. varying has those sources and the fields that differ, but for claimed.
	compared, unsteady, varying []string
	// claimed has what varies and only the queue writes, such as the name of the worker.
	claimed []string
	// due has the fields that have a date in the future.
	due     map[string]bool
	isBatch bool
}

// NewReference takes several runs. Real runs vary their IDs and times by themselves.
func NewReference(runs []*history.Run, ignored *outcome.Ignored, q *queue.Description) *Reference {
	r := &Reference{q: q, runs: runs, ignored: ignored, due: map[string]bool{}, isBatch: !q.IsOneJob(runs[0].Trace)}
	var samples []outcome.Sample
	for _, run := range runs {
		listing := r.listingOf(run.Data)
		samples = append(samples, outcome.Sample{Listing: listing, Axis: outcome.Random})
		for _, record := range listing.Records {
			r.compared = append(r.compared, record.Source)
		}
		for field, remaining := range run.Data.Due {
			r.due[field] = r.due[field] || remaining > time.Minute // an earlier date is only the last lease
		}
	}
	if q.Jobs != "" && !ignored.Has(q.Jobs) && !q.IsLeftOut(q.Jobs) { // its jobs may all be deleted
		r.compared = append(r.compared, q.Jobs)
	}
	samples[0].Axis = outcome.Plain
	form, learned := outcome.Learn([][]outcome.Sample{samples}, ignored)
	r.form = form
	r.want = learned[0].Ends[0]
	r.unsteady = learned[0].Varying
	slices.Sort(r.compared)
	r.compared = slices.DeleteFunc(slices.Compact(r.compared), func(source string) bool { return slices.Contains(r.unsteady, source) })
	for _, source := range r.unsteady {
		if r.isBookkeeping(source, q.MayVary(source)) {
			r.claimed = append(r.claimed, source)
		} else {
			r.varying = append(r.varying, source)
		}
	}
	_, _, fields := form.Normalized()
	for _, field := range fields {
		source := q.Jobs
		if q.IsRelayed {
			source = cmp.Or(SourceOf(field, slices.Concat(r.compared, r.unsteady)), source)
		}
		top := topField(source, field)
		if r.isBookkeeping(top, (q.Claimed[top] && !q.Results[top]) || q.MayVary(source)) {
			r.claimed = append(r.claimed, top)
		} else {
			r.varying = append(r.varying, field)
		}
	}
	return r
}

// listingOf leaves out the fields that idle workers keep changing, and the collections that the
// user has named.
func (r *Reference) listingOf(data history.Data) outcome.Listing {
	listing := outcome.Listing{Start: data.Start, Lasted: data.Lasted, Records: slices.Clone(data.Calls)}
	for _, stored := range data.Records {
		if r.q.IsLeftOut(stored.Source) || slices.Contains(r.ofRecovery(data), stored.Source) {
			continue
		}
		fields := map[string]json.RawMessage{}
		for name, value := range stored.Fields {
			if r.isBatch && r.q.Marks[stored.Source+"."+name] && value != `""` {
				value = `"a mark of its worker"`
			}
			if !r.q.Idle.Writes(&stored, name) {
				fields[name] = json.RawMessage(value)
			}
		}
		text, _ := json.Marshal(fields) // each value is JSON
		record := state.New(state.Document, stored.Source)
		record.Set("", string(text))
		listing.Records = append(listing.Records, record)
	}
	return listing
}

// ofRecovery names the sources that are left out because only the queue's recovery writes them.
func (r *Reference) ofRecovery(data history.Data) []string {
	return slices.DeleteFunc(slices.Clone(data.OfRecovery), func(source string) bool { return !r.isBookkeeping(source, true) })
}

// IsSteady reports whether the runs without faults are alike.
func (r *Reference) IsSteady() bool {
	isOfService := func(source string) bool { return slices.Contains(r.varying, source) }
	return !slices.ContainsFunc(r.unsteady, isOfService) && !slices.ContainsFunc(r.runs, func(run *history.Run) bool { return len(run.Trace.Work()) == 0 })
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
	kind string // such as Doubled
	how  outcome.Kind
	// subject is the source, or the field after its source.
	source, subject string
	line            string
	diff            []string
	risesByOne      bool
}

func (h harm) isMissing() bool { return h.kind == Lost || h.kind == Undone }

// compare has a harm for each field that differs, so that accepting one hides no other.
func (r *Reference) compare(data history.Data) (harms []harm) {
	for _, d := range r.form.Compare(nil, r.want, r.form.Apply(r.listingOf(data))) {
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
		for _, f := range fields {
			h := harm{kind: harmOf(f.Difference), how: f.Kind, source: d.Source, subject: f.Subject, line: f.Line, diff: f.Diff, risesByOne: f.RisesByOne}
			if kind := ofSubtraction[f.Kind]; kind != "" && r.q.Lowers(f.Subject) {
				h.kind = kind
				h.risesByOne = false
			}
			harms = append(harms, h)
		}
	}
	return withCauses(harms, data)
}

// ofSubtraction has the harms to a number that a job lowers, such as a stock.
var ofSubtraction = map[outcome.Kind]string{outcome.Higher: Lost, outcome.Lower: Doubled}

// harmOfRecord sorts a document or a call that is missing or extra. A further document in the queue
// is a job or a lock that was not deleted, unless the workers add jobs there.
func (r *Reference) harmOfRecord(d outcome.Difference) harm {
	source := cmp.Or(d.Source, d.Subject)
	h := harm{kind: harmOf(d), how: d.Kind, source: source, subject: source, line: d.Line, diff: d.Diff}
	switch {
	case d.IsCall && h.kind == Doubled && !slices.Contains(r.compared, source):
		h.kind = Extra
		h.line = "no run without faults makes this call"
	case d.Kind == outcome.HasAnother && r.q.Has(source) && r.addsJobsTo(source):
		h.kind = Doubled
	case d.Kind == outcome.HasAnother && r.q.Has(source):
		h.kind = Undone
	}
	return h
}

// addsJobsTo reports whether a handler adds documents where the publisher does.
func (r *Reference) addsJobsTo(source string) bool {
	return r.q.IsPublished(source) && slices.ContainsFunc(r.q.Life, func(s history.Step) bool { return s.Collection == source && s.Creates })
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

// IsComplete reports whether the data lacks nothing that more time could bring.
func (r *Reference) IsComplete(data history.Data) bool {
	return !slices.ContainsFunc(r.compare(data), func(h harm) bool { return h.isMissing() && !r.mayExcuse(h) })
}

// dueLater returns a field by which an unfinished job still waits for its next attempt, or "".
func (r *Reference) dueLater(data history.Data) string {
	for _, field := range slices.Sorted(maps.Keys(data.Due)) {
		if !r.due[field] && !r.IsComplete(data) {
			return field
		}
	}
	return ""
}

// SourceOf returns the collection or the call that a subject belongs to, or "".
func SourceOf(subject string, sources []string) (source string) {
	for _, each := range sources {
		if IsWithin(subject, each) && len(each) > len(source) {
			source = each
		}
	}
	return source
}

// IsWithin reports whether a subject is a source or a field, or a part of it.
func IsWithin(subject, whole string) bool {
	return subject == whole || strings.HasPrefix(subject, whole+".")
}
