//go:build fencepost_integration

package shop_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

var seeds = flag.Uint64("seeds", 0, "run the whole table of the correct shop at so many seeds")

// The bugs are boolean flags, since the command that reproduces a failure repeats only those.
var bugs = map[string]*bool{
	"lost-mail":      flag.Bool("lost-mail", false, "ignore an error of the mail"),
	"lost-update":    flag.Bool("lost-update", false, "read the balance outside the transaction"),
	"no-transaction": flag.Bool("no-transaction", false, "store a payment and its event one after the other"),
	"cancel-race":    flag.Bool("cancel-race", false, "ship an order without claiming it"),
	"coupon-race":    flag.Bool("coupon-race", false, "check a coupon, and then redeem it"),
	"lost-reminder":  flag.Bool("lost-reminder", false, "record a reminder before it is sent"),
}

func bug() string {
	for _, name := range slices.Sorted(maps.Keys(bugs)) {
		if *bugs[name] {
			return name
		}
	}
	return ""
}

// skipUnlessAsked leaves a whole table, which takes minutes, to a long job of CI. A reader of the
// guide gets it by naming the test or a bug.
func skipUnlessAsked(t *testing.T) {
	t.Helper()
	if flag.Lookup("test.run").Value.String() == "" && bug() == "" {
		long.Only(t)
	}
}

// approved sets one bug, and approves what the file of a test does.
func approved(t *testing.T, test, withBug string) func(*simtest.World) servicetest.Service {
	file, err := os.ReadFile(filepath.Join("testdata", "simtest", test, "approved"))
	if err != nil {
		t.Fatal(err)
	}
	for name, isSet := range bugs {
		given := *isSet
		t.Cleanup(func() { *isSet = given })
		*isSet = name == withBug
	}
	return func(w *simtest.World) servicetest.Service {
		service := map[string]func(*simtest.World) servicetest.Service{"TestShop": open, "TestOrders": openOrders}[test](w)
		for line := range strings.Lines(string(file)) {
			switch verb, rest, _ := strings.Cut(strings.TrimSpace(line), " "); verb {
			case "ignore":
				service.Ignore = append(service.Ignore, rest)
			case "approve":
				service.Approved = append(service.Approved, rest)
			}
		}
		return service
	}
}

// recorder keeps what a Check prints, and does not fail.
type recorder struct {
	testing.TB
	text strings.Builder
}

func (r *recorder) Error(values ...any) { fmt.Fprintln(&r.text, values...) }
func (r *recorder) Log(values ...any)   { r.Error(values...) }

func TestTheManualShowsTheFinding(t *testing.T) {
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	defer flag.Set("test.failfast", flag.Lookup("test.failfast").Value.String())
	flag.Set("test.failfast", "true")
	documented.Verbose(t, true)
	printed := &recorder{TB: t}
	servicetest.Check(printed, simtest.Options{}, approved(t, "TestShop", "no-transaction"))
	documented.BlockWith(t, "../../README.md", "finding 1:").ExpectIn(t, printed.text.String())
}

func TestEachBugIsAnOutcome(t *testing.T) {
	long.Only(t)
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	for _, c := range []struct {
		test, bug string
		kind      faults.Kind
		want      string
	}{
		{"TestShop", "no-transaction", faults.Crash, "POST mail.example/send is missing once when: crash"},
		{"TestShop", "lost-update", faults.Stall, "accounts.cents is lower when: no fault"},
		{"TestShop", "lost-mail", faults.SetClock, "POST mail.example/send is missing when: failed call to mail.example"},
		{"TestOrders", "cancel-race", faults.Stall, "POST /orders/*/cancel is accepted when: no fault"},
		{"TestOrders", "coupon-race", faults.Stall, "POST /users/ada/coupon is accepted twice when: no fault"},
		{"TestOrders", "lost-reminder", faults.Crash, "POST mail.example/reminders is missing when: failed call to mail.example, crash"},
	} {
		t.Run(c.bug, func(t *testing.T) {
			var options simtest.Options // one column is enough, and the whole table takes minutes
			for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
				if entry.Kind != c.kind {
					options.Without = append(options.Without, entry.Kind)
				}
			}
			report, err := servicetest.Explore(options, approved(t, c.test, c.bug))
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range report.CrashTable.Findings {
				t.Log(f.Known)
			}
			harm, causes, _ := strings.Cut(c.want, " when: ")
			for cause := range strings.SplitSeq(causes, ", ") {
				isWanted := func(e simtest.CrashEnding) bool { return e.Difference == harm && e.Cause == cause && !e.Approved }
				if !slices.ContainsFunc(report.CrashTable.Endings, isWanted) {
					t.Errorf("want %q in the %s", c.want, report.CrashTable)
				}
			}
		})
	}
}

func TestApprovalsHoldAtOtherSeeds(t *testing.T) {
	long.Only(t)
	all := []simtest.Options{{Seed: 2, Shard: "0/16"}}
	for seed := range *seeds {
		all = append(all, simtest.Options{Seed: seed + 1})
	}
	for _, test := range []string{"TestShop", "TestOrders"} {
		t.Run(test, func(t *testing.T) {
			for _, options := range all {
				report, err := servicetest.Explore(options, approved(t, test, ""))
				if err != nil {
					t.Fatal(err)
				}
				if report.Status != simtest.Passed {
					t.Errorf("seed %d: %s %q, with the %s", options.Seed, report.Status, report.Reasons, report.CrashTable)
				}
			}
		})
	}
}
