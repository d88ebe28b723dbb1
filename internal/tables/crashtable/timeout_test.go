package crashtable

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// nearTimeout returns the budget of a test that has five of its 300 seconds left. Call it in a
// bubble.
func nearTimeout() *budget.Budget {
	b := &budget.Budget{TestEnds: time.Now().Add(300 * time.Second)}
	b.ReserveForReport()
	time.Sleep(295 * time.Second)
	return b
}

// replayNoter is a subject that only notes that it is replayed.
type replayNoter struct{ isReplayed *bool }

func (r replayNoter) Run(faults.Plan, uint64, world.Hooks) (*finding.Outcome, error) {
	*r.isReplayed = true
	return nil, errors.New("no run")
}

func TestFindingsThatArePrintedInFullAreTracedNearTheTimeoutIfThatFits(t *testing.T) {
	for took, want := range map[time.Duration][]bool{
		100 * time.Millisecond: {true, true, true, false},
		2 * time.Second:        {false, false, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			table := &Table{Cells: make([]Cell, 1)}
			replayed := make([]bool, len(want))
			var failures []finding.Failure
			for i := range replayed {
				run := &finding.Outcome{Took: took}
				found := Finding{example: &outcome.Verdict{}}
				found.Invariant = fmt.Sprint("invariant ", i)
				found.FullPlan = run.Plan.String()
				table.Findings = append(table.Findings, found)
				violation := finding.Violation{Property: found.Invariant}
				failures = append(failures, finding.Failure{Subject: replayNoter{&replayed[i]}, Outcome: run, Violation: violation})
			}
			table.Trace(failures, nearTimeout())
			if !slices.Equal(replayed, want) {
				t.Errorf("with runs of %v, replayed %v, want %v", took, replayed, want)
			}
			for i, found := range table.Findings {
				if replayed[i] != (found.Note == "") {
					t.Errorf("finding %d has the note %q", i+1, found.Note)
				}
			}
		})
	}
}

func TestOnlyAnApplicationsTableIsNotPrintedEarlyNearTheTimeout(t *testing.T) {
	for want, table := range []*Table{{Reference: []string{"POST /pay is accepted"}}, {Cells: []Cell{{Runs: 1}}}} {
		synctest.Test(t, func(t *testing.T) {
			printed := 0
			filler := &Filler{Searcher: &search.Searcher{}, Budget: nearTimeout(), Print: func(string) { printed++ }}
			filler.Table = table
			filler.TimedOut = true
			filler.AnnounceIfCutOff()
			if printed != want {
				t.Errorf("with the reference %q, the table is printed %d times", table.Reference, printed)
			}
		})
	}
}
