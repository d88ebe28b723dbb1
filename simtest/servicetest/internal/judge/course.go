package judge

// What has gone wrong on the way, although the final state may be the usual one.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// longRefusal is longer than a retry with backoff takes, or a circuit breaker. It also outlasts the
// locks of a transaction whose end MongoDB has not heard, which no program can free.
const longRefusal = 90 * time.Second

func (l *Library) course(got *observed.Observation, want scene.References, spareKeys outcome.Outcome) []outcome.Outcome {
	all := append(l.acceptedTwice(got, want.Repeats), l.otherReplies(got, want.Replies))
	all = append(all, spareKeys)
	all = append(all, reusedKeys(got)...)
	for _, s := range got.Steps {
		all = append(all, longWait(s, got.Disturbance))
	}
	if !got.Disturbance.HasFault {
		all = append(all, l.otherSchedules(want.Schedules)...)
		if want.Schedules != "" {
			all = append(all, slices.Clone(l.Announced))
		}
	}
	return slices.DeleteFunc(all, func(o outcome.Outcome) bool { return len(o) == 0 })
}

func reusedKeys(got *observed.Observation) (all []outcome.Outcome) {
	for _, k := range got.ReusedKeys {
		why := "it differs from the earlier call with that key in " + strings.Join(k.Fields, ", ")
		if k.IsRefused {
			why += ", and gets the status 422. What follows from that is not judged"
		}
		d := outcome.ReusesKey.Of(k.Source).Because(why)
		d.Diff = append(d.Diff, k.Diff...)
		all = append(all, outcome.Of(d))
	}
	return all
}

// explainFreshKeys says why a host has not recognized a repeated call.
func (l *Library) explainFreshKeys(o outcome.Outcome, got *observed.Observation) {
	for i, d := range o {
		isItsSource := func(source string) bool { return l.Form.SourceOf(state.Record{Source: source}) == d.Source }
		if d.Kind == outcome.CallRepeated && slices.ContainsFunc(got.FreshKeys, isItsSource) {
			o[i].HasFreshKey = true
			o[i].Diff = slices.Concat([]string{"  its idempotency key has changed between the tries"}, d.Diff)
		}
	}
}

// acceptedTwice finds two copies that overlap and are both accepted, although the second of two in
// a row is refused. Their rows may well be those of one.
func (l *Library) acceptedTwice(got *observed.Observation, repeats []scene.ID) (all []outcome.Outcome) {
	if got.Disturbance.IsRealFault {
		return nil
	}
	for i, s := range got.Steps[:min(len(got.Steps), len(repeats))] {
		inRow := l.Usual(repeats[i])
		if s.IsAcceptedTwice() && inRow != nil && i < len(inRow.Plain.Steps) && !inRow.Plain.Steps[i].IsAcceptedTwice() {
			all = append(all, outcome.Of(outcome.AcceptedTwice.Of(s.Name).Because("one after the other, the second is refused")))
		}
	}
	return all
}

// withoutThoseOfWarm takes the differences of a run. In that with a cold cache, it leaves out what
// the repeated steps cause with working caches too.
func (l *Library) withoutThoseOfWarm(o outcome.Outcome, want scene.References) outcome.Outcome {
	warm := l.Usual(want.Replies)
	if warm == nil {
		return o
	}
	usual := l.againstOrders(warm.Plain, want.AnyOf).Clauses()
	return slices.DeleteFunc(o, func(d outcome.Difference) bool { return slices.Contains(usual, d.Line) })
}

// otherReplies returns the requests whose answers differ from those with working caches.
func (l *Library) otherReplies(got *observed.Observation, id scene.ID) (o outcome.Outcome) {
	warm := l.Usual(id)
	if warm == nil {
		return nil
	}
	replies := got.State
	replies.Records = got.Replies
	for _, found := range warm.nearestEnd(warm.Form.Apply(replies)) {
		d := outcome.NeedsCache.Of(found.Source)
		d.Diff = found.Diff
		if timed := l.timedFields(got, found); len(timed) > 0 { // a miss takes longer than a hit
			o = append(o, timed...)
		} else {
			o = append(o, d)
		}
	}
	return outcome.Of(o...)
}

// timedFields takes a difference between two answers. If no other fields than those of Timed
// differ, it returns each as uncompared.
func (l *Library) timedFields(got *observed.Observation, d outcome.Difference) (all []outcome.Difference) {
	requests := slices.Concat(got.Steps, got.Reads)
	i := slices.IndexFunc(requests, func(s observed.Step) bool { return s.Name == d.Source })
	for _, r := range d.Records {
		if i < 0 || len(r.Fields) == 0 {
			return nil
		}
		for _, path := range r.Fields {
			s := requests[i]
			if !l.Timed[s.Route+"."+path] {
				return nil
			}
			all = append(all, uncompared(outcome.WrongAnswer.Of(s.Name, path), s, path))
		}
	}
	return all
}

// longWait finds a request that is refused long after a call has gone wrong, although it is
// accepted in the end. After a crash that is no outcome, since only a lease can free its key.
func longWait(s observed.Step, after observed.Disturbance) outcome.Outcome {
	if after.Over == 0 || after.HitsProcess {
		return nil
	}
	for _, sent := range s.Copies {
		if waited := sent.RefusedAt - max(after.Over, sent.Released.Time); sent.IsAccepted && waited > longRefusal {
			how := fmt.Sprintf("for %v after the call had gone wrong, last with status %d", waited.Round(time.Second), sent.RefusedWith)
			return outcome.Of(outcome.RefusedForLong.Of(s.Name).Because(how))
		}
	}
	return nil
}

// otherSchedules returns the outcomes that another order of goroutines has given a reference.
func (l *Library) otherSchedules(id scene.ID) (all []outcome.Outcome) {
	usual := l.Usual(id)
	if usual == nil {
		return nil
	}
	for _, race := range usual.Races {
		o := slices.Clone(race)
		o[0] = o[0].Because("in another run without faults, as by a race between goroutines")
		all = append(all, o)
	}
	return all
}
