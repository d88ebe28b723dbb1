package explore

import (
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/runtime/digest"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// aftermath is a digest of all that others can see of a run with one more crash.
func aftermath(t *testing.T, base Base, window Window, d death) digest.Sum {
	t.Helper()
	plan := base.Plan
	plan.Faults = append([]faults.Fault{window.Crash()}, plan.Faults...)
	outcome, err := Load{base.Workload, scenarios.Bug{}}.Run(plan, 1, nil)
	if err != nil || slices.Contains(outcome.Unstruck, window.Crash()) {
		t.Fatalf("%+v does not strike: %v", window, err)
	}
	defer outcome.Journal.Recycle()
	seen := *outcome.Journal
	seen.Events = slices.DeleteFunc(slices.Clone(seen.Events), func(e journal.Event) bool { return e.Process == d.process && e.Time == d.at })
	return whatFollowed(&Outcome{Run: &scenarios.Run{Journal: &seen}, Violations: outcome.Violations}, 0)
}

// TestCrashesWithTheSameDeathAreTheSame compares each crash with the first that has its death.
func TestCrashesWithTheSameDeathAreTheSame(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"torn discovery", "in a transaction"} {
		bases := Bases()
		base := bases[slices.IndexFunc(bases, func(b Base) bool { return b.Name == name })]
		whole, err := Load{base.Workload, scenarios.Bug{}}.Run(base.Plan, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		deaths, same := deathsIn(whole.Journal, base.Plan.Faults), map[death][]Window{}
		for _, window := range (Exhaustive{}).wanted(base, whole.Journal) {
			if d, known := deaths[spot{window.Step, window.Point, window.Position}]; known {
				same[d] = append(same[d], window)
			}
		}
		compared := 0
		for d, windows := range same {
			if len(windows) == 1 {
				continue
			}
			first := aftermath(t, base, windows[0], d)
			for _, window := range windows[1:] {
				if compared++; aftermath(t, base, window, d) != first {
					t.Errorf("%s: crashes at %+v and %+v differ", name, windows[0], window)
				}
			}
		}
		if compared == 0 {
			t.Errorf("%s: there are no two crashes with the same death", name)
		}
	}
}

// TestWhatTheJournalDoesNotShowIsADeedToo is about collections, which appear in no event of their
// own.
func TestWhatTheJournalDoesNotShowIsADeedToo(t *testing.T) {
	run, err := scenarios.Workload{Replicas: 1}.Run(faults.Plan{}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	deaths, created := deathsIn(run.Journal, nil), 0
	for _, w := range Windows(run.Journal) {
		if w.Point != string(protocol.CreateCollection) || w.Position != faults.Before {
			continue
		}
		before, unanswered := deaths[spot{w.Step, w.Point, w.Position}], deaths[spot{w.Step, w.Point, faults.Unanswered}]
		if created++; before.process == 0 || before == unanswered {
			t.Errorf("%+v: %+v, and %+v when it was created", w, before, unanswered)
		}
	}
	if created == 0 {
		t.Error("no collection was created")
	}
}
