package queue

// Statistics are counts that a worker keeps in memory, and that a timer writes after a job. A crash
// loses them, as it would lose the service's data if that were written so. The control is a job
// whose handler never has an effect: statistics are written for that too.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

// pause is the least time that tells the write of a timer from the next step of a job.
const pause = time.Second

// WrittenLate returns the steps with which a run ends after a pause, if they only write sources
// that neither the publisher nor an earlier step has written.
func (d *Description) WrittenLate(run *history.Run) history.Trace {
	work := run.Trace.Work()
	for i := 1; i < len(work); i++ {
		isOfJob := func(step history.Step) bool {
			return step.Kind == history.Call || slices.ContainsFunc(step.Sources(), func(source string) bool {
				return d.published[source] || writes(work[:i], source)
			})
		}
		if work[i].At-work[i-1].At >= pause && !slices.ContainsFunc(work[i:], isOfJob) {
			return work[i:]
		}
	}
	return nil
}

// WithStatistics returns a copy that knows which late steps write statistics: those that follow a
// pause in the control too, and any between them, such as the duration of a success.
func (d Description) WithStatistics(late history.Trace, control *history.Run) *Description {
	failures := control.Trace // its last attempt may succeed
	for len(failures) > 0 && failures[len(failures)-1].Kind != history.Injection {
		failures = failures[:len(failures)-1]
	}
	var timed history.Trace
	work, hasPaused := failures.Work(), false
	for i, step := range work {
		isLate := slices.ContainsFunc(step.Sources(), func(source string) bool { return writes(late, source) })
		hasPaused = isLate && i > 0 && (hasPaused || step.At-work[i-1].At >= pause)
		if hasPaused {
			timed = append(timed, step)
		}
	}
	var between []string
	for _, step := range late {
		isTimed := slices.ContainsFunc(step.Sources(), func(source string) bool { return writes(timed, source) })
		if isTimed || len(d.Statistics) > 0 {
			between = withOnce(between, step.Sources()...)
		}
		if isTimed {
			d.Statistics = slices.Clone(between)
		}
	}
	return &d
}

func writes(steps history.Trace, source string) bool {
	return slices.ContainsFunc(steps, func(step history.Step) bool { return slices.Contains(step.Sources(), source) })
}
