package outline

// Which steps can destroy earlier data if they break off.

import (
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// Rewrites returns the durable writes of a step to earlier data that it writes again after a
// commit. The run needs its Between.
func (s Step) Rewrites(run *observed.Observation) (first []observed.Call) {
	before, after := run.Between[s.Place.Step].Records, run.After(s.Place.Step).Records
	// Going backwards, written has the objects of all later writes, and afterCommit those that a
	// commit precedes.
	written, afterCommit := Touched{}, Touched{}
	hasData := map[string]bool{}
	for _, c := range slices.Backward(s.Handling) {
		if c.Backend == faultspec.Files && c.Has(operation.PartOfCall) {
			continue
		}
		isVisible := c.Changes || c.Backend == faultspec.Files // a file has no commit
		if isVisible {
			maps.Copy(afterCommit, written)
		}
		own := TouchedBy([]observed.Call{c})
		maps.DeleteFunc(own, func(_ string, writes bool) bool { return !writes })
		maps.Copy(written, own)
		for object := range own.Conflicts(afterCommit) {
			if _, ok := hasData[object]; !ok {
				hasData[object] = holdsData(object, before, after)
			}
			if hasData[object] && (c.IsDurable || isVisible) {
				first = append(first, c)
			}
		}
	}
	return first
}

// holdsData goes by the states for files, since a call does not say which one it changes.
func holdsData(object string, before, after []state.Record) bool {
	return slices.ContainsFunc(before, func(r state.Record) bool {
		switch object {
		case window.AnyObject:
			return r.Kind != state.Answer
		case window.Files:
			isKept := func(other state.Record) bool { return other.Source == r.Source && slices.Equal(other.Values, r.Values) }
			return r.Kind == state.File && !slices.ContainsFunc(after, isKept)
		}
		return state.MayBeObject(r.Source, object)
	})
}
