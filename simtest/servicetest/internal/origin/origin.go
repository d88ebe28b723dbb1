// Package origin traces each difference of a run to the step whose work it is, and to the effect
// that was lost, repeated or overtaken. It has five rules:
//
//  0. What a control run that only restarts has too belongs to the start, and what late requests do
//     without a fault belongs to their delay, whichever step has met the fault.
//  1. What a step does whenever it is sent twice is due to the repeat, whichever fault has caused
//     that.
//  2. A record belongs to a step that writes it, and of several to one that was disturbed.
//  3. What differs in a later step that was not disturbed itself is a consequence.
//  4. If a step has lost work, all else in it follows from that. Otherwise each effect that it has
//     repeated is an origin of its own, since each may need a fix of its own. So is the first that
//     it has changed.
//
// Those rules go by the writes. The harm and the client's answer then refine the name, and give the
// symptom its severity. Package audit replaces what the journal does not bear out.
//
// The rules are a pure function of plain data. Before you change one, run the yardstick in this
// package's tests, which has the failing runs of six applications, each labelled with its bug.
package origin

import (
	"cmp"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// item is a symptom whose origin is being traced.
type item struct {
	outcome.Symptom
	difference outcome.Difference
	// record is nil if no record shows the difference.
	record *outcome.Record
	// step is the index of the step whose work it is.
	step int
	// owner is the index of the origin's step, and write is the write that has gone wrong there.
	owner int
	write Write
	// lastLost is the last write to a store that the origin has lost, or the zero value.
	lastLost Write
	// isCompleted is harm.isCompleted.
	isCompleted bool
}

func (it *item) source() string { return it.difference.Source }

// tracer has one run.
type tracer struct {
	work   Work
	run    Run
	ending outcome.Ending
}

func (t *tracer) task(step int) Task {
	switch {
	case step == start:
		return t.work.Start
	case step < len(t.work.Steps):
		return t.work.Steps[step]
	}
	return Task{} // the flow has taken another way
}

// Trace returns the symptoms of an ending, in the order of its differences.
func (w Work) Trace(run Run, e outcome.Ending) (symptoms []outcome.Symptom) {
	items := w.trace(run, e)
	t := &tracer{w, run, e}
	for _, it := range items {
		t.rankPlainOverlap(it)
		t.tellStepsApart(it)
		t.nameByEvents(it)
		if it.owner >= 0 && it.owner < len(run.Steps) && run.Steps[it.owner].Route == it.Origin.Step && run.Contest == nil {
			it.Request = run.Steps[it.owner].Name
		}
		isSame := func(s outcome.Symptom) bool {
			return s.Of == it.Of && s.Origin == it.Origin && s.Coarse == it.Coarse && s.Harm == it.Harm && slices.Equal(s.Words, it.Words)
		}
		if !slices.ContainsFunc(symptoms, isSame) {
			symptoms = append(symptoms, it.Symptom)
		}
	}
	return symptoms
}

func (w Work) trace(run Run, e outcome.Ending) []*item {
	t := &tracer{w, run, e}
	items := t.items()
	isOfKey := all(items, func(it *item) bool { return it.difference.Kind == outcome.ReusesKey }) // which is the same in any scene
	if !isOfKey && (run.Contest != nil || run.Shape != 0) {
		for _, it := range items {
			t.nameByScene(it)
		}
		for _, h := range t.harmsOf(items) {
			for _, it := range h.items {
				it.MayCountTries = run.Contest != nil && h.mayOnlyCountTries()
			}
		}
		t.describe(items)
		return items
	}
	ofSteps, attachPremature := t.withoutPremature(t.withoutDelay(t.withoutRestart(items)))
	t.describe(items)
	ofFaults := t.withoutRepeats(ofSteps)
	for _, it := range ofFaults {
		it.step = t.replacerOf(it)
	}
	for _, group := range t.bySteps(ofFaults) {
		t.name(group)
	}
	t.refine(ofSteps)
	attachPremature()
	return items
}

// items leaves out the differences that may be right, or a finding could be named after one.
func (t *tracer) items() (all []*item) {
	for i, d := range t.ending.Outcome {
		if t.run.Doubts[d.Line] != "" {
			continue
		}
		for k := range max(1, len(d.Records)) {
			it := &item{Symptom: outcome.Symptom{Of: i}, difference: d}
			if k < len(d.Records) {
				it.record = &d.Records[k]
			}
			it.step = t.stepOf(it)
			all = append(all, it)
		}
	}
	return all
}

// withoutRepeats applies rule 1, and returns the other items.
func (t *tracer) withoutRepeats(items []*item) []*item {
	if t.ending.Cause().IsDeploy() { // its references have the repeat too
		return items
	}
	clauses := t.ending.Outcome.Clauses()
	for step, s := range t.run.Steps {
		twice := t.task(step).Twice.Clauses()
		if s.Tries < 2 || s.trouble() == 0 || slices.ContainsFunc(twice, func(c string) bool { return !slices.Contains(clauses, c) }) {
			continue
		}
		ofRepeat := filter(items, func(it *item) bool {
			return !it.IsOfRepeat && slices.Contains(twice, it.difference.Line) && t.mayRepeat(step, it)
		})
		for _, it := range ofRepeat {
			it.IsOfRepeat = true
		}
		t.nameEach(step, ofRepeat, t.resent)
	}
	return filter(items, func(it *item) bool { return !it.IsOfRepeat })
}

// mayRepeat does not hold for the record of another step that was disturbed too.
func (t *tracer) mayRepeat(step int, it *item) bool {
	return it.step == step || t.replacerOf(it) == step || t.run.step(it.step).trouble() == 0
}

// stepOf applies rule 2.
func (t *tracer) stepOf(it *item) int {
	d := it.difference
	if named := slices.IndexFunc(t.run.Steps, func(s Step) bool { return s.Name == d.Subject }); named >= 0 && it.record == nil {
		return named
	}
	if named := slices.IndexFunc(t.run.Steps, func(s Step) bool { return s.Name == d.OfStep }); named >= 0 && d.OfStep != "" {
		return named
	}
	if d.Kind == outcome.FlowFails || d.Kind == outcome.FlowHangs || d.Kind == outcome.NotSent {
		return len(t.run.Steps) - 1
	}
	var writers []int
	best := 0
	for step := start; step < len(t.run.Steps); step++ {
		fit := t.task(step).fit(it)
		if fit > best {
			best = fit
			writers = nil
		}
		if fit == best {
			writers = append(writers, step)
		}
	}
	worst := slices.MaxFunc(writers, func(a, b int) int { return t.run.step(a).trouble() - t.run.step(b).trouble() })
	if t.run.step(worst).trouble() > 0 {
		return worst
	}
	disturbed := slices.IndexFunc(t.run.Steps, func(s Step) bool { return s.trouble() > 0 })
	if i := slices.IndexFunc(writers, func(step int) bool { return step > disturbed }); i >= 0 {
		return writers[i]
	}
	if disturbed >= 0 && t.task(disturbed).fit(it) > 0 { // it rewrites what an earlier step has made
		return disturbed
	}
	return writers[len(writers)-1]
}

// replacerOf completes rule 2 for a record that is missing or extra. A step that deletes a record
// and makes another seems only to change one, so stepOf prefers any step that adds to the source.
func (t *tracer) replacerOf(it *item) int {
	if it.record == nil || isChanged(it) || t.task(it.step).fit(it) == makesTheRecord {
		return it.step
	}
	leavesIt := func(own outcome.Record) bool { return own.Was == max(it.record.Was, it.record.Is) }
	for step, s := range t.run.Steps {
		if s.trouble() > t.run.step(it.step).trouble() && t.task(step).count(it.source(), leavesIt) > 0 {
			return step
		}
	}
	return it.step
}

const makesTheRecord = 3

// fit says how surely an item is the work of a task, from 0 to makesTheRecord.
func (t Task) fit(it *item) int {
	source := cmp.Or(it.source(), it.difference.Subject)
	r := cmp.Or(it.record, &outcome.Record{})
	makesIt := func(own outcome.Record) bool {
		return own.IsMissing() && (r.IsMissing() || r.IsExtra()) && own.Was == max(r.Was, r.Is)
	}
	deletesIt := func(own outcome.Record) bool { return own.IsExtra() && r.IsExtra() && own.Is == r.Is }
	writesItsFields := func(own outcome.Record) bool {
		return len(own.Fields) == 0 || slices.ContainsFunc(own.Fields, func(field string) bool { return slices.Contains(r.Fields, field) })
	}
	switch {
	case t.count(source, makesIt) > 0, t.count(source, deletesIt) > 0:
		return makesTheRecord
	case t.count(source, writesItsFields) > 0:
		return 2
	}
	return min(1, len(t.writesTo(source)))
}

// bySteps applies rule 3. Each group begins with the items of its own step, records first.
func (t *tracer) bySteps(items []*item) (groups [][]*item) {
	slices.SortStableFunc(items, func(a, b *item) int { return cmp.Or(a.step-b.step, t.positionOf(a)-t.positionOf(b)) })
	for _, it := range items {
		last := len(groups) - 1
		s := t.run.step(it.step)
		isOwn := last < 0 || (it.step != groups[last][0].step && s.trouble() > 0 && it.record != nil && !t.ending.Cause().IsDeploy())
		if isOwn {
			groups = append(groups, nil)
			last++
		}
		groups[last] = append(groups[last], it)
	}
	return groups
}

// positionOf returns the index of the write behind an item: the first that makes a record, or the
// last that changes one. An item without a write comes after those, and the flow's failure last.
func (t *tracer) positionOf(it *item) int {
	task := t.task(it.step)
	writes := task.writesTo(it.source())
	isCleared := func(i int) bool { return t.isOfOtherRequest(it.step, task.Writes[i]) }
	if suspects := slices.DeleteFunc(slices.Clone(writes), isCleared); len(suspects) > 0 {
		writes = suspects
	}
	switch {
	case it.record == nil && it.difference.Subject == "":
		return len(task.Writes) + 2
	case it.record == nil:
		return len(task.Writes) + 1
	case len(writes) == 0:
		return len(task.Writes)
	case it.record.IsMissing(), it.difference.Class == outcome.Doubled:
		return writes[0]
	}
	return writes[len(writes)-1]
}

// writeOf returns the write at positionOf, or else the zero value.
func (t *tracer) writeOf(it *item) Write {
	if writes, i := t.task(it.step).Writes, t.positionOf(it); i < len(writes) {
		return writes[i]
	}
	return Write{}
}

func filter(items []*item, keeps func(*item) bool) []*item {
	return slices.DeleteFunc(slices.Clone(items), func(it *item) bool { return !keeps(it) })
}
