package history

import "fmt"

// Needed finds an attempt that nothing has called for: an earlier one is running or has succeeded,
// and is in no doubt. The cause is a stale worker's result if there is such a worker. Otherwise an
// attempt has had two successors.
func Needed(f *Facts) (harms []Harm) {
	for _, job := range filter(f.Keys, f.succeeds) {
		for _, a := range job.Holds {
			if rightful := f.rightful(a); rightful != nil && !f.mayBeOld(a) {
				harms = append(harms, f.needless(a, rightful))
			}
		}
	}
	return harms
}

func (f *Facts) needless(a, rightful *Hold) Harm {
	job, state := a.Key, "has done it"
	if rightful.isOpenAt(a.Begin) {
		state = "is running it"
	}
	what := fmt.Sprintf("%s starts %s again, although %s %s without any fault", a.Process, job.Name, rightful.Process, state)
	if stale := f.StaleBefore(job, a.Begin); stale != nil {
		return job.harm(Unfenced, Fences, what+reportedLate(stale))
	}
	return job.harm(Forked, HasOneSuccessor, what)
}

func reportedLate(stale *Hold) string {
	return fmt.Sprintf("; %s had lost the job, and reported late", stale.Process)
}
