package history

import (
	"fmt"
	"slices"
)

// Rising finds a fencing token that is not greater than those before it.
func Rising(f *Facts) []Harm {
	for n, t := range f.Holds {
		for _, earlier := range slices.Backward(f.Holds[:n]) {
			if t.Token == earlier.Token || (t.Token < earlier.Token && !f.mayPrecede(t, earlier)) {
				what := fmt.Sprintf("%s has got token %d after %s got %d", t.Process, t.Token, earlier.Process, earlier.Token)
				return []Harm{harmOfTurns(Token, RaisesTokens, what, earlier, t)}
			}
		}
	}
	return nil
}
