package scenarios

// Simpler fleets, for shrinking. It works on the workload's JSON, so a new field needs no rule.

import (
	"encoding/json"
	"iter"
	"maps"
	"slices"
)

// needed are the fields without which a fleet would be invalid, or mean something else.
var needed = []string{
	"Fleet", "CloseAt", "Name", "ConsumerGroup", "Topic", "Group", "Do", "Number", "Options", "PollInterval", "LockTimeout", "GuardLease",
	"Every", "Cron",
}

// SimplerFleets yields the workload without one of its parts: first the processes, steps and
// messages, which make a run long, and then the fields.
func (w Workload) SimplerFleets() iter.Seq[Workload] {
	return func(yield func(Workload) bool) {
		var tree any
		if err := json.Unmarshal([]byte(w.String()), &tree); err != nil {
			panic(err) // String writes JSON
		}
		for _, depth := range depths {
			for smaller := range without(tree, depth) {
				text, _ := json.Marshal(smaller) // it came from JSON
				if simpler, err := ParseWorkload(string(text)); err == nil && len(simpler.Fleet) > 0 && !yield(simpler) {
					return
				}
			}
		}
	}
}

// depths has those of the elements of lists, and then those of fields.
var depths = []int{1, 3, 5, 7, 0, 2, 4, 6, 8}

// without yields copies of a JSON value, each without one of its parts at the given depth.
func without(value any, depth int) iter.Seq[any] {
	return func(yield func(any) bool) {
		switch value := value.(type) {
		case []any:
			for i := range slices.Backward(value) {
				if depth == 0 && !yield(slices.Delete(slices.Clone(value), i, i+1)) {
					return
				}
				for part := range within(value[i], depth) {
					if !yield(slices.Replace(slices.Clone(value), i, i+1, part)) {
						return
					}
				}
			}
		case map[string]any:
			for _, key := range slices.Sorted(maps.Keys(value)) {
				smaller := maps.Clone(value)
				delete(smaller, key)
				if depth == 0 && !slices.Contains(needed, key) && !yield(smaller) {
					return
				}
				for part := range within(value[key], depth) {
					smaller[key] = part
					if !yield(smaller) {
						return
					}
				}
			}
		}
	}
}

// within is without for a part of a value.
func within(part any, depth int) iter.Seq[any] {
	if depth == 0 {
		return slices.Values([]any{})
	}
	return without(part, depth-1)
}
