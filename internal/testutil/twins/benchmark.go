package twins

// The faulty twins as a benchmark of the search; see .ci/search-benchmark. That script also copies
// this file into an earlier release, so it uses only released names.

import (
	"fmt"
	"os"
	"strconv"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
)

// Benchmark replaces a test if FENCEPOST_BENCHMARK has a number of seeds. For a faulty twin, it
// prints the runs to the first failure with default options, or 0 for a miss.
func Benchmark(t *testing.T, faulty func(*simtest.World)) {
	seeds, _ := strconv.ParseUint(os.Getenv("FENCEPOST_BENCHMARK"), 10, 64)
	for seed := uint64(1); seed <= seeds && faulty != nil; seed++ {
		report, err := simtest.Explore(simtest.Options{Seed: seed}, faulty)
		if err != nil {
			t.Fatal(err)
		}
		if len(report.Failures) > 0 && report.FirstFailure == 0 {
			report.FirstFailure = 1 // without any fault
		}
		fmt.Println("runs", t.Name(), seed, report.FirstFailure)
	}
	if seeds > 0 {
		t.Skip("this is a benchmark")
	}
}
