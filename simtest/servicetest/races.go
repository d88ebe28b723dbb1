package servicetest

// Races between a step and the work before it. One of the two is held at a call that touches the
// other's data, while the other runs. The result must be that of some sequential order.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// race is between the step with the index rival, and the one before it.
type race struct {
	rival int
	// withHandling and withBackground have the objects over which the rival meets those calls.
	withHandling, withBackground touched
}

func (o outline) races(ofFlow bool) (all []race) {
	for rival := 1; rival < len(o.steps); rival++ {
		first, second := o.steps[rival-1], o.steps[rival]
		r := race{rival: rival, withBackground: touchedBy(first.background).conflicts(touchedBy(second.handling))}
		if !ofFlow || !o.needsAnswer(rival) {
			r.withHandling = touchedBy(first.handling).conflicts(touchedBy(second.handling, second.background))
			delete(r.withHandling, window.Files) // no hold comes before its first read
		}
		isAfterPause := slices.ContainsFunc(o.pauses, func(p pause) bool { return p.steps == rival })
		if len(r.withHandling)+len(r.withBackground) > 0 && !isAfterPause {
			all = append(all, r)
		}
	}
	return all
}

// script is that of the scene in which the rival overtakes a call that is held. It ends with the
// rival, since the steps after it are meant for the usual order.
func (r race) script() script {
	return script{
		Scene: crashtable.Scene{Name: fmt.Sprint("step-", r.rival+1, "-overtakes"), Windows: []string{inRace}},
		ops:   inSequence(r.rival + 1), rival: r.rival, isPaced: true, staging: crashtable.ForRival,
	}
}

// earlyScript sends the rival before a poll has found the work, so that the rival can be held.
func (r race) earlyScript() script {
	s := r.script()
	s.Name = fmt.Sprint("step-", r.rival+1, "-is-overtaken")
	s.isEarly = true
	return s
}

// isRivalDue reports whether the next request need not wait for the work of the last one.
func (d *serviceDriver) isRivalDue() bool {
	rival := d.script.rival
	if rival == 0 || len(d.steps) < rival || !d.steps[rival-1].isSent() || len(d.ops) == 0 {
		return false
	}
	isReading := slices.ContainsFunc(d.flow.waiting, func(s *step) bool { return s != d.steps[rival-1] && s.isSent() })
	if d.script.isEarly {
		return !d.run.IsPending(d.steps[rival-1].Key) && !isReading
	}
	return len(d.run.Faults) > 0 && !isReading
}

// answerEarly lets a flow go on to the rival while the step before it is held. It gets the answer
// of the run without that hold, of which the rival uses nothing.
func (d *serviceDriver) answerEarly() {
	replies := d.run.Usual.Replies
	if d.probe != nil {
		replies = d.probe.usualReplies
	}
	held := d.script.rival - 1
	if !d.isRivalDue() || held >= len(replies) || !slices.Contains(d.flow.waiting, d.steps[held]) || d.outline.needsAnswer(d.script.rival) {
		return
	}
	d.flow.waiting = slices.DeleteFunc(d.flow.waiting, func(s *step) bool { return s == d.steps[held] })
	d.steps[held].early = &replies[held]
}

// holdFor is long enough for a step and its work in the background, and ends before the client
// would give up.
func (d *serviceDriver) holdFor(lag time.Duration) time.Duration {
	return min(time.Second+lag, d.timeout()-time.Second).Round(time.Millisecond)
}

// probeRace returns the probes of each sequential order: the usual one, and those in which the
// rival comes before the other step or before its work in the background.
func (a *application) probeRace(r race, play crashtable.Player) ([][]*probe, error) {
	usual, err := a.probeAll(r.script(), fewVariations, play)
	if err != nil || len(usual) == 0 {
		return nil, err
	}
	orders := [][]*probe{usual}
	var overtakable []func(stepOutline) []crashtable.Deed
	if len(r.withHandling) > 0 {
		overtakable = append(overtakable, func(s stepOutline) []crashtable.Deed { return s.handling })
	}
	if len(a.outline.steps[r.rival-1].background) > 0 && !r.withBackground.has(window.Files) {
		overtakable = append(overtakable, func(s stepOutline) []crashtable.Deed { return s.background })
	}
	for _, callsOf := range overtakable {
		overtaken, err := a.probeAll(r.script(), heldAtFirst(usual, r.rival, callsOf), play)
		if err != nil {
			return nil, err
		}
		if len(overtaken) > 0 {
			orders = append(orders, overtaken)
		}
	}
	if !r.withBackground.has(window.Files) {
		return orders, nil
	}
	early, err := a.probeAll(r.earlyScript(), fewVariations, play) // the work may read before its first call
	if len(early) > 0 {
		orders = append(orders, early)
	}
	return orders, err
}

// heldAtFirst returns the variations of some probes, each with a hold before the first of some
// calls of the step before the rival. Nothing of that work has then happened when the rival runs.
func heldAtFirst(probes []*probe, rival int, callsOf func(stepOutline) []crashtable.Deed) (all []variation) {
	for _, p := range probes {
		if len(p.outline.steps) <= rival || len(callsOf(p.outline.steps[rival-1])) == 0 {
			continue
		}
		hold := callsOf(p.outline.steps[rival-1])[0].Fault(faults.Stall, faults.Before)
		hold.Span = p.rivalTakes
		v := p.variation
		v.Holds = []faults.Fault{hold}
		for _, s := range p.outline.steps {
			v.usualReplies = append(v.usualReplies, s.reply)
		}
		all = append(all, v)
	}
	return all
}

// probeRepeats returns, for each step, whether a copy that follows it is accepted too.
func (a *application) probeRepeats(play crashtable.Player) (accepts []bool, err error) {
	for i := range a.outline.steps {
		ops := append(inSequence(i+1), copyOf(i, afterLast))
		probes, err := a.probeAll(script{ops: ops, isPaced: true}, fewVariations[:1], play)
		if err != nil {
			return nil, err
		}
		accepts = append(accepts, len(probes) == 0 || slices.Contains(probes[0].acceptedTwice, i))
	}
	return accepts, nil
}

// acceptedTwice lists the steps of which several copies were accepted.
func (d *serviceDriver) acceptedTwice() (indexes []int) {
	for i, s := range d.steps {
		accepted := slices.DeleteFunc(slices.Clone(s.Ops), func(op *history.Op) bool { return op.Result != history.Succeeded })
		if len(accepted) > 1 {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// impossibleAnswers finds two copies that overlap and are both accepted, although the second of two
// in a row is refused. Their rows may well be those of one.
func (d *serviceDriver) impossibleAnswers() (all []outcome.Outcome) {
	if !d.script.hasCopies || !d.run.IsUndisturbed() {
		return nil
	}
	for _, i := range d.acceptedTwice() {
		if accepts := d.references.acceptsRepeat; i < len(accepts) && !accepts[i] {
			why := []string{"  one after the other, the second is refused"}
			all = append(all, outcome.Outcome{{Class: outcome.Doubled, Line: d.steps[i].Name + " is accepted twice", Diff: why}})
		}
	}
	return all
}
