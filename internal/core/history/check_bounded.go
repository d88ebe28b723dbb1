package history

import "fmt"

// EndlessAttempts is more attempts than any job of a workload needs without a fault.
const EndlessAttempts = 20

// Bounded finds a job that starts or succeeds too often.
func Bounded(f *Facts) (harms []Harm) {
	for _, job := range f.jobs() {
		// What the checkup's stop has repeated is no harm of the run's fault.
		attempts := filter(job.Holds, func(a *Hold) bool { return !a.stopped })
		if len(attempts) < 2 {
			continue
		}
		harms = append(harms, f.tooMany(job, attempts)...)
		if len(filter(attempts, func(a *Hold) bool { return a.Result == Succeeded })) > 1 {
			harms = append(harms, job.harm(Twice, None, job.Name+" was done twice"))
		}
	}
	return harms
}

func (f *Facts) tooMany(job *Key, attempts []*Hold) []Harm {
	starts := len(attempts)
	what := fmt.Sprintf("%s has started %d times", job.Name, len(job.Holds))
	afterFaults := filter(attempts, func(a *Hold) bool { return a.Begin.Time > f.Over() })
	switch {
	case len(afterFaults) > EndlessAttempts*job.Ops[0].Tries+f.lateAttempts():
		return []Harm{job.abandon(Endless, Finishes, what)}
	case job.MayBeDuplicated():
	case f.AtMostOnce:
		return []Harm{job.harm(Twice, HappensOnce, what)}
	case f.MaxAttempts > 0 && starts > f.MaxAttempts:
		harm := job.harm(Extra, None, fmt.Sprintf("%s, and Claims.MaxAttempts is %d", what, f.MaxAttempts))
		if starts > f.MaxAttempts+f.extraAttempts(job) {
			harm.Breaks = BoundsAttempts
		}
		return []Harm{harm}
	}
	return nil
}
