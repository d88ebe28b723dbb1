package origin

// A flow that fails before a long sleep never gets the work of the timed jobs in that sleep. That
// is a consequence of the failure, by rule 3.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// isPremature holds for a record that a missed sleep may have put right.
func (t *tracer) isPremature(it *item) bool {
	missed := t.run.FailsBeforeSleep
	if missed == 0 || missed > t.work.Sleeps || it.record == nil || len(t.run.Steps) == 0 {
		return false
	}
	last := t.task(len(t.run.Steps) - 1)
	isMissed := func(i int) bool { return t.isMissed(last.Writes[i]) }
	isPast := func(i int) bool { return !isMissed(i) }
	writes := last.writesTo(it.source())
	if it.record.IsMissing() {
		return len(writes) > 0 && !slices.ContainsFunc(writes, isPast)
	}
	// The work has no writes for a file that a step makes and a job deletes.
	isUnknown := !slices.ContainsFunc(t.work.Steps, func(task Task) bool { return task.fit(it) > 0 })
	return slices.ContainsFunc(writes, isMissed) || (isUnknown && isExtra(it))
}

// withoutPremature returns the other items, and a function that gives the premature ones the origin
// of the flow's failure.
func (t *tracer) withoutPremature(items []*item) (others []*item, attach func()) {
	failure := slices.IndexFunc(items, func(it *item) bool { return it.difference.Kind == outcome.FlowFails })
	if failure < 0 {
		return items, func() {}
	}
	cause := items[failure]
	premature := filter(items, t.isPremature)
	others = filter(items, func(it *item) bool { return !t.isPremature(it) })
	if len(premature) > 0 {
		t.forgetWorkIn(premature)
	}
	return others, func() {
		for _, it := range premature {
			it.Origin = cause.Origin
			it.Coarse = cause.Coarse
			it.Severity = cause.Severity
			it.Sites = cause.Sites
			it.Weight = outcome.Detail
		}
	}
}

// forgetWorkIn takes some sources out of the last step's work. Without their items, the step would
// seem to have done that part.
func (t *tracer) forgetWorkIn(premature []*item) {
	isOfThem := func(d outcome.Difference) bool {
		return slices.ContainsFunc(premature, func(it *item) bool { return it.source() == d.Source })
	}
	last := len(t.run.Steps) - 1
	if last >= len(t.work.Steps) {
		return
	}
	t.work.Steps = slices.Clone(t.work.Steps)
	task := &t.work.Steps[last]
	task.Undone = slices.DeleteFunc(slices.Clone(task.Undone), isOfThem)
	task.Writes = slices.DeleteFunc(slices.Clone(task.Writes), t.isMissed)
}

// isMissed reports whether a write comes in or after the first sleep that the flow has missed.
func (t *tracer) isMissed(w Write) bool { return w.IsTimed && w.Sleep >= t.run.FailsBeforeSleep }
