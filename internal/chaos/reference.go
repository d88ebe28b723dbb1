package chaos

// The service's data is the verdict: a run with a fault must leave the documents, and make the
// calls, of runs without faults. Package outcome compares them, as it does for an application.

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/reports"
)

// What a run can do to a collection, a field or a call.
const (
	lost    = "lost"
	doubled = "doubled"
	undone  = "undone"
	changed = "changed"
)

// inCollection joins one of those with its subject, in the name of a check.
const inCollection = " in "

const dataStatement = "The service's documents and calls are those of a run without a fault, apart from IDs and times."

// reference is what one load leaves without faults.
type reference struct {
	form *outcome.Form
	want *outcome.Snapshot
	life *player.Life
	// unsteady has the sources in which even the runs without faults differ.
	unsteady []string
	// stored has the sources that have a record, and due the fields that have a date in the future.
	stored, due map[string]bool
	// counters has the fields in which the queue counts attempts. See learnCounters.
	counters *sync.Map
}

// newReference takes the data of several runs. Real runs vary their IDs and times by themselves.
func newReference(runs []player.Data, ignored *outcome.Ignored, life *player.Life) *reference {
	r := &reference{life: life, stored: map[string]bool{}, due: map[string]bool{}, counters: &sync.Map{}}
	var samples []outcome.Sample
	for _, run := range runs {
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

func (r *reference) compared(data player.Data) outcome.Listing {
	listing := data.Listing
	listing.Records = slices.DeleteFunc(slices.Clone(listing.Records), func(record state.Record) bool {
		return slices.Contains(r.life.LeftOut, record.Source)
	})
	return listing
}

// unchecked names the sources and fields that differ without a fault. ofQueue has the fields that
// only a claim writes, such as the name of the worker.
func (r *reference) unchecked() (names, ofQueue []string) {
	_, _, fields := r.form.Normalized()
	for _, field := range fields {
		i := slices.IndexFunc(r.life.Queue, func(collection string) bool { return strings.HasPrefix(field, collection+".") })
		if i >= 0 && r.life.Claimed[topField(r.life.Queue[i], field)] && !r.life.Results[topField(r.life.Queue[i], field)] {
			ofQueue = append(ofQueue, field)
		} else {
			names = append(names, field)
		}
	}
	return append(names, r.unsteady...), ofQueue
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
	// hasFurtherItem says that the field is a list that has grown.
	hasFurtherItem bool
	risesByOne     bool
}

func (h harm) isMissing() bool { return h.kind == lost || h.kind == undone }

// compare has a harm for each field that differs, so that accepting one hides no other.
func (r *reference) compare(data player.Data) (harms []harm) {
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
	return harms
}

// harmOfRecord sorts a document or a call that is missing or extra. A further document in the queue
// is a job that was not deleted, if the reference has none. Otherwise it records an attempt, unless
// handlers add jobs there.
func (r *reference) harmOfRecord(d outcome.Difference) harm {
	source := cmp.Or(d.Source, d.Subject)
	h := harm{kind: harmOf(d), source: source, subject: source, line: d.Line, diff: d.Diff}
	if d.Kind == outcome.HasAnother && slices.Contains(r.life.Queue, source) {
		if slices.Contains(r.life.FollowUps, source) && r.stored[source] {
			h.kind = doubled
			return h
		}
		h.isOfAttempts = r.stored[source]
		h.kind = undone
	}
	return h
}

// harmOfField sorts a field that differs. A queue notes errors and retries in fields of the job
// that a run without faults never writes.
func (r *reference) harmOfField(source string, field outcome.FieldChange) harm {
	h := harm{kind: harmOf(field.Difference), source: source, subject: field.Subject, line: field.Line, diff: field.Diff}
	if !slices.Contains(r.life.Queue, source) {
		return h
	}
	h.hasFurtherItem = field.Kind == outcome.HasAnother
	h.risesByOne = field.RisesByOne
	top := topField(source, field.Subject)
	isNote := field.RisesByOne || slices.Contains([]outcome.Kind{outcome.IsSet, outcome.Later, outcome.HasAnother}, field.Kind)
	_, isCounter := r.counters.Load(top)
	h.isOfAttempts = isCounter || (isNote && !r.life.Results[top])
	return h
}

// learnCounters takes a run whose worker has died right after its claim, and reports whether it is
// complete. The handler has then run once, so what has grown in the queue's documents counts
// attempts, and no work.
func (r *reference) learnCounters(control player.Data) (isComplete bool) {
	harms := slices.DeleteFunc(r.compare(control), func(h harm) bool {
		return h.subject == h.source || !slices.Contains(r.life.Queue, h.source)
	})
	for _, h := range harms { // a list of attempts differs in its first item too
		if h.hasFurtherItem {
			r.counters.Store(topField(h.source, h.subject), true)
		}
	}
	if !r.isComplete(control) {
		return false
	}
	for _, h := range harms {
		r.counters.Store(topField(h.source, h.subject), true)
	}
	return true
}

// learnLateCounters takes a run whose worker has died at its handler's first effect. A field of the
// queue that is one higher there counts attempts too, although the claim does not write it.
func (r *reference) learnLateCounters(control player.Data) {
	for _, h := range r.compare(control) {
		if h.risesByOne {
			r.counters.Store(topField(h.source, h.subject), true)
		}
	}
}

// isComplete reports whether the data lacks nothing that more time could bring.
func (r *reference) isComplete(data player.Data) bool {
	return !slices.ContainsFunc(r.compare(data), func(h harm) bool { return h.isMissing() && !h.isOfAttempts })
}

// dueLater returns a field by which a job still waits for its next attempt, or "".
func (r *reference) dueLater(data player.Data) string {
	for _, field := range slices.Sorted(maps.Keys(data.Due)) {
		if strings.HasPrefix(field, r.life.Collection+".") && !r.due[field] {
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
		return lost
	case d.Class == outcome.Doubled || d.Kind == outcome.Higher:
		return doubled
	case d.Kind == outcome.NotSet || d.Kind == outcome.OtherWord:
		return undone
	}
	return changed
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
			checks = append(checks, reports.Check{Name: name, Statement: dataStatement})
		}
		checks[i].Violations = append(checks[i].Violations, reports.Violation{What: h.line, Story: strings.Join(h.diff, "\n")})
	}
	if len(checks) == 0 {
		return []reports.Check{{Name: sameData, Statement: dataStatement}}
	}
	return checks
}

// sameData names the check that passes if nothing has come to harm.
const sameData = "same data"

// splitHarm is the inverse of the name of a failed check of the data.
func splitHarm(check *reports.Check) (kind, subject string, ok bool) {
	if check.Statement != dataStatement {
		return "", "", false
	}
	return strings.Cut(check.Name, inCollection)
}

// isWithin reports whether a subject is a source or a field, or a part of it.
func isWithin(subject, whole string) bool {
	return subject == whole || strings.HasPrefix(subject, whole+".")
}
