package operators

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/mutation"
)

// Exclude removes the listed mutants from the source. It returns their number, and the entries that
// match nothing.
func (s *Source) Exclude(list []mutation.Equivalent) (left int, stale []mutation.Equivalent) {
	used := make([]bool, len(list))
	all := len(s.Mutants)
	s.Mutants = slices.DeleteFunc(s.Mutants, func(m Mutant) (equivalent bool) {
		for i, e := range list {
			if e.Matches(m.Name) {
				used[i], equivalent = true, true
			}
		}
		return equivalent
	})
	for i, e := range list {
		if !used[i] {
			stale = append(stale, e)
		}
	}
	return all - len(s.Mutants), stale
}
