//go:build !race

package httpidem_test

import (
	"flag"
	"testing"
)

// Allocation counts do not depend on the machine, so a test can check them. The race detector makes
// sync.Pool drop items, hence the build constraint.
func TestAllocationsPerCall(t *testing.T) {
	set := flag.Lookup("test.benchtime").Value
	defer func(before string) { _ = set.Set(before) }(set.String())
	if err := set.Set("1000x"); err != nil {
		t.Fatal(err)
	}
	allocations := func(benchmark func(*testing.B)) int64 { return testing.Benchmark(benchmark).AllocsPerOp() }
	if n := allocations(BenchmarkPassThroughWithoutAKey); n != 0 {
		t.Errorf("a pass-through allocates %d times", n)
	}
	if n := allocations(BenchmarkFirstCallOf1KiBJSON) - allocations(BenchmarkUnmounted); n > 25 {
		t.Errorf("a guarded call allocates %d times, more than 25", n)
	}
}
