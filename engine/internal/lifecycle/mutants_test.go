package lifecycle

import (
	"slices"
	"strings"
	"testing"

	mutants "github.com/fencepost-sim/fencepost/internal/mutation/commands"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
)

// The tests of package properties read the file, and fail unless they send each of these writes.
func TestTheMutantsOfAllWritesAreListed(t *testing.T) {
	var names []string
	for _, w := range writes() {
		if !strings.HasPrefix(w.collection, "p.") { // a Retry gets the name as an argument
			w.command.Collection = commands.History
		}
		for _, m := range mutants.Of(w.command) {
			names = append(names, m.String())
		}
	}
	slices.Sort(names)
	golden.Compare(t, "testdata/mutants.golden", strings.Join(slices.Compact(names), "\n")+"\n")
}
