package explore

import (
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// visibleOutcome digests what other processes can observe of a run with one more crash.
func visibleOutcome(t *testing.T, base Base, window Window, d crashClass) (sum digest.Sum) {
	t.Helper()
	plan := base.Plan
	plan.Faults = append([]faults.Fault{window.Crash()}, plan.Faults...)
	outcome, err := Load{base.Workload, scenarios.Bug{}}.Run(plan, 1)
	if err != nil || slices.Contains(outcome.Unstruck, window.Crash()) {
		t.Fatalf("%+v was not triggered: %v", window, err)
	}
	defer outcome.Journal.Recycle()
	for _, event := range outcome.Journal.Events {
		if event.Kind == journal.Resumed || event.Process == d.process && event.Time == d.at {
			continue
		}
		event.Step, event.Task = 0, 0      // they count what the process has read, too
		switch data := event.Data.(type) { // documents follow from the rest
		case *journal.Write:
			event.Data = &journal.Write{Point: data.Point, Collection: data.Collection, Key: data.Key}
		case *journal.Answer:
			event.Data = &journal.Answer{Point: data.Point, Result: data.Result, Documents: data.Documents}
		}
		sum = sum.Text(string(outcome.Journal.AppendLine(nil, &event)))
	}
	return sum.Numbers(int64(len(outcome.Violations)))
}

// Each crash is compared with the first of its class.
func TestCrashesOfOneClassAreEquivalent(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"torn discovery", "in a transaction"} {
		bases := Bases()
		base := bases[slices.IndexFunc(bases, func(b Base) bool { return b.Name == name })]
		baseline, err := Load{base.Workload, scenarios.Bug{}}.Run(base.Plan, 1)
		if err != nil {
			t.Fatal(err)
		}
		classes, same := crashClasses(baseline.Journal, base.Plan.Faults), map[crashClass][]Window{}
		for _, window := range (crashWalk{base: base}).windows(baseline.Journal) {
			if d, known := classes[crashPoint{window.Step, window.Point, window.Position}]; known {
				same[d] = append(same[d], window)
			}
		}
		compared := 0
		for d, windows := range same {
			if len(windows) == 1 {
				continue
			}
			first := visibleOutcome(t, base, windows[0], d)
			for _, window := range windows[1:] {
				if compared++; visibleOutcome(t, base, window, d) != first {
					t.Errorf("%s: crashes at %+v and %+v differ", name, windows[0], window)
				}
			}
		}
		if compared == 0 {
			t.Errorf("%s: no two crashes have the same class", name)
		}
	}
}

// Creating a collection has no journal event of its own.
func TestCreatingACollectionChangesTheCrashClass(t *testing.T) {
	run, err := scenarios.Workload{Replicas: 1}.Run(faults.Plan{}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	classes, created := crashClasses(run.Journal, nil), 0
	for _, w := range Windows(run.Journal) {
		if w.Point != string(protocol.CreateCollection) || w.Position != faults.Before {
			continue
		}
		before, unanswered := classes[crashPoint{w.Step, w.Point, w.Position}], classes[crashPoint{w.Step, w.Point, faults.Unanswered}]
		if created++; before.process == 0 || before == unanswered {
			t.Errorf("%+v: %+v, and %+v when it was created", w, before, unanswered)
		}
	}
	if created == 0 {
		t.Error("no collection was created")
	}
}
