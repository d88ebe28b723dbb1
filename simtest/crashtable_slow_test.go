package simtest

import (
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

func TestASlowTablePrintsEachKindOfFindingOnce(t *testing.T) {
	var news tableNews
	add := func(outcome, what string) {
		verdict := &crashtable.Verdict{Trial: crashtable.Trial{Scene: "one-job"}}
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

func TestLargeFaultsLeaveTimeForOtherTests(t *testing.T) {
	cutOff := time.Now().Add(3 * time.Hour)
	table := &tableSearch{searcher: &searcher{subject: subject{seen: &observations{}}, report: &Report{}}}
	table.subject.seen.cutOff.Store(&cutOff)
	table.endBeforeTimeout()
	restore := table.leaveTimeForOtherTests()
	if share := time.Until(table.Deadline).Round(time.Hour); share != time.Hour {
		t.Errorf("they get %v of three hours", share)
	}
	table.Cut = "1 of 9 large faults"
	restore()
	if table.Stopped() || !table.Deadline.Equal(cutOff) || table.report.Cut != timeoutText("1 of 9 large faults") {
		t.Errorf("the search must go on, and the report say what is missing: %q", table.report.Cut)
	}
}
