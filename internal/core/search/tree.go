package search

import "slices"

// Chooser picks one of several options for a run of Tree, or returns -1 to end the run. It calls
// state only once the run is past the replayed prefix of choices.
type Chooser[State comparable] func(options int, state func() State) int

// Walk is the result of Tree.
type Walk struct {
	States, Runs int
	Truncated    bool  // the state limit was reached
	Choices      []int // of the last run
}

// Tree enumerates every sequence of choices depth-first, and visits each state once. It stops at
// the first run that fails, or beyond the limit of states.
func Tree[State comparable](limit int, run func(Chooser[State]) (failed bool)) (walk Walk) {
	seen := map[State]bool{}
	for pending := [][]int{nil}; len(pending) > 0 && !walk.Truncated; {
		last, depth := len(pending)-1, 0
		walk.Choices, pending = pending[last], pending[:last]
		failed := run(func(options int, state func() State) int {
			if depth++; depth <= len(walk.Choices) {
				return walk.Choices[depth-1]
			}
			here := state()
			if seen[here] {
				return -1
			}
			seen[here] = true
			for other := 1; other < options; other++ {
				pending = append(pending, append(slices.Clone(walk.Choices), other))
			}
			walk.Choices = append(walk.Choices, 0)
			return 0
		})
		if walk.Runs, walk.States = walk.Runs+1, len(seen); failed {
			break
		}
		walk.Truncated = len(seen) > limit
	}
	return walk
}
