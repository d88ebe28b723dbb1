package judge

// A surplus key with a TTL may be one that a repeat has added, which no run can judge. One that a
// step should have deleted is a finding.

import (
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// surplusKeys returns the keys that may be spare, and those that should be gone.
func (l *Library) surplusKeys(got *observed.Observation, id scene.ID) (spare, undeleted outcome.Outcome) {
	usual := l.Usual(id)
	end := got.State.With(l.isRevoked)
	hasTTL := slices.ContainsFunc(end.Records, func(r state.Record) bool { return r.TTL > 0 })
	if !hasTTL || len(got.Sent()) != len(usual.Plain.Sent()) {
		return nil, nil
	}
	for _, d := range usual.Form.Leftovers(usual.Before, usual.Ends[0], usual.Form.Apply(end)) {
		isOfSource := func(r state.Record) bool { return l.Form.SourceOf(r) == d.Source }
		step := -1
		if l.isInOrder(got, id) {
			step = l.missedDeletion(got, d.Source)
		}
		if step >= 0 {
			d.Tolerated = ""
			d.OfStep = got.Steps[step].Name
			undeleted = append(undeleted, d.Because("a run without faults deletes that key"))
		} else if !slices.ContainsFunc(end.Omitted, isOfSource) { // the reference lists none of those
			spare = append(spare, d)
		}
	}
	return spare, undeleted
}

// missedDeletion returns the first step that has found its usual keys in a source and deleted
// fewer, or -1.
func (l *Library) missedDeletion(got *observed.Observation, source string) int {
	for _, step := range slices.Sorted(maps.Keys(l.Deletions)) {
		usual := l.Deletions[step]
		own := l.Form.Deletions(outcome.Course{
			Before: got.Between[step].With(l.isRevoked), After: got.After(step).With(l.isRevoked), End: got.State.With(l.isRevoked),
		})[source]
		if own.Had >= usual[source].Had && own.Deleted < usual[source].Deleted {
			return step
		}
	}
	return -1
}

// isRevoked reports whether a step deletes keys of that kind. They must then go even if their TTL
// is too short to compare them otherwise.
func (l *Library) isRevoked(r state.Record) bool {
	for _, usual := range l.Deletions {
		if usual[l.Form.SourceOf(r)].Deleted > 0 {
			return true
		}
	}
	return false
}
