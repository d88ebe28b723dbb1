//go:build fencepost_integration

package reported

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

func TestMain(m *testing.M) {
	twins.SilenceRedis()
	simtest.Main(m)
}

// world builds the faulty or the fixed twin of a bug.
type world func(w *simtest.World, fixed bool)

// plain is the setup of a world that needs no server.
func plain(build world) func(*testing.T) world { return func(*testing.T) world { return build } }

// bugs is in the order of selection.txt.
var bugs = []struct {
	name, source string // source is below https://github.com/
	setup        func(*testing.T) world
}{
	{"rename-without-fsync", "Keith-CY/carrier/pull/1269", plain(renameWithoutFsync)},
	{"stale-socket-file", "getoutreach/localizer/issues/38", plain(staleSocketFile)},
	{"close-without-flush", "DataDog/datadog-go/issues/18", plain(closeWithoutFlush)},
	{"write-timeout-retried", "scylladb/gocql/issues/1075", plain(writeTimeoutRetried)},
	{"read-deadline-only", "fortio/fortio/issues/583", plain(readDeadlineOnly)},
	{"release-without-owner", "nexspence/nexspence/issues/223", plain(releaseWithoutOwner)},
	{"election-runs-once", "Smana/runlore/pull/250", plain(electionRunsOnce)},
	{"no-resubscribe", "gost/server/issues/165", plain(noResubscribe)},
	{"send-under-mutex", "treeverse/lakeFS/issues/1390", plain(sendUnderMutex)},
	{"send-on-closed-channel", "gnacho/netpulse/issues/202", plain(sendOnClosedChannel)},
	{"worker-slot-leak", "monetr/monetr/issues/2700", workerSlotLeak},
	{"truncate-before-write", "netbirdio/netbird/issues/237", plain(truncateBeforeWrite)},
	{"pool-slot-leak", "buraksezer/connpool/issues/4", plain(poolSlotLeak)},
	{"unlocked-read", "globalsign/mgo/issues/135", plain(unlockedRead)},
	{"empty-checkpoint", "kubernetes/kubernetes/issues/52222", plain(emptyCheckpoint)},
}

// result is what Explore said of one twin.
type result struct {
	simtest.Report
	err error
}

func try(t *testing.T, options simtest.Options, build world, fixed bool) result {
	report, err := simtest.Explore(options, func(w *simtest.World) { build(w, fixed) })
	if err != nil {
		t.Errorf("fixed=%t: %v", fixed, err)
		return result{err: err}
	}
	return result{Report: *report}
}

func (r result) failed() bool { return len(r.Failures) > 0 }

// cells formats the verdict, the number of runs, and the violation or what limits the verdict.
func (r result) cells(failed, passed string) string {
	verdict, detail := passed, strings.Join(append([]string{r.Cut, r.Warning}, r.NotSimulated...), " ")
	switch {
	case r.err != nil:
		verdict, detail = "error", r.err.Error()
	case r.failed():
		violation := r.Failures[0].Violation
		verdict, detail = failed, violation.Property+": "+violation.What+" "+detail
	}
	return fmt.Sprintf("%s | %d | %s", verdict, r.Runs, strings.Join(strings.Fields(detail), " "))
}

func TestFixedTwinsPassWithoutFaults(t *testing.T) {
	twins.NeedRuntime(t)
	noFaults := simtest.Options{Plan: "\n"}
	for _, bug := range bugs {
		t.Run(bug.name, func(t *testing.T) {
			build := bug.setup(t)
			t.Log("faulty twin:", try(t, noFaults, build, false).cells("fails", "passes"))
			if fixed := try(t, noFaults, build, true); fixed.failed() {
				t.Error(simtest.Describe(&fixed.Failures[0]))
			}
		})
	}
}

func TestKeptPlans(t *testing.T) {
	twins.NeedRuntime(t)
	for _, bug := range bugs {
		if bug.name == "unlocked-read" && !simos.WatchesRaces() { // a data race with no other symptom
			continue
		}
		t.Run(bug.name, func(t *testing.T) {
			build := bug.setup(t)
			twins.KeptPlanFails(t, "", func(w *simtest.World) { build(w, false) })
		})
	}
}

// A miss is a measurement, and does not fail this test. An error or an accused fixed twin does.
func TestFirstTry(t *testing.T) {
	long.Only(t)
	twins.NeedRuntime(t)
	var rows []string
	found, accused := 0, 0
	for _, bug := range bugs {
		t.Run(bug.name, func(t *testing.T) {
			build := bug.setup(t)
			faulty, fixed := try(t, simtest.Options{}, build, false), try(t, simtest.Options{}, build, true)
			row := fmt.Sprintf("| [%s](https://github.com/%s) | %s | %s |",
				bug.name, bug.source, faulty.cells("found", "missed"), fixed.cells("accused", "passed"))
			rows = append(rows, row)
			t.Log(row)
			if faulty.failed() {
				found++
				t.Log(simtest.Describe(faulty.Failures[0].Shrink())) // shows whether it is the reported bug
			}
			if fixed.failed() {
				accused++
				t.Error("the fixed twin is accused:", simtest.Describe(fixed.Failures[0].Shrink()))
			}
		})
	}
	t.Logf("found %d of %d; fixed twins accused: %d\n\n"+
		"| bug | faulty twin | runs | violation or note | fixed twin | runs | violation or note |\n"+
		"|---|---|---|---|---|---|---|\n%s", found, len(rows), accused, strings.Join(rows, "\n"))
}
