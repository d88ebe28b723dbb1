package queue

// The life of a job, as runs without faults show it: a claim, a handler, and an end.

import (
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

// WithLife returns a copy with what some runs without faults show, each with one event in each
// topic. isOfProtocol knows the collections of the built-in description. An error is about the
// user's corrections.
func (d Description) WithLife(runs []*history.Run, isOfProtocol func(collection string) bool) (*Description, error) {
	trace := runs[0].Trace
	work := slices.DeleteFunc(trace.Work(), func(step history.Step) bool {
		return slices.ContainsFunc(runs, func(run *history.Run) bool { return run.Trace.CountOf(step.Name) == 0 })
	})
	d.HasLife = true
	d.published = map[string]bool{}
	d.publications = publicationsOf(trace)
	for _, step := range trace {
		if step.Process == history.Publisher && step.Changes {
			for _, source := range step.Sources() {
				d.published[source] = true
			}
		}
	}
	d.Starts = nil
	first := slices.IndexFunc(work, func(step history.Step) bool { return step.Kind == history.Command })
	d.IsRelayed = !d.IsProtocol() && first >= 0 && work[first].Request != ""
	switch {
	case d.IsProtocol():
		d.learnProtocol(trace, work, isOfProtocol)
	case d.IsRelayed:
		d.learnRelayed(work)
	default:
		d.learnCollections(work)
		d.learnEffects(work)
		d.learnClaimAndEnd(work)
	}
	var counter AttemptCounter
	for _, step := range work {
		counter.Observe(&d, step.Process, &step)
	}
	d.Attempts = counter.Started
	d.learnFields()
	d.learnMarks(runs)
	d.Renewal = 0
	for i := 1; i < len(d.Life) && d.Renewal == 0; i++ {
		if d.Life[i].Name == d.Life[i-1].Name && d.Renews(&d.Life[i]) {
			d.Renewal = d.Life[i].At - d.Life[i-1].At
		}
	}
	d.Takes = 0
	for _, run := range runs {
		d.Watches = d.Watches || run.Watches
		if work := run.Trace.Work(); len(work) > 0 {
			d.Takes = max(d.Takes, work[len(work)-1].At-work[0].At)
		}
	}
	return &d, d.Given.check(trace)
}

// publicationsOf counts the records that the publisher has created.
func publicationsOf(trace history.Trace) (count int) {
	for _, step := range trace {
		for _, c := range step.Changed {
			if step.Process == history.Publisher && c.Creates {
				count++
			}
		}
	}
	return count
}

// IsOneJob reports whether a run without faults has no more records published, and no more effects,
// than one of a single job.
func (d *Description) IsOneJob(trace history.Trace) bool {
	work := trace.Work()
	isRepeated := func(step history.Step) bool {
		return d.IsEffect(&step) && work.CountOf(step.Name) > d.Life.CountOf(step.Name)
	}
	return publicationsOf(trace) <= d.publications && !slices.ContainsFunc(d.Life, isRepeated)
}

// learnProtocol adds to the built-in description the collections, the polls and the handler.
func (d *Description) learnProtocol(trace, work history.Trace, isOfProtocol func(collection string) bool) {
	d.Collections = nil
	d.polls = maps.Collect(maps.All(d.polls))
	counts := map[[2]string]int{} // by process and command
	for _, step := range trace {
		if isOfProtocol(step.Collection) {
			d.Collections = withOnce(d.Collections, step.Collection)
		}
		if step.Kind != history.Command || step.Changes || step.Process == history.Publisher {
			continue
		}
		sent := [2]string{step.Process, step.Name}
		counts[sent]++
		if counts[sent] >= minPolls {
			d.polls[step.Name] = true
		}
	}
	d.Life = slices.DeleteFunc(slices.Clone(work), func(step history.Step) bool { return isOfProtocol(step.Collection) })
	d.learnEffects(d.Life)
}

// learnCollections finds the queue's. That idle workers poll one is not enough, since a metric may
// count the ledger. A job must begin there, be published there and then changed, or be moved there.
func (d *Description) learnCollections(work history.Trace) {
	var jobs, others []string
	created := map[history.RecordID]bool{}
	hasPublished := false
	for i, step := range work {
		isMoved := slices.ContainsFunc(step.Changed, func(c history.Change) bool { return created[c.RecordID] })
		isPublished := d.published[step.Collection] && !hasPublished
		if slices.Contains(d.polled, step.Collection) && (i == 0 || isPublished || isMoved) {
			jobs = withOnce(jobs, step.Collection)
			hasPublished = hasPublished || isPublished
		}
		for _, c := range step.Changed {
			created[c.RecordID] = created[c.RecordID] || c.Creates
		}
		isGiven := slices.Contains(d.Given.lists[keyClaim], step.Name) || slices.Contains(d.Given.lists[keyEnd], step.Name)
		if isGiven || d.Given.isNamed(step.Collection) {
			others = withOnce(others, step.Collection)
		}
	}
	for _, collection := range d.polled {
		if d.published[collection] && !hasPublished { // as in a log, whose consumers change nothing
			jobs = withOnce(jobs, collection)
		}
	}
	d.Locks = d.Given.or(keyLocks, d.proposeLocks(work))
	jobs = d.Given.or(keyJobs, slices.DeleteFunc(jobs, func(collection string) bool { return slices.Contains(d.Locks, collection) }))
	d.Jobs = ""
	if len(jobs) > 0 {
		d.Jobs = jobs[0]
	}
	d.Collections = withOnce(jobs, slices.Concat(d.Locks, others)...)
	slices.Sort(d.Collections)
	d.Life = work
}

// proposeLocks finds the collections in which a worker takes a document and gives it up again. It
// either creates and deletes that document, or writes it before and after all else, the job's own
// changes among them.
func (d *Description) proposeLocks(work history.Trace) (locks []string) {
	changesJob := slices.ContainsFunc(work, func(step history.Step) bool { return d.published[step.Collection] })
	for i, taken := range work {
		if taken.Collection == "" || d.published[taken.Collection] {
			continue
		}
		for k := i + 2; k < len(work); k++ {
			enclosesAll := i == 0 && k == len(work)-1 && changesJob
			if work[k].Collection == taken.Collection && ((taken.Creates && work[k].Deletes) || enclosesAll) {
				locks = withOnce(locks, taken.Collection)
			}
		}
	}
	return locks
}

func (d *Description) learnEffects(work history.Trace) {
	var first []string
	d.LastEffect = ""
	for _, step := range work {
		if !d.IsEffect(&step) {
			continue
		}
		if first == nil {
			first = []string{step.Name}
		}
		d.LastEffect = step.Name
		d.Posts = d.Posts || step.Name == history.HandlerCall
	}
	d.Starts = d.Given.or(keyHandler, first)
}

// learnClaimAndEnd takes the last poll before the handler for the claim, or else the first write.
// The ends follow the handler, apart from a heartbeat, which comes more often than the claim.
func (d *Description) learnClaimAndEnd(work history.Trace) {
	var claims, ends []string
	for _, step := range work {
		if d.IsEffect(&step) {
			break
		}
		if claims == nil || (d.IsPoll(step.Name) && len(d.Starts) > 0 && (!d.IsRelayed || step.Collection == d.Jobs)) {
			claims = []string{step.Name}
		}
	}
	d.Claims = d.Given.or(keyClaim, claims)
	d.Finish = ""
	for _, step := range work {
		isHeartbeat := len(d.Claims) > 0 && work.CountOf(step.Name) > work.CountOf(d.Claims[0])
		switch {
		case d.IsEffect(&step):
			ends = nil
		case d.IsClaim(step.Name) || isHeartbeat || (d.IsLeftOut(step.Collection) && !d.structures[step.Collection]):
		case d.IsRelayed && d.IsPoll(step.Name):
		case step.Collection == d.Jobs && !step.Creates:
			d.Finish = step.Name
			fallthrough
		default:
			ends = withOnce(ends, step.Name)
		}
	}
	d.Ends = d.Given.or(keyEnd, ends)
}

func (d *Description) learnFields() {
	d.Claimed, d.Final, d.Results = map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, step := range d.Life {
		for _, c := range step.Changed {
			for _, field := range c.Fields {
				name := c.Source + "." + field
				d.Claimed[name] = d.Claimed[name] || d.IsClaim(step.Name)
				d.Results[name] = d.Results[name] || !d.IsClaim(step.Name)
				d.Final[name] = d.Final[name] || step.Name == d.Finish
			}
		}
	}
}

func (d *Description) learnMarks(runs []*history.Run) {
	d.Marks = map[string]bool{}
	valuesOf := func(run *history.Run) map[string][]string {
		values := map[string][]string{}
		for _, record := range run.Data.Records {
			for field, value := range record.Fields {
				name := record.Source + "." + field
				if _, isDate := record.Dates[field]; d.Has(record.Source) && (d.Claimed[name] || d.Results[name]) && !isDate {
					values[name] = append(values[name], value)
				}
			}
		}
		return values
	}
	last := valuesOf(runs[len(runs)-1]) // it has new processes
	for name, values := range valuesOf(runs[0]) {
		d.Marks[name] = !slices.ContainsFunc(values, func(value string) bool { return slices.Contains(last[name], value) })
	}
}

// Lowers reports whether a job without faults makes a number smaller, and never larger. The field
// follows its collection.
func (d *Description) Lowers(field string) (lowers bool) {
	for _, step := range d.Life {
		for _, c := range step.Changed {
			for name, sign := range c.Moves {
				if c.Source+"."+name == field && sign > 0 {
					return false
				}
				lowers = lowers || c.Source+"."+name == field
			}
		}
	}
	return lowers
}

// Touches reports whether a job without faults changes a record.
func (d *Description) Touches(id history.RecordID) bool {
	return slices.ContainsFunc(d.Life, func(step history.Step) bool {
		return slices.ContainsFunc(step.Changed, func(c history.Change) bool { return c.RecordID == id })
	})
}
