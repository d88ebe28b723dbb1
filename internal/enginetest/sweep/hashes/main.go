// Command hashes prints the hash of the journal of each run of the sweep, one on a line.
// .ci/same-journals compares its output between two revisions.
package main

import (
	"fmt"
	"log"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func main() {
	for s := sweep.New(1); len(s.Cases()) > 0; {
		lines, err := nextRound(s)
		if err != nil {
			log.Fatal(err)
		}
		for _, line := range lines {
			fmt.Println(line)
		}
	}
}

// nextRound runs a round, and returns each run's hash with its faults.
func nextRound(s *sweep.Sweep) ([]string, error) {
	cases := s.Cases()
	lines := make([]string, len(cases))
	err := s.Round(func(i int) (*journal.Journal, error) {
		run, err := cases[i].Run(scenarios.Bug{})
		if err != nil {
			return nil, err
		}
		lines[i] = fmt.Sprint(run.Journal.Hash(), " ", cases[i].Plan.Faults)
		return run.Journal, nil
	})
	return lines, err
}
