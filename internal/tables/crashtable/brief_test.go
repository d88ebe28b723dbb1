package crashtable

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

func TestPanicTakesTheBlockOfAnotherFindingButNotOfTheFirst(t *testing.T) {
	for panics, want := range []int{3, 2, 1, 1} {
		table := &Table{}
		for range 4 {
			table.Findings = append(table.Findings, Finding{Name: "a bug", failure: &finding.Failure{}})
		}
		table.Findings = append(table.Findings, make([]Finding, panics)...)
		blocks := 0
		for _, f := range table.failing() {
			if HasBlock(table, f) {
				blocks++
			}
		}
		if blocks != want {
			t.Errorf("beside %d panics, %d findings have a block, want %d", panics, blocks, want)
		}
	}
}

func TestPanicsBeyondTheFirstScreenGetALine(t *testing.T) {
	table := &Table{}
	for line := range 4 {
		violation := finding.Violation{What: "api panics: no store\n  its stack", At: finding.Source{Path: "/app/main.go", Line: line + 1}}
		table.Findings = append(table.Findings, Finding{Cell: Cell{Outcome: Fails}, failure: &finding.Failure{Violation: violation}})
	}
	const want = "FAILS: api panics: no store, at main.go:4\nFor the details of these, add -v\n"
	if got := InBrief(table, "the command"); got != want {
		t.Error(got)
	}
}

func TestSummaryCountsTheOmittedReplaysAmongWhatIsNotChecked(t *testing.T) {
	table := &Table{unchecked: Unchecked{Races: 1}}
	const want = "0 findings in 9 runs. -v prints the table, and what the flow does without a fault. It was tested on MySQL 8.4.2.\n" +
		"not checked: 1 race, 2 replays in a fresh process. -v names them."
	if got := SummaryOf(table, Totals{Runs: 9, Servers: []string{"MySQL 8.4.2"}, OmittedReplays: 2}); got != want {
		t.Error(got)
	}
}
