package simtest

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLargeFaultsTakeTheirTimeFromTheSearch(t *testing.T) {
	for name, c := range map[string]struct {
		options Options
		left    time.Duration // for the search, after single faults of 8 s
	}{
		"default budget": {Options{Budget: 20 * time.Second, defaultBudget: true}, 20 * time.Second},
		"given budget":   {Options{Budget: 20 * time.Second}, 12 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			table := &tableSearch{searcher: &searcher{subject: subject{options: c.options, seen: &observations{}}, report: &Report{}}}
			table.Deadline = time.Now().Add(c.options.Budget)
			beginSearch := table.suspendDefaultBudget()
			time.Sleep(8 * time.Second)
			restore := table.borrowBudget()
			share := time.Until(table.Deadline)
			time.Sleep(share)
			table.Cut = "1 of 9 large faults"
			restore()
			beginSearch()
			if rest := time.Until(table.Deadline); share != c.left/2 || rest != c.left/2 {
				t.Errorf("%s: of %v, they get %v and the search %v", name, c.left, share, rest)
			}
			if table.Stopped() || !strings.Contains(table.report.Cut, "after 1 of 9 large faults") {
				t.Errorf("%s: the search must go on, and the report say what is missing: %q", name, table.report.Cut)
			}
		})
	}
}
