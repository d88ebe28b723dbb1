package table

// Which keys with a TTL belong to the state: those that outlive the runs, unless they may be
// caches.

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// longestRun is for how many times Recovery a fault can prolong a run, with its wait to settle.
const longestRun = 25

// cacheTTL is the longest TTL that is usual for a cache. No run can tell a key that a correct
// program may fail to write from one that it must.
const cacheTTL = time.Hour

const shortLived = "they may be caches, or end during a run"

const expires = " (it expires)"

// learnExpiry takes a survey that has all keys, and removes those that no later run lists.
func (l *learner) learnExpiry(survey *probe) {
	o := &l.omitted
	o.horizon = survey.State.Lasted + max(cacheTTL, longestRun*l.test.App.Recovery)
	o.outlives = map[string]bool{}
	for _, listing := range append(slices.Collect(maps.Values(survey.Between)), survey.Before, survey.State) {
		for _, r := range listing.Records {
			if outlives, isKnown := o.outlives[r.Source]; r.TTL > 0 && (outlives || !isKnown) {
				o.outlives[r.Source] = listing.Lasted+r.TTL > o.horizon
			}
		}
	}
	o.revoked = revokedSources(survey.Observation)
	maps.DeleteFunc(o.revoked, func(source string, _ bool) bool {
		return o.outlives[source] || isFilledOnMiss(source, survey.Observation)
	})
	for source, outlives := range o.outlives {
		remains := slices.ContainsFunc(survey.State.Records, func(r state.Record) bool { return r.Source == source && r.TTL > 0 })
		switch {
		case outlives && isFilledOnMiss(source, survey.Observation):
			o.outlives[source] = false
			o.name("a read or a miss fills them, so they may be caches", source+expires)
		case !outlives && remains:
			o.name(shortLived, o.nameOf(source)+expires)
		}
	}
	survey.edit(func(listing *outcome.Listing) {
		listing.Omitted = slices.DeleteFunc(slices.Clone(listing.Records), func(r state.Record) bool { return !o.has(r) })
	})
	survey.filter(o.without)
}

// revokedSources has those in which a step deletes a key before it expires, as a logout does.
func revokedSources(survey *observed.Observation) map[string]bool {
	sources := map[string]bool{}
	for step, before := range survey.Between {
		after := survey.After(step)
		remains := map[string]bool{}
		for _, r := range after.Records {
			remains[r.Get(state.KeyField)] = true
		}
		for _, r := range before.Records {
			if r.TTL > 0 && before.Lasted+r.TTL > after.Lasted && !remains[r.Get(state.KeyField)] {
				sources[r.Source] = true
			}
		}
	}
	return sources
}

// learnCaches plays the flow without each kind of uncompared keys that a read looks at. If it gets
// along, they are a cache: to ignore them would hide a stale answer. Without its session it does
// not get along.
func (l *learner) learnCaches(survey *observed.Observation) error {
	l.unchecked.Caches = map[string]string{}
	for _, source := range slices.Sorted(maps.Keys(l.omitted.outlives)) {
		if l.usual() == nil || l.omitted.outlives[source] || !isUsedByRead(source, survey) {
			continue
		}
		_, pattern, _ := strings.Cut(source, ":")
		v := plain
		v.records.Calls = true
		v.caches = []string{pattern}
		cold, err := l.probeOnce(l.workload.WithoutCaches(), v)
		if err != nil {
			return err
		}
		if l.getsAlong(cold.Observation, source) {
			l.unchecked.Caches[l.omitted.nameOf(source)] = pattern
		}
	}
	return nil
}

// getsAlong takes a run without the keys of a source. If a miss fills them, other answers only show
// that the usual ones are stale.
func (l *learner) getsAlong(cold *observed.Observation, source string) bool {
	usual := l.usual().Plain
	return cold.IsComplete() && cold.Flow == nil && cold.HasAnswersOf(usual) &&
		(isFilledOnMiss(source, cold) || l.Library.KnowsReplies(slices.Concat(cold.Sent(), cold.Reads), usual))
}

func isUsedByRead(source string, survey *observed.Observation) bool {
	return slices.ContainsFunc(survey.Calls, func(c observed.Call) bool {
		return slices.ContainsFunc(c.Uses, func(use operation.Use) bool { return state.MayBeObject(source, use.Object) }) &&
			slices.ContainsFunc(survey.Reads, func(read observed.Step) bool { return read.IsDuring(c) })
	})
}

// isFilledOnMiss reports whether a read of the flow writes a key, or a step does so after it has
// looked first there and then elsewhere.
func isFilledOnMiss(source string, survey *observed.Observation) bool {
	for _, request := range slices.Concat(survey.Steps, survey.Reads) {
		hasMissed, hasLoaded := false, request.Place.IsRead()
		for _, c := range survey.Calls {
			if !request.IsDuring(c) {
				continue
			}
			isOwn := state.IsTarget(source, c.Target)
			switch {
			case isOwn && c.IsDurable && hasLoaded, request.Place.IsRead() && hasWritten(c, source):
				return true
			case isOwn && c.IsRead():
				hasMissed = true
			case hasMissed && (c.IsRead() || c.IsToHost()):
				hasLoaded = true
			}
		}
	}
	return false
}

// hasWritten reports whether the store says that a call has written a source. A script has no
// target that would show it.
func hasWritten(c observed.Call, source string) bool {
	return c.IsDurable && slices.ContainsFunc(c.Uses, func(use operation.Use) bool { return use.Writes && state.MayBeObject(source, use.Object) })
}
