package judge

// An ID or a token that every reference both answers with and stores must be stored after a fault
// too.

import (
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// LearnStored finds the fields of each step's answer that refer to a record. It takes the states
// that belong to the reference's Told, and needs both Form and Replies.
func (l *Library) LearnStored(r *Reference, states []outcome.Listing) {
	r.stored = map[int][]string{}
	for k, told := range r.Told {
		var stored map[string]bool
		for step, answer := range told.Records[:min(len(told.Records), len(r.Plain.Steps))] {
			ids := l.Replies.IDs(answer)
			if k == 0 {
				r.stored[step] = slices.Sorted(maps.Keys(ids))
			}
			if stored == nil && len(r.stored[step]) > 0 {
				stored = l.Form.StoredIDs(states[k])
			}
			r.stored[step] = slices.DeleteFunc(r.stored[step], func(path string) bool {
				return len(ids[path]) == 0 || slices.ContainsFunc(ids[path], func(id string) bool { return !stored[id] })
			})
		}
	}
}

// unstoredFields returns the paths at which a step's answer refers to nothing. A further copy of a
// step may rightly replace a token, so a run with one has none.
func (l *Library) unstoredFields(got *observed.Observation, s observed.Step, index int, usual *Reference) []string {
	if len(usual.stored[index]) == 0 || slices.ContainsFunc(got.Steps, func(s observed.Step) bool { return len(s.Copies) > 1 }) {
		return nil
	}
	ids := l.Replies.IDs(recordOf(s))
	return slices.DeleteFunc(slices.Clone(usual.stored[index]), func(path string) bool {
		return !slices.ContainsFunc(ids[path], func(id string) bool { return !l.Form.Mentions(got.State, id) })
	})
}

// isInterrupted reports whether a process was hit, or a step has needed another try.
func isInterrupted(got *observed.Observation) bool {
	return got.Disturbance.HitsProcess || slices.ContainsFunc(got.Sent(), func(s observed.Step) bool { return s.Copies[0].Tries > 1 })
}
