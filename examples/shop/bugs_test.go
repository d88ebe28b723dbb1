package shop_test

import (
	"flag"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

var seeds = flag.Uint64("seeds", 0, "run the whole table of the correct shop at so many seeds")

// explore approves what the file of TestShop does.
func explore(t *testing.T, options simtest.Options, withBug string) *simtest.Report {
	t.Helper()
	defer flag.Set("bug", *bug)
	*bug = withBug
	report, err := servicetest.Explore(options, func(w *simtest.World) servicetest.Service {
		service := open(w)
		service.Ignore = []string{"orionjs.pulse"}
		service.Approved = []string{"POST mail.example/send is repeated"}
		return service
	})
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func TestEachBugIsAnOutcome(t *testing.T) {
	for _, c := range []struct {
		bug  string
		kind faults.Kind
		want string
	}{
		{"no-transaction", faults.Crash, "POST mail.example/send is missing"},
		{"lost-update", faults.Stall, "accounts.cents is lower"},
		{"lost-mail", faults.SetClock, "POST mail.example/send is missing"},
	} {
		var options simtest.Options // one column is enough, and the whole table takes a minute
		for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
			if entry.Kind != c.kind {
				options.Without = append(options.Without, entry.Kind)
			}
		}
		table := explore(t, options, c.bug).CrashTable
		if !slices.ContainsFunc(table.Endings, func(e simtest.CrashEnding) bool { return e.Line == c.want && !e.Approved }) {
			t.Errorf("%s: want %q in the %s", c.bug, c.want, table)
		}
		if c.bug == "no-transaction" {
			documented.Blocks(t, "../../docs/guide/applications.md")[1].ExpectIn(t, table.String())
		}
	}
}

func TestApprovalsHoldAtOtherSeeds(t *testing.T) {
	all := []simtest.Options{{Seed: 2, Shard: "0/16"}}
	for seed := range *seeds {
		all = append(all, simtest.Options{Seed: seed + 1})
	}
	for _, options := range all {
		if report := explore(t, options, ""); report.Status != simtest.Passed {
			t.Errorf("seed %d: %s %q, with the %s", options.Seed, report.Status, report.Reasons, report.CrashTable)
		}
	}
}
