package origin

// The names that releases have given to findings, which users' lines still have.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// formerNames is the table of those for a contest.
func (t *tracer) formerNames(it *item) (all []outcome.Former) {
	c := t.run.Contest
	if c == nil || (it.difference.Anomaly == outcome.PlainOverlap && it.difference.Check != 0) {
		return nil
	}
	// A copy had these names, and until edition 2 they cover another user too.
	coversCopies := c.Rival == itself || (c.Rival == scene.AnotherUser && !it.NeedsOwnLine)
	if coversCopies {
		all = append(all, outcome.Former{Origin: ofCopies(it)})
	}
	// What the loser leaves was called a second success, if a page has refused it.
	if it.difference.Anomaly == outcome.EffectOfLoser && it.difference.Check == 0 {
		success := outcome.Former{Origin: it.Origin, Harm: outcome.AcceptedTwice.Of(c.Step).Line}
		success.Origin.Effect = theAnswer
		all = append(all, success)
	}
	return all
}

// ofCopies returns the origin that the harm of a contest has in edition 1, if two copies do it.
func ofCopies(it *item) outcome.Origin {
	o := it.Origin
	o.Rival = itself
	switch it.difference.Kind {
	case outcome.AcceptedTwice:
		return outcome.Origin{Shape: outcome.Duplicates, Step: o.Step, Effect: aSuccess}
	case outcome.Repeats:
		return outcome.Origin{Shape: outcome.Duplicates, Step: o.Step, Effect: it.source()}
	}
	return o
}

// Release 0.12 has named its findings without the calls of an embedded store.

func (w Write) isEmbedded() bool { return faultspec.BackendOf(w.Point).Store().IsEmbedded }

func (t Task) hasEmbedded() bool { return slices.ContainsFunc(t.Writes, Write.isEmbedded) }

func (w Work) hasEmbedded() bool {
	return w.Start.hasEmbedded() || slices.ContainsFunc(w.Steps, Task.hasEmbedded)
}

// ofServers returns Task.OfServers for a task that is not yet refined.
func (t Task) ofServers() []Write {
	t.Writes = slices.DeleteFunc(slices.Clone(t.Writes), Write.isEmbedded)
	t.refine(writerOf)
	return t.Writes
}

// WithoutEmbedded returns the work as that release has seen it.
func (w Work) WithoutEmbedded() Work {
	w.Start.Writes = slices.DeleteFunc(slices.Clone(w.Start.Writes), Write.isEmbedded)
	w.Steps = slices.Clone(w.Steps)
	for i, task := range w.Steps {
		if task.hasEmbedded() {
			w.Steps[i].Writes = task.OfServers
		}
	}
	return w
}

// keepReleasedNames takes two tracings of one ending.
func keepReleasedNames(items, released []*item) {
	for _, it := range items {
		it.Coarse = it.twinIn(released).Coarse
	}
}

func (it *item) twinIn(others []*item) *item {
	return others[slices.IndexFunc(others, func(other *item) bool { return other.Of == it.Of && other.record == it.record })]
}

// byWholeNames returns Task.ofRelease14 for a task that is not yet refined. That release did not
// find the call that writes a file in a folder.
func (t Task) byWholeNames() []Write {
	t.refine(writerByWholeName)
	return append([]Write{}, t.Writes...) // never nil
}

func (w Work) asInRelease14() Work {
	w.Steps = slices.Clone(w.Steps)
	for i, task := range w.Steps {
		if task.ofRelease14 != nil {
			w.Steps[i].Writes = task.ofRelease14
		}
	}
	return w
}

// keepNamesOfRelease14 adds the names of that release. It blamed a delay for half a step, a step
// for a restart's record in its table, and a repeated call for the surplus record beside it.
func keepNamesOfRelease14(items []*item, w Work, run Run, e outcome.Ending) {
	run.isAsRelease14 = true
	printed := w.asInRelease14().trace(run, e)
	for _, it := range items {
		if twin := it.twinIn(printed); twin.Origin != it.Origin {
			it.addFormer(outcome.Former{Origin: twin.Origin, IsRenamed: true})
			it.addFormer(outcome.Former{Origin: twin.Coarse})
		}
	}
}

// keepNamesOfSteps adds the names of release 0.13. It blamed a read for an equal write of the
// step before it, and a step for the work of a restart, a missed sleep, a delay or another step.
func keepNamesOfSteps(items []*item, w Work, run Run, e outcome.Ending) {
	run.TellsReads = false
	run.Restart = observed.Restart{}
	run.FailsBeforeSleep = 0
	run.OfDelay = nil
	run.isAsReleased = true
	run.isAsRelease14 = true
	printed := w.trace(run, e)
	withoutEmbedded := printed
	if w.hasEmbedded() {
		withoutEmbedded = w.WithoutEmbedded().trace(run, e)
	}
	for _, it := range items {
		twin := it.twinIn(printed)
		it.addFormer(outcome.Former{Origin: twin.Origin, IsRenamed: twin.Origin != it.Origin})
		it.addFormer(outcome.Former{Origin: twin.Coarse})
		twin = it.twinIn(withoutEmbedded)
		it.addFormer(outcome.Former{Origin: twin.Origin})
		it.addFormer(outcome.Former{Origin: twin.Coarse})
	}
}

// addFormer leaves out a name that the item still has.
func (it *item) addFormer(f outcome.Former) {
	if f.IsRenamed || (f.Origin != it.Origin && f.Origin != it.Coarse) {
		it.Former = append(it.Former, f)
	}
}
