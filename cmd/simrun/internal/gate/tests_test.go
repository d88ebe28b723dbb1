package gate

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/testjson"
	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/reports"
)

func failureOf(output string) reports.Violation {
	tested := &testResults{output: map[string][]byte{}, running: map[string][]string{}}
	for line := range strings.Lines(output) {
		tested.add(testjson.Event{Action: "output", Package: "pay", Test: "TestPay", Output: line})
	}
	tested.add(testjson.Event{Action: "fail", Package: "pay", Test: "TestPay"})
	return tested.results[0].Checks[0].Violations[0]
}

func TestEachFailureOfATestIsPrintedWithItsPlan(t *testing.T) {
	tested := &testResults{output: map[string][]byte{}, running: map[string][]string{}}
	for i, text := range []string{"charged twice", "never recovers"} {
		record, _ := json.Marshal(runner.Record{Text: text, Flags: []string{fmt.Sprint("-simtest.seed=", i+1)}})
		tested.add(testjson.Event{Action: "attr", Package: "pay", Test: "TestPay", Key: attribute.Record, Value: base64.StdEncoding.EncodeToString(record)})
		tested.add(testjson.Event{Action: "output", Package: "pay", Test: "TestPay", Output: "    a_test.go:2: " + text + "\n"})
	}
	tested.add(testjson.Event{Action: "fail", Package: "pay", Test: "TestPay"})
	r := reader{Gate: &Gate{}}
	if err := r.read("tests: {packages: [x]}"); err != nil {
		t.Fatal(err)
	}
	r.stages[0].steps = []step{func(context.Context) error { r.findings.Results = tested.results; return nil }}
	var out strings.Builder
	passed, err := r.Run(t.Context(), &out, io.Discard)
	want := regexp.MustCompile(`1 FAILED.*\n.*charged twice\n.*seed=1\n.*never recovers\n.*seed=2\n`)
	if err != nil || passed || !want.MatchString(out.String()) {
		t.Errorf("passed %t, %v\n%s", passed, err, &out)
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

func TestAFailureThatTheTestExpectsIsNotReported(t *testing.T) {
	record, err := json.Marshal(runner.Record{Text: "violated: the planted bug"})
	if err != nil {
		t.Fatal(err)
	}
	tested := &testResults{output: map[string][]byte{}, running: map[string][]string{}}
	for _, event := range []testjson.Event{
		{Action: "attr", Key: attribute.Record, Value: base64.StdEncoding.EncodeToString(record)},
		{Action: "output", Output: "    a_test.go:9: the real reason\n"},
		{Action: "fail"},
	} {
		event.Package, event.Test = "pay", "TestPay"
		tested.add(event)
	}
	if got := tested.results[0].Checks[0].Violations; len(got) != 1 || got[0].What != "a_test.go:9: the real reason" {
		t.Errorf("got %+v", got)
	}
}
