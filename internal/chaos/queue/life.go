package queue

// The life of a job, as runs without faults show it: a claim, a handler, and an end. That is enough
// to place the rows of the crash table in any queue.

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
	d.HasLife = true
	d.learnPolls(trace)
	if d.IsProtocol() {
		d.Collections = nil
		for _, step := range trace {
			if isOfProtocol(step.Collection) {
				d.Collections = withOnce(d.Collections, step.Collection)
			}
		}
	} else {
		d.learnCollections(trace)
	}
	d.learnSteps(d.Work(trace))
	d.Attempts = d.countAttempts(trace)
	for _, run := range runs {
		d.Watches = d.Watches || run.Watches
		if d.countAttempts(run.Trace) != d.Attempts {
			d.Attempts = 0
		}
		if work := d.Work(run.Trace); len(work) > 0 {
			d.Takes = max(d.Takes, work[len(work)-1].At-work[0].At)
		}
	}
	return &d, d.Given.check(trace)
}

// learnPolls takes a command for a poll if a process repeats it without effect.
func (d *Description) learnPolls(trace history.Trace) {
	type sender struct{ process, name string }
	counts := map[sender]int{}
	polls := map[string]bool{}
	maps.Copy(polls, d.polls)
	for _, step := range trace {
		if step.Kind != history.Command || step.Changes || step.Process == history.Publisher {
			continue
		}
		counts[sender{step.Process, step.Name}]++
		if counts[sender{step.Process, step.Name}] >= minPolls {
			polls[step.Name] = true
		}
	}
	d.polls = polls
}

// learnCollections finds the queue's. Only what idle workers poll counts, since a handler may read
// its own data many times. Even that is not enough, since a metric may count the ledger: jobs must
// be published there, or be changed there.
func (d *Description) learnCollections(trace history.Trace) {
	var jobs, others []string
	d.published = map[string]bool{}
	for _, step := range trace {
		if step.Kind != history.Command || step.Collection == "" {
			continue
		}
		isPublished := step.Process == history.Publisher && step.Changes
		d.published[step.Collection] = d.published[step.Collection] || isPublished
		isPolled := slices.ContainsFunc(d.idle, func(p Poll) bool { return p.Collection == step.Collection })
		if isPolled && (isPublished || (step.Changes && !step.Creates)) {
			jobs = withOnce(jobs, step.Collection)
		}
		isGiven := slices.Contains(d.Given.lists[keyClaim], step.Name) || slices.Contains(d.Given.lists[keyEnd], step.Name)
		if isGiven || d.Given.isNamed(step.Collection) {
			others = withOnce(others, step.Collection)
		}
	}
	jobs = d.Given.or(keyJobs, jobs)
	d.Locks = d.Given.or(keyLocks, d.proposeLocks(trace, jobs))
	d.Collections = withOnce(jobs, slices.Concat(d.Locks, others, d.restless)...)
	slices.Sort(d.Collections)
	d.learnAdditions(d.changes(trace))
}

// learnAdditions finds the collections to which workers add a job, or move one.
func (d *Description) learnAdditions(changes history.Trace) {
	d.FollowUps, d.Archives = nil, nil
	for _, step := range changes {
		deletesItsJob := func(other history.Step) bool {
			return other.Deletes && other.ID != "" && other.ID == step.ID && d.published[other.Collection] && d.Has(other.Collection)
		}
		switch {
		case !step.Creates:
		case d.published[step.Collection] && d.Has(step.Collection):
			d.FollowUps = withOnce(d.FollowUps, step.Collection)
		case !d.Has(step.Collection) && slices.ContainsFunc(changes, deletesItsJob):
			d.Archives = withOnce(d.Archives, step.Collection)
		}
	}
}

// proposeLocks finds the collections in which a worker takes a document and gives it up again. It
// either creates and deletes that document, or writes it before and after all else, the job's own
// changes among them.
func (d *Description) proposeLocks(trace history.Trace, jobs []string) (locks []string) {
	changes := d.changes(trace)
	isOfJob := func(step history.Step) bool { return slices.Contains(jobs, step.Collection) }
	for i, taken := range changes {
		if taken.Collection == "" || d.published[taken.Collection] || isOfJob(taken) {
			continue
		}
		for k := i + 2; k < len(changes); k++ {
			released := changes[k]
			enclosesAll := i == 0 && k == len(changes)-1 && slices.ContainsFunc(changes, isOfJob)
			if released.Collection == taken.Collection && released.IsBy(&taken) && ((taken.Creates && released.Deletes) || enclosesAll) {
				locks = withOnce(locks, taken.Collection)
			}
		}
	}
	return locks
}

// changes returns the steps with which workers have changed something for a job.
func (d *Description) changes(trace history.Trace) history.Trace {
	return slices.DeleteFunc(d.Work(trace), func(step history.Step) bool { return !step.Changes })
}

// Work returns the steps with which workers have moved a job on.
func (d *Description) Work(trace history.Trace) history.Trace {
	return slices.DeleteFunc(slices.Clone(trace), func(step history.Step) bool {
		isWork := step.Changes || (step.Kind == history.Call && step.Writes)
		return !isWork || step.Process == history.Publisher || step.Name == history.Commit || d.background[step.Name]
	})
}

func (d *Description) learnSteps(work history.Trace) {
	first, last := len(work), -1 // of the handlers' steps
	for i := range work {
		if d.IsOfHandler(&work[i]) {
			first = min(first, i)
			last = i
			d.LastEffect = work[i].Name
			d.Posts = d.Posts || work[i].Name == history.HandlerCall
		}
	}
	if !d.IsProtocol() {
		d.Claims = d.Given.or(keyClaim, d.proposeClaim(work[:first], work[first:]))
	}
	claim := slices.IndexFunc(work, func(step history.Step) bool { return d.IsClaim(step.Name) })
	if claim < 0 {
		return
	}
	d.Jobs = work[claim].Collection
	d.HeldLocks = slices.DeleteFunc(slices.Clone(d.Locks), func(lock string) bool {
		return !slices.ContainsFunc(work[:claim+1], func(step history.Step) bool { return step.Collection == lock })
	})
	d.Claimed = fieldsOf(work[claim : claim+1])
	d.Results = fieldsOf(slices.DeleteFunc(slices.Clone(work[claim:]), func(step history.Step) bool {
		return d.IsClaim(step.Name) || !d.Has(step.Collection)
	}))
	d.WritesBeforeHandler = last >= 0 && claim < first && slices.ContainsFunc(work[claim:first], func(step history.Step) bool {
		return !d.IsClaim(step.Name) && !step.Creates
	})
	d.Starts = d.Given.or(keyHandler, d.proposeStarts(work))
	if d.IsProtocol() {
		return
	}
	if last < 0 {
		last = max(claim, len(work)-2)
	}
	d.Ends = d.Given.or(keyEnd, d.proposeEnds(work, last))
	for i, step := range work {
		if d.HoldsJobs(step.Collection) && slices.Contains(d.Ends, step.Name) {
			d.Final = fieldsOf(work[i : i+1])
		}
	}
}

// fieldsOf returns the fields that some steps write, each after its collection.
func fieldsOf(steps history.Trace) map[string]bool {
	fields := map[string]bool{}
	for _, step := range steps {
		for _, field := range step.Fields {
			fields[step.Collection+"."+field] = true
		}
	}
	return fields
}

// proposeClaim looks among the steps before the first handler. The claim is the handler's worker's
// first change in the collection that it changed last. Earlier steps may move the job between the
// queue's collections.
func (d *Description) proposeClaim(before, rest history.Trace) []string {
	isOfWorker := func(step history.Step) bool { return len(rest) == 0 || step.IsBy(&rest[0]) }
	// A queue that updates nothing may claim a job by inserting a lock.
	updates := slices.ContainsFunc(before, func(step history.Step) bool { return isOfWorker(step) && !step.Creates })
	var claim *history.Step
	for _, step := range before {
		isCandidate := isOfWorker(step) && step.Creates != updates
		if isCandidate && (claim == nil || (step.Collection != claim.Collection && !d.IsLeftOut(step.Collection))) {
			claim = &step
		}
	}
	if claim == nil {
		return nil
	}
	first := slices.IndexFunc(before, func(step history.Step) bool {
		return isOfWorker(step) && step.Creates != updates && step.Collection == claim.Collection
	})
	return []string{before[first].Name}
}

// proposeStarts takes the first step of a handler after each claim.
func (d *Description) proposeStarts(work history.Trace) (starts []string) {
	counts := map[string]int{}
	claims := map[string]int{} // by process: those that no handler has followed yet
	for i, step := range work {
		counts[step.Name]++
		switch {
		case d.IsClaim(step.Name):
			claims[step.Process]++
		case d.IsOfHandler(&step) && claims[step.Process] > 0 && (len(starts) == 0 || counts[step.Name] > 1 || d.followsClaim(work, i)):
			claims[step.Process]--
			starts = withOnce(starts, step.Name)
		}
	}
	return starts
}

// followsClaim reports whether the previous step of a process was a write to the queue. Otherwise
// the step continues a handler, although its process has claimed further jobs.
func (d *Description) followsClaim(work history.Trace, i int) bool {
	for _, earlier := range slices.Backward(work[:i]) {
		if earlier.IsBy(&work[i]) {
			return !d.IsOfHandler(&earlier)
		}
	}
	return false
}

// proposeEnds takes the writes after the last step of a handler. One that comes more often than the
// claim is a heartbeat.
func (d *Description) proposeEnds(work history.Trace, last int) (ends []string) {
	counts, claims := map[string]int{}, 0
	for _, step := range work {
		counts[step.Name]++
		if d.IsClaim(step.Name) {
			claims++
		}
	}
	for _, step := range work[last+1:] {
		isAside := d.IsLeftOut(step.Collection) && !step.Creates
		if counts[step.Name] <= claims && !d.IsClaim(step.Name) && !isAside {
			ends = withOnce(ends, step.Name)
		}
	}
	return ends
}
