package history

// A worker that dies may have claimed a job's next attempt, which is then used up without a
// handler. It cannot have done so while it was still recording the error of the last one. The run
// without faults shows how many writes that takes.

import (
	"math"
	"slices"
)

// WritesBeforeClaim returns Usual.WritesBeforeClaim for a run without faults. A claim takes the
// writes that have preceded the first attempt, so any others before the second are no part of it.
func (f *Facts) WritesBeforeClaim() int {
	job := f.firstFailed()
	if f.MaxAttempts < 2 || job == nil || len(job.Holds) < 2 {
		return 0
	}
	op, first, second := job.Ops[0], job.Holds[0], job.Holds[1]
	mayWriteMeanwhile := func(other *Op) bool {
		isOver := slices.ContainsFunc(other.Key.Holds, func(a *Hold) bool { return a.Result == Succeeded && a.End.Event < op.Offer.At.Event })
		return other.Key != job && !isOver && other.Offer.At.Event < second.Begin.Event
	}
	if slices.ContainsFunc(f.Ops, mayWriteMeanwhile) {
		return 0
	}
	ofClaim := f.countWrites(op.Submitted, first.Begin)
	if ofClaim == 0 { // a broker hands the job out by itself
		return 0
	}
	return max(0, f.countWrites(first.End, second.Begin)-ofClaim)
}

// firstFailed returns the first job whose first attempt has ended in an error, or nil.
func (f *Facts) firstFailed() *Key {
	for _, op := range f.Ops {
		if holds := op.Key.Holds; len(holds) > 0 && holds[0].Result == Failed {
			return op.Key
		}
	}
	return nil
}

func (f *Facts) countWrites(after, until Moment) (count int) {
	for _, at := range f.Writes(until.Time) {
		if after.Event < at.Event && at.Event <= until.Event {
			count++
		}
	}
	return count
}

// precedesClaim reports whether a fault has hit a worker that was recording the first error of a
// job, before any could have claimed its retry.
func (f *Facts) precedesClaim(i Interval, job *Key) bool {
	if f.Usual.WritesBeforeClaim == 0 || len(f.Faults) != 1 || len(job.Holds) != 1 || job != f.firstFailed() {
		return false
	}
	failed := job.Holds[0]
	if failed.Actor != i.Actor || i.From.Event < failed.End.Event {
		return false
	}
	count := f.countWrites(failed.End, Moment{Event: math.MaxInt, Time: i.To + RaceSpan})
	return 0 < count && count <= f.Usual.WritesBeforeClaim
}
