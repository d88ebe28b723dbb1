package crashtable

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

func TestASlowTablePrintsEachKindOfFindingOnce(t *testing.T) {
	var news tableNews
	add := func(outcome, what string) {
		verdict := &Verdict{Trial: Trial{Scene: "one-job"}}
		verdict.Harm.Outcome = outcome
		verdict.Harm.What = what
		news.add(verdict, 3)
	}
	expect := func(after time.Duration, want ...string) {
		t.Helper()
		if got := news.due(news.began.Add(after)); !slices.Equal(got, want) {
			t.Errorf("after %v: got %q, want %q", after, got, want)
		}
	}
	const flags = "  -simtest.seed=3 -simtest.plan 'scene one-job'"
	add("lost", "job-1 is lost")
	expect(time.Second)
	add("lost", "job-2 is lost")
	expect(newsAfter, "found: job-1 is lost", flags)
	add("twice", "job-1 runs twice")
	expect(newsAfter, "found: job-1 runs twice", flags)
}

func TestTheSearchFollowsLargeFaultsThatWereCutShort(t *testing.T) {
	table := &Filler{Searcher: &search.Searcher{}, Subject: &Subject{}, Budget: &budget.Budget{Length: time.Hour}}
	table.Budget.Enter(table.stage())
	restore := table.borrowBudget()
	table.Cut = "1 of 9 large faults"
	restore()
	if table.Stopped() || !strings.Contains(table.Lacks, "after 1 of 9 large faults") {
		t.Errorf("the search must go on, and the report say what is missing: %q", table.Lacks)
	}
}
