//go:build fencepost_integration

package fixes_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func TestMain(m *testing.M) { simtest.Main(m) }

// crashesAndRaces saves time, unless the step of CI asks for the whole tables.
func crashesAndRaces() (options simtest.Options) {
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		if entry.Kind != faults.Crash && entry.Kind != faults.Stall && !long.Asked() {
			options.Without = append(options.Without, entry.Kind)
		}
	}
	return options
}

func TestEachBugLinksToTheFixThatRemovesIt(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: schema})
	findingsOf := func(t *testing.T, p program) []simtest.CrashFinding {
		report, err := servicetest.Explore(crashesAndRaces(), func(w *simtest.World) servicetest.Service { return p.service(server.In(w).URL()) })
		if err != nil {
			t.Fatal(err)
		}
		return report.CrashTable.Findings
	}
	for _, c := range []struct {
		section       string
		before, after program
	}{
		{"two-writes", program{handle: orderInTwoWrites}, program{handle: orderInOneTransaction}},
		{"a-write-and-an-outside-call", program{handle: orderAndMail}, program{orderWithOutbox, relayOutbox}},
		{"a-repeated-request", program{handle: addNote}, program{handle: addNoteOnce}},
		{"a-claim-that-never-expires", program{enqueue, runJobWith(claimForGood)}, program{enqueue, runJobWith(claimWithLease)}},
		{"check-then-act", program{handle: checkThenRedeem}, program{handle: redeemIfUnused}},
	} {
		t.Run(c.section, func(t *testing.T) {
			before := findingsOf(t, c.before)
			if len(before) != 1 || !strings.HasSuffix(before[0].FixURL, "fixes.md#"+c.section) {
				t.Errorf("want one finding with this fix, got %d", len(before))
			}
			for _, f := range before {
				t.Log("before the fix:", f.Story(), f.FullPlan)
			}
			for _, f := range findingsOf(t, c.after) {
				t.Error("after the fix:", f.Story())
			}
		})
	}
}

func TestChangeOfFormatTakesTwoReleases(t *testing.T) {
	canRunTogether := func(a, b release) bool { return a.canRead(b) && b.canRead(a) }
	if canRunTogether(deployed, renames) || canRunTogether(deployed, writesNew) {
		t.Error("one release is enough")
	}
	if !canRunTogether(deployed, readsBoth) || !canRunTogether(readsBoth, writesNew) {
		t.Error("two releases are not enough")
	}
}

func TestThePageShowsThisCode(t *testing.T) {
	source, err := os.ReadFile("bugs_test.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range documented.Blocks(t, "../../docs/guide/fixes.md") {
		block.ExpectIn(t, string(source))
	}
}
