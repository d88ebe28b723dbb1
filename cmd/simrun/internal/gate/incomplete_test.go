package gate

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/testjson"
	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/simtest"
)

func TestOnlyAnAttributeMakesAPassIncomplete(t *testing.T) {
	for want, event := range map[string]testjson.Event{
		"incomplete: any words": {Action: "attr", Key: attribute.Incomplete, Value: "any words"},
		"":                      {Action: "output", Output: "    a_test.go:1: " + simtest.CutShort + "a user's own log\n"},
	} {
		tested := &testResults{output: map[string][]byte{}, running: map[string][]string{}}
		event.Package, event.Test = "pay", "TestPay"
		tested.add(event)
		tested.add(testjson.Event{Action: "pass", Package: "pay", Test: "TestPay"})
		if got := tested.results[len(tested.results)-1].Skipped; got != want {
			t.Errorf("got %q, want %q", got, want)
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

func TestAnAcceptedFindingStaysVisibleAndOneThatIsGoneFailsAStrictGate(t *testing.T) {
	for key, want := range map[attribute.Key]string{
		attribute.Accepted: "note  pay: TestPay: the finding\n",
		attribute.Gone:     "SKIP  pay TestPay (accepted finding): the finding\n",
	} {
		tested := &testResults{output: map[string][]byte{}, running: map[string][]string{}}
		tested.add(testjson.Event{Action: "attr", Package: "pay", Test: "TestPay", Key: key, Value: "the finding"})
		tested.add(testjson.Event{Action: "pass", Package: "pay", Test: "TestPay"})
		r := reader{Gate: &Gate{}}
		if err := r.read("tests: {packages: [x], keep-going: True}\nstrict: TRUE"); err != nil {
			t.Fatal(err)
		}
		r.stages[0].steps = []step{func(context.Context) error { r.findings.Results = tested.results; return nil }}
		var out strings.Builder
		passed, err := r.Run(t.Context(), &out, io.Discard)
		if err != nil || passed != (key == attribute.Accepted) || !strings.Contains(out.String(), want) ||
			!strings.Contains(out.String(), "1 of 1 tests passed") {
			t.Errorf("%s: passed %t, %v\n%s", key, passed, err, &out)
		}
	}
}
