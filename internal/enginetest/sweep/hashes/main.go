// Command hashes prints the hash of the journal of each run of the sweep, one on a line with its
// faults. .ci/same-journals compares its output between two revisions.
package main

import (
	"fmt"
	"log"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func main() {
	if _, err := explore.Search(printing, scenarios.Bug{}, explore.Limits{}); err != nil {
		log.Fatal(err)
	}
}

// printing is the sweep, which prints its lines after each round.
func printing(yield func([]explore.Trial) bool) {
	for round := range sweep.New(sweep.Usual).Rounds {
		hashes := make([]string, len(round))
		if !yield(explore.Watching(round, func(i int, o *explore.Outcome) { hashes[i] = o.Journal.Hash() })) {
			return
		}
		for i, hash := range hashes {
			fmt.Println(hash, round[i].Plan.Faults)
		}
	}
}
