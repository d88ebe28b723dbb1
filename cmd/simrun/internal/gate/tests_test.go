package gate

import (
	"runtime"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/reports"
)

func failureOf(output string) reports.Violation {
	tested := &testResults{output: map[string][]byte{}, running: map[string][]string{}}
	for line := range strings.Lines(output) {
		tested.add(testEvent{Action: "output", Package: "pay", Test: "TestPay", Output: line})
	}
	tested.add(testEvent{Action: "fail", Package: "pay", Test: "TestPay"})
	return tested.results[0].Checks[0].Violations[0]
}

func TestSimtestFailureIncludesItsPlan(t *testing.T) {
	const flags = ` -run '^TestPay$' -simtest.seed=7 -simtest.plan 'fault crash'`
	got := failureOf("    a_test.go:1: a helper's log\n        with details\n" +
		"    a_test.go:2: charged twice\n        \n        reproduce go test pay" + flags + "\n")
	if got.What != "a_test.go:2: charged twice" || !strings.HasSuffix(got.Reproduce, flags) {
		t.Errorf("got %q, %q", got.What, got.Reproduce)
	}
}

func TestLongOutputIsNotCopiedForEachLine(t *testing.T) {
	output := strings.Repeat("a line of the service's log\n", 10_000)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	failureOf(output)
	runtime.ReadMemStats(&after)
	if copies := (after.TotalAlloc - before.TotalAlloc) / uint64(len(output)); copies > 200 {
		t.Errorf("allocated %d times the output", copies)
	}
}
