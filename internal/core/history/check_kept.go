package history

import "fmt"

// KeptJobs finds a healthy worker that loses its job. The harm of a stale worker is for Fenced.
func KeptJobs(f *Facts) (harms []Harm) {
	for _, job := range f.jobs() {
		for _, a := range job.Holds {
			at, how := f.lossOf(a)
			if how == "" || a.mayHaveLostLease(at.Time) || job.MayBeDuplicated() {
				continue
			}
			if stale := f.StaleBefore(job, at); stale == nil || stale == a {
				what := fmt.Sprintf("%s is healthy, but loses %s: %s", a.Process, job.Name, how)
				harms = append(harms, job.harm(Evicted, KeepsHolds, what))
			}
		}
	}
	return harms
}

// lossOf says when and how an attempt has lost its job. how is empty if it has not.
func (f *Facts) lossOf(a *Hold) (at Moment, how string) {
	switch next := a.next(); {
	case next != nil && a.isOpenAt(next.Begin) && !f.AtMostOnce && !f.mayBeOld(next):
		return next.Begin, next.Process + " has started it too"
	case a.Result == Cancelled:
		return a.End, "its context has ended"
	}
	return Moment{}, ""
}

// KeptTurns finds a healthy holder that loses the lock.
func KeptTurns(f *Facts) (harms []Harm) {
	for _, t := range f.Holds {
		if t.Result == Cancelled && !t.mayHaveLostLease(t.End.Time) {
			what := fmt.Sprintf("%s is healthy, but its context has ended after %v", t.Process, rounded(t.End.Time-t.Begin.Time))
			harms = append(harms, harmOfTurns(Evicted, KeepsHolds, what, t))
		}
	}
	return harms
}
