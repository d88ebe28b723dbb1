package reports

import (
	"encoding/csv"
	"io"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/properties"
)

func TestJUnitAndCSVShowWhatWasNotChecked(t *testing.T) {
	ofRun := func(count properties.Count, excuses ...string) Check {
		return Check{Name: "a", Exercise: new(properties.Verdict{Count: count, Excuses: excuses}.Exercise())}
	}
	for _, c := range []struct {
		check             Check
		exercise, skipped string
	}{
		{Check{Name: "a"}, "", ""},
		{ofRun(properties.Count{Checked: 1, Excused: 1}, "stall"), "held", ""},
		{ofRun(properties.Count{Excused: 2}, "stall"), "excused", "2 excused (stall)"},
		{ofRun(properties.Count{}), "not exercised", "not exercised"},
		{Check{Name: "a", Runs: &explore.RunCount{Exercised: 1}}, "held", ""},
		{Check{Name: "a", Runs: &explore.RunCount{Excused: 3}}, "excused", "excused in 3 runs, and checked in none"},
		{Check{Name: "a", Runs: &explore.RunCount{}}, "not exercised", "not exercised"},
		{Check{Name: "a", Runs: &explore.RunCount{}, Violations: []Violation{{What: "no"}}}, "violated", ""},
	} {
		result := Result{Checks: []Check{c.check}}
		suite, skipped := junitSuiteOf(&result), ""
		if message := suite.Cases[0].Skipped; message != nil {
			skipped = message.Message
		}
		if skipped != c.skipped || (suite.Skipped == 1) != (c.skipped != "") {
			t.Errorf("JUnit skips %d with %q, want %q", suite.Skipped, skipped, c.skipped)
		}
		var out strings.Builder
		if err := filtered(writeCSV)(&out, []Result{result}); err != nil {
			t.Fatal(err)
		}
		rows, err := csv.NewReader(strings.NewReader(out.String())).ReadAll()
		if err != nil || rows[0][11] != "exercise" || rows[1][11] != c.exercise {
			t.Errorf("CSV: %q, %v; want %q", rows, err, c.exercise)
		}
	}
}

func TestMergedResultsAndSummariesShowWhatWasNotChecked(t *testing.T) {
	round := func(fencing, retries properties.Count) Result {
		return Result{Runs: 1, Checks: []Check{
			{Name: "recovery in time"},
			{ID: "I3", Name: "fencing", Exercise: new(properties.Verdict{Count: fencing}.Exercise())},
			{ID: "I6", Name: "numbering", Exercise: new(properties.Verdict{Count: retries}.Exercise())},
		}}
	}
	var all Result
	all.Add(round(properties.Count{Checked: 5}, properties.Count{}))
	all.Add(round(properties.Count{}, properties.Count{Excused: 2}))
	all.Count(explore.Exercised{"I3": {Exercised: 1}})
	if c := all.Checks; c[0].Runs != nil || *c[1].Runs != (explore.RunCount{Exercised: 2}) || *c[2].Runs != (explore.RunCount{Excused: 1}) {
		t.Errorf("got %v, %v and %v", c[0].Runs, c[1].Runs, c[2].Runs)
	}
	for _, write := range []func(io.Writer, []Result) error{filtered(writeMarkdown), filtered(writeOverview)} {
		var out strings.Builder
		if err := write(&out, []Result{all}); err != nil || !strings.Contains(out.String(), "Not exercised, or always excused: I6 exactly one next attempt.") {
			t.Errorf("%v\n%s", err, out.String())
		}
	}
	if got := Unchecked(all, round(properties.Count{}, properties.Count{Checked: 1})); got != "" {
		t.Errorf("another result has checked it: %s", got)
	}
}
