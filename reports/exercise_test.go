package reports

import (
	"encoding/csv"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/explore"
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
		if err := writeCSV(&out, []Result{result}); err != nil {
			t.Fatal(err)
		}
		rows, err := csv.NewReader(strings.NewReader(out.String())).ReadAll()
		if err != nil || rows[0][11] != "exercise" || rows[1][11] != c.exercise {
			t.Errorf("CSV: %q, %v; want %q", rows, err, c.exercise)
		}
	}
}
