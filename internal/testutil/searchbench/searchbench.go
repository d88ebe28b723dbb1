// Package searchbench turns the tests of known bugs into a benchmark of the search; see
// .ci/search-benchmark. That script copies it into old releases, so it uses only released names.
package searchbench

import (
	"fmt"
	"os"
	"strconv"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
)

// Measure replaces a test if FENCEPOST_BENCHMARK has a number of seeds. For a faulty world, it
// prints the runs to the first failure at each seed, or 0 for a miss.
func Measure(t *testing.T, options simtest.Options, faulty func(*simtest.World)) {
	seeds, _ := strconv.ParseUint(os.Getenv("FENCEPOST_BENCHMARK"), 10, 64)
	for options.Seed = 1; options.Seed <= seeds && faulty != nil; options.Seed++ {
		report, err := simtest.Explore(options, faulty)
		if err != nil {
			t.Fatal(err)
		}
		if len(report.Failures) > 0 && report.FirstFailure == 0 {
			report.FirstFailure = 1 // without any fault
		}
		fmt.Println("runs", t.Name(), options.Seed, report.FirstFailure)
	}
	if seeds > 0 {
		t.Skip("this is a benchmark")
	}
}
