package queue

// A queue on Redis or PostgreSQL. Its polls do not say which sources they read, and one of its
// steps writes several. So its sources are those that a poll writes as it takes a job, and those
// that are written together with them before the handler begins. What the job's end writes beside
// them is only linked: it may be the service's data, in the same transaction, and is compared.

import (
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

func (d *Description) learnRelayed(work history.Trace) {
	d.elements = map[string]bool{}
	d.polls = maps.Clone(d.polls)
	for _, step := range work {
		for _, c := range step.Changed {
			d.elements[c.Source] = c.IsElement
		}
		if d.polls[step.Request] {
			d.polls[step.Name] = true
		}
	}
	transient := slices.DeleteFunc(transientSources(work), d.IsPublished)
	own := d.Given.or(keyJobs, d.proposeSources(work, transient))
	d.Tallies = slices.DeleteFunc(slices.Clone(own), func(source string) bool { return slices.Contains(transient, source) || !d.isTally(source, work) })
	d.Locks = d.Given.or(keyLocks, slices.DeleteFunc(transient, func(source string) bool { return slices.Contains(own, source) }))
	d.Collections = withOnce(slices.Clone(own), d.Locks...)
	d.structures = map[string]bool{}
	d.Jobs = ""
	for _, source := range own {
		d.structures[source] = d.elements[source] || !d.published[source]
		isBetter := (d.structures[d.Jobs] && !d.structures[source]) || slices.Contains(d.Tallies, d.Jobs)
		if d.published[source] && (d.Jobs == "" || (isBetter && !slices.Contains(d.Tallies, source))) {
			d.Jobs = source
		}
	}
	d.Tallies = slices.DeleteFunc(d.Tallies, func(source string) bool { return source == d.Jobs })
	for _, source := range d.Idle.Sources { // such as a register of all clients of the queue
		if _, isOfJob := d.elements[source]; d.published[source] && !isOfJob {
			d.Collections = withOnce(d.Collections, source)
			d.structures[source] = true
		}
	}
	d.linked = map[string]bool{}
	for i := range work {
		step := &work[i]
		d.Place(step)
		for _, source := range step.Sources() {
			switch {
			case d.Given.isNamed(source):
				d.Collections = withOnce(d.Collections, source)
			case d.Has(step.Collection) && !d.Has(source):
				d.linked[source] = true
			}
		}
	}
	slices.Sort(d.Collections)
	d.Life = work
	d.learnEffects(work)
	d.learnClaimAndEnd(work)
	if !slices.Contains(d.Ends, d.Finish) {
		d.Finish = ""
	}
	if d.Finish == "" && len(d.Ends) > 0 {
		d.Finish = d.Ends[len(d.Ends)-1]
	}
	// A handler without an effect of its own may write its rows in the transaction of the job's
	// end.
	isOfService := func(source string) bool { return d.linked[source] && !d.elements[source] }
	if i := slices.IndexFunc(work, func(s history.Step) bool { return slices.ContainsFunc(s.Sources(), isOfService) }); i >= 0 && d.LastEffect == "" {
		d.Starts = d.Given.or(keyHandler, []string{work[i].Name})
		d.LastEffect = work[i].Name
	}
}

// isTally takes a source that is written as a job is taken, and not deleted again. A lock is not
// one, since its record exists before, and a later step gives it back.
func (d *Description) isTally(source string, work history.Trace) bool {
	_, isPlaced := d.Given.Bookkeeping()
	if isPlaced || d.Given.isNamed(source) || slices.Contains(d.Idle.Sources, source) {
		return false
	}
	var changes []history.Change
	for _, step := range work {
		if i := slices.IndexFunc(step.Changed, func(c history.Change) bool { return c.Source == source }); i >= 0 {
			changes = append(changes, step.Changed[i])
		}
	}
	if d.published[source] { // as a wallet or a stock is
		return len(changes) == 1 && len(changes[0].Moves) > 0 && !changes[0].IsElement
	}
	return len(changes) == 1 || (len(changes) > 1 && changes[0].Creates)
}

// transientSources finds those in which a job creates a record, and deletes it again.
func transientSources(work history.Trace) (sources []string) {
	created := map[history.RecordID]bool{}
	for _, step := range work {
		for _, c := range step.Changed {
			if c.Deletes && created[c.RecordID] {
				sources = withOnce(sources, c.Source)
			}
			created[c.RecordID] = created[c.RecordID] || c.Creates
		}
	}
	return sources
}

// proposeSources returns the queue's. The handler begins with a call, or with a write that nothing
// links to the queue, and at the latest in the queue's last step.
func (d *Description) proposeSources(work history.Trace, transient []string) []string {
	taken := d.polledSources(work)
	if len(taken) == 0 { // the workers read before they write, so any write may be the handler's
		for i := 0; i < len(work) && len(taken) == 0; i++ {
			taken = d.publishedSources(&work[i])
		}
		return taken
	}
	reached := linkedTo(taken, work)
	handler := slices.IndexFunc(work, func(s history.Step) bool { return !writesAny(&s, reached) && !writesAny(&s, transient) })
	last := len(work) - 1
	for last > 0 && (!writesAny(&work[last], reached) || d.polls[work[last].Request]) {
		last--
	}
	return linkedTo(taken, work[:max(0, min(handler, last))])
}

// polledSources returns what the polls among a job's steps write. After a call, or in the last
// step, the handler may have joined that transaction.
func (d *Description) polledSources(work history.Trace) (sources []string) {
	hasCalled := false
	for i, step := range work {
		hasCalled = hasCalled || step.Kind == history.Call
		switch {
		case !d.polls[step.Request]:
		case hasCalled || i == len(work)-1:
			sources = withOnce(sources, d.publishedSources(&step)...)
		default:
			sources = withOnce(sources, step.Sources()...)
		}
	}
	return sources
}

// publishedSources returns the published sources that may be the queue's in a step that may be the
// handler's: rows, which are compared anyway, and elements that it removes.
func (d *Description) publishedSources(step *history.Step) (sources []string) {
	for _, c := range step.Changed {
		if d.published[c.Source] && (c.Deletes || !c.IsElement) {
			sources = withOnce(sources, c.Source)
		}
	}
	return sources
}

// linkedTo adds to some sources all that are written in one step with any of them, and so on.
func linkedTo(sources []string, steps history.Trace) []string {
	sources = slices.Clone(sources)
	for count := 0; count < len(sources); {
		count = len(sources)
		for _, step := range steps {
			if writesAny(&step, sources) {
				sources = withOnce(sources, step.Sources()...)
			}
		}
	}
	return sources
}

func writesAny(step *history.Step, sources []string) bool {
	return slices.ContainsFunc(step.Changed, func(c history.Change) bool { return slices.Contains(sources, c.Source) })
}

// Place chooses the Collection of a request among the sources that it has changed: Jobs, or else
// another of the queue, or else the first.
func (d *Description) Place(step *history.Step) {
	if step.Request == "" || len(step.Changed) == 0 {
		return
	}
	step.Collection = step.Changed[0].Source
	for _, c := range step.Changed {
		if c.Source == d.Jobs || (d.Has(c.Source) && !d.Has(step.Collection)) {
			step.Collection = c.Source
		}
	}
}

// IsLinked reports whether a source is not the queue's, but is written in a step of the queue.
func (d *Description) IsLinked(source string) bool { return d.linked[source] }

// MayVary reports whether a source is a list or a counter that only the queue's steps write. It may
// then have the name of a worker, or a duration.
func (d *Description) MayVary(source string) bool {
	isOfHandler := func(s history.Step) bool { return d.IsEffect(&s) && slices.Contains(s.Sources(), source) }
	return d.linked[source] && d.elements[source] && !slices.ContainsFunc(d.Life, isOfHandler)
}

// IsUsual reports whether the publisher or a job without faults writes a source.
func (d *Description) IsUsual(source string) bool {
	_, isWritten := d.elements[source]
	return isWritten || d.published[source]
}

// claimRequests returns the signatures of the claims.
func (d *Description) claimRequests() (signatures []string) {
	for _, step := range d.Life {
		if d.IsClaim(step.Name) {
			signatures = append(signatures, step.Request)
		}
	}
	return signatures
}
