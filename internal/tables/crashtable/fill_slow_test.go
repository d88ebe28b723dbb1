package crashtable

import (
	"slices"
	"testing"
	"time"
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
