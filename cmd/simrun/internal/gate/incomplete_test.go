package gate

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/reports"
)

func TestAPassWithACaveatIsIncomplete(t *testing.T) {
	for log, want := range map[string]string{
		"searched only in part: the budget was spent":                       "searched only in part: the budget",
		"nondeterminism: two runs without faults differ":                    "nondeterminism: two runs",
		"Sockets are not simulated without the deterministic runtime: off.": "not simulated without the",
		"not simulated: the package variable x":                             "not simulated: the package variable x",
		"a process dialed mail.example, which the simulated network":        "a process dialed mail.example",
		"a connection string of p.URI could not be dialed":                  "a connection string",
		"faults tried: crash 3\n        not tried (not simulated): sigterm": "",
	} {
		tested := &testResults{output: map[string][]byte{}, running: map[string][]string{}}
		tested.add(testEvent{Action: "output", Package: "pay", Test: "TestPay", Output: "    a_test.go:1: " + log + "\n"})
		tested.add(testEvent{Action: "pass", Package: "pay", Test: "TestPay"})
		got := tested.results[len(tested.results)-1].Skipped
		if want == "" && got != "" || want != "" && !strings.HasPrefix(got, "incomplete: "+want) {
			t.Errorf("%q: got %q", log, got)
		}
	}
}

func TestAStrictGateFailsOnAnythingIncomplete(t *testing.T) {
	for _, c := range []struct {
		strict, skipped string
		passes          bool
	}{{"false", "incomplete", true}, {"true", "", true}, {"true", "incomplete", false}} {
		r := reader{Gate: &Gate{}}
		if err := r.read("tests: {packages: [x]}\nstrict: " + c.strict); err != nil {
			t.Fatal(err)
		}
		r.stages[0].steps = []step{func(context.Context) error {
			r.findings.Results = append(r.findings.Results, reports.Result{Name: "TestPay", Skipped: c.skipped})
			return nil
		}}
		var out strings.Builder
		passed, err := r.Run(t.Context(), &out, io.Discard)
		if err != nil || passed != c.passes || strings.Contains(out.String(), "1 incomplete or skipped: TestPay") == passed {
			t.Errorf("%+v: passed %t, %v\n%s", c, passed, err, &out)
		}
	}
	if err := (reader{Gate: &Gate{}}).read("tests: {packages: [x]}\nstrict: maybe"); err == nil || !strings.Contains(err.Error(), "line 2: strict") {
		t.Errorf("got %v", err)
	}
}
