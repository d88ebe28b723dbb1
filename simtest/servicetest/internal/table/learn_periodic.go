package table

// Which writes no step has caused. A job that adds a record every minute runs in the time of some
// step, so a control run without any step has to show it. The chain of goroutines cannot: a worker
// that polls an outbox is woken by its timer too.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
)

// learnPeriodic removes the work of such jobs from the state and from the survey, and then learns
// the orders again.
func (l *learner) learnPeriodic(survey *probe) error {
	usual := l.usual()
	if usual == nil || !survey.IsComplete() {
		return nil
	}
	mayBeRare := len(usual.Ends) > 1 || hasIdleWrite(usual.Form, survey.Observation)
	if !mayBeRare && !l.mayHaveJob(survey.Observation) {
		return nil
	}
	recovery := l.test.App.Recovery
	v := plain
	v.lingers = min(2*longestRun, 2*int(survey.State.Lasted/recovery)+2*(player.Patience+1))
	v.records = player.Records{IdleCalls: true, Lines: true}
	idle, err := l.probeOnce(l.workload.UpTo(0), v)
	if err != nil || !idle.IsComplete() {
		return err
	}
	jobs := recurring(idle.Calls, idle.Begun.Time+2*recovery, mayBeRare)
	isOfJob := func(c observed.Call) bool {
		return c.Event > survey.Begun.Event && slices.ContainsFunc(jobs, func(job observed.Call) bool { return isSameWrite(job, c) })
	}
	form := usual.Form
	whole, made := map[string]bool{}, map[uint64]bool{}
	for _, d := range form.Compare(nil, form.Apply(idle.Before), form.Apply(idle.State)) {
		writesIt := func(c observed.Call) bool { return writesTo(c, d.Source) }
		if !slices.ContainsFunc(jobs, writesIt) {
			continue
		}
		isOfStep := func(c observed.Call) bool { return c.Event > survey.Begun.Event && writesIt(c) && !isOfJob(c) }
		whole[d.Source] = !slices.ContainsFunc(survey.Calls, isOfStep)
		name := d.Source
		if !whole[d.Source] {
			name += " (the job's own records)"
		}
		l.omitted.name("a periodic job writes them without any request", name)
		for _, r := range d.Records {
			made[r.Is] = r.IsExtra()
		}
	}
	if len(whole) == 0 {
		return nil
	}
	l.omitted.isPeriodic = func(r state.Record) bool {
		isWhole, isWritten := whole[form.SourceOf(r)]
		return isWhole || (isWritten && made[form.Sum(r)])
	}
	survey.filter(l.omitted.without)
	survey.Calls = slices.DeleteFunc(survey.Calls, func(c observed.Call) bool { return isOfJob(c) && isOmitted(c, whole) })
	l.workload.Outline = outline.Of(survey.Observation, recovery)
	l.isSlow = false
	return l.learnPace(survey)
}

// writesTo also holds for a script or a trigger, whose call has another target or none.
func writesTo(c observed.Call, source string) bool {
	isWritten := func(use operation.Use) bool { return use.Writes && state.MayBeObject(source, use.Object) }
	return c.IsDurable && (state.IsTarget(source, c.Target) || slices.ContainsFunc(c.Uses, isWritten))
}

func isOmitted(c observed.Call, sources map[string]bool) bool {
	for source := range sources {
		if writesTo(c, source) {
			return true
		}
	}
	return false
}

// mayHaveJob reports whether the references have a write that no request waits for, or depend on
// how long they last.
func (l *learner) mayHaveJob(survey *observed.Observation) bool {
	requests := slices.Concat(survey.Steps, survey.Reads)
	return len(l.usual().Varying) > 0 || slices.ContainsFunc(survey.Calls, func(c observed.Call) bool {
		return c.IsDurable && c.Event > survey.Begun.Event && !slices.ContainsFunc(requests, func(s observed.Step) bool { return s.IsDuring(c) })
	})
}

// hasIdleWrite reports whether the survey has changed a table without any call, which leaves out
// those of its last, idle stretch.
func hasIdleWrite(form *outcome.Form, survey *observed.Observation) bool {
	return slices.ContainsFunc(form.Compare(nil, form.Apply(survey.Before), form.Apply(survey.State)), func(d outcome.Difference) bool {
		isStored := len(d.Records) > 0 && slices.Contains([]state.Kind{state.Row, state.Document, state.Element}, d.Records[0].Noun)
		return isStored && !slices.ContainsFunc(survey.Calls, func(c observed.Call) bool { return writesTo(c, d.Source) })
	})
}

// recurring returns the writes that are made at several times after the work of the setup is over.
// A rare job writes only once in a run. That is enough if runs may end on either side of its time.
func recurring(calls []observed.Call, since time.Duration, onceIsEnough bool) (all []observed.Call) {
	late := slices.DeleteFunc(slices.Clone(calls), func(c observed.Call) bool { return !c.IsDurable || c.Time < since })
	for _, c := range late {
		recurs := slices.ContainsFunc(late, func(other observed.Call) bool { return isSameWrite(c, other) && other.Time > c.Time+time.Second })
		if !slices.ContainsFunc(all, func(known observed.Call) bool { return isSameWrite(c, known) }) && (recurs || onceIsEnough) {
			all = append(all, c)
		}
	}
	return all
}

func isSameWrite(a, b observed.Call) bool {
	return a.Point == b.Point && a.Target == b.Target && slices.Equal(a.Lines, b.Lines)
}
