package simtest

// What Check says about its kept plans. Package runner reads and runs them.

import (
	"fmt"
	"sync"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
)

// printKept fails the test for each kept plan that fails, and returns a note for each stale one.
func (s *worldSearch) printKept(result runner.Result) (stale []string) {
	t := s.t
	t.Helper()
	for _, record := range result.Records {
		if record.From == nil {
			continue
		}
		plan := record.From.Path
		if record.From.Moved != "" {
			plan += " (" + record.From.Moved + ")"
		}
		record.Text = plan + " fails again: " + describeRecord(&record)
		record.Text += s.check.replayLine(&record) + s.check.writeReport(&record, nil)
		failWith(t, withIssuers(record))
	}
	for _, plan := range result.Plans {
		if plan.Moved != "" && !plan.Fails {
			stale = append(stale, plan.Path+" is stale: "+plan.Moved)
		}
		for _, fault := range plan.Ineffective {
			t.Logf("%s: this fault has no effect: %s", plan.Path, fault)
		}
		logIfObsolete(t, plan, s.options.logging(t))
		if plan.NeedsRace {
			s.options.announce(t, attribute.NeedsRace, plan.Path+" is the plan of a data race, which is not looked for without -race")
		}
	}
	return stale
}

// keptLine names the file in which the plan of a failure was saved.
func keptLine(t testing.TB, record runner.Explained) string {
	switch {
	case record.KeepError != nil:
		return fmt.Sprintf("\nnot kept: %v\n", record.KeepError)
	case record.Kept == "":
		return ""
	}
	attribute.Set(t, attribute.Kept, record.Kept)
	return fmt.Sprintf("\nkept      %s: commit it, and it is tried first from now on\n", record.Kept)
}

// plansInUse maps a running test and a kept plan to whether a Check has used the plan.
var plansInUse sync.Map

// logIfObsolete logs a kept plan whose faults no longer fire. It waits for the end of the test,
// because the plan may belong to another of its Checks.
func logIfObsolete(t testing.TB, plan runner.KeptResult, options Options) {
	t.Helper()
	key, used := [2]string{t.Name(), plan.Path}, plan.Unreached == ""
	if _, known := plansInUse.LoadOrStore(key, used); known {
		plansInUse.CompareAndSwap(key, false, used)
		return
	}
	t.Cleanup(func() {
		t.Helper()
		if used, _ := plansInUse.LoadAndDelete(key); used == false {
			note := fmt.Sprintf("%s is obsolete: its injection point is no longer reached, as after a fix that replaces the call. "+
				"The search covers the new code, so delete the plan, or edit its line: %s", plan.Path, plan.Unreached)
			if notify(t, attribute.Obsolete, note); !t.Failed() {
				note = string(PassedInPart) + ": " + note
				options.alsoWithoutV(note)
			}
			t.Logf("%s", note)
		}
	})
}

// unreached returns a line of the given plan that the run did not reach, or "".
func (r *Report) unreached() string {
	if len(r.NotTriggered) > 0 {
		return r.NotTriggered[0].String()
	} else if r.Journal != nil && r.Journal.Goroutines.Missed > 0 {
		return "a switch"
	}
	return ""
}
