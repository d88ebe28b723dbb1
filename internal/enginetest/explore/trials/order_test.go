package trials

import (
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func withFeatures(name string, steps int, numbers ...int) baseline {
	k := baseline{Answer: Answer{Trial: Trial{Scenario: name}, Steps: steps}}
	for _, n := range numbers {
		k.features = k.features.with(n)
	}
	return k
}

func TestTrialsWithNewCoverageComeFirst(t *testing.T) {
	trials := []baseline{
		withFeatures("the usual", 100, 1, 2), withFeatures("the same", 100, 1, 2), withFeatures("long", 90_000, 1, 2, 3),
		withFeatures("something else", 100, 70), withFeatures("nothing", 100),
	}
	var names []string
	for _, one := range byNewCoverage(trials) {
		names = append(names, one.Trial.Scenario)
	}
	// "long" comes when only it has something new; then everything is new again
	want := []string{"the usual", "something else", "long", "the same", "nothing"}
	if !slices.Equal(names, want) {
		t.Errorf("%q, expected %q", names, want)
	}
}

func TestTrialsOfKnownBugsComeEarly(t *testing.T) {
	var trials []baseline
	for i := range 2 * beforeKnownBugs {
		trials = append(trials, withFeatures("one", 100, i), baseline{Answer: Answer{Trial: Trial{Mutant: "bug"}, Steps: 1000}})
	}
	for i, one := range prioritize(trials) {
		if bug := one.Trial.Mutant != ""; bug != (i >= beforeKnownBugs && i < 3*beforeKnownBugs) {
			t.Errorf("run %d: %s", i, one.Trial)
		}
	}
}

func TestSignatureNamesFailedStepsAndFaults(t *testing.T) {
	fault := faults.Fault{
		Kind: faults.LoseCall, Process: faults.AnyProcess, Point: "attempt.claim", Position: faults.Before, Occurrence: 1,
	}
	workload := scenarios.Workload{Topics: []scenarios.TopicLoad{{Events: 1, Options: engine.SubscribeOptions{Unordered: true}}}}
	run, err := workload.Run(faults.Plan{Faults: []faults.Fault{fault}}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	found := signature(run.Journal)
	for _, want := range []string{"lose-request attempt.claim before", "attempt.claim the request was lost"} {
		if !slices.Contains(found, want) {
			t.Errorf("%q lacks %q", found, want)
		}
	}
}
