package explore

import (
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// failsAfterTwoFaults violates an invariant if at least two faults have fired.
type failsAfterTwoFaults struct{ Load }

func (s failsAfterTwoFaults) Run(plan faults.Plan, seed uint64) (*Outcome, error) {
	outcome, err := s.Load.Run(plan, seed)
	if err != nil {
		return nil, err
	}
	outcome.Violations = nil
	if len(plan.Faults)-len(outcome.Unstruck) >= 2 {
		outcome.Violations = []properties.Violation{{Property: "two"}}
	}
	return outcome, nil
}

func TestNoReturnIsTheLastNecessaryFault(t *testing.T) {
	crash := func(occurrence int) faults.Fault {
		return faults.Fault{
			Kind: faults.Crash, Process: faults.AnyProcess, Point: string(protocol.ReconcileScan), Position: faults.After,
			Occurrence: occurrence, Span: time.Second,
		}
	}
	subject := failsAfterTwoFaults{Load{Workload: scenarios.Workload{Replicas: 2, PublishAt: time.Minute}}}
	// The plan lists the crashes out of firing order.
	plan := faults.Plan{Faults: []faults.Fault{crash(5), crash(1), crash(3)}}
	outcome, err := subject.Run(plan, 1)
	if err != nil || len(outcome.Unstruck) > 0 {
		t.Fatal(outcome, err)
	}
	isTheCrash := func(e journal.Event) bool {
		fault, is := e.Data.(*journal.Fault)
		return is && fault.Fault == crash(3)
	}
	failure := Failure{Subject: subject, Outcome: outcome, Violation: outcome.Violations[0]}
	if at, known := failure.NoReturn(); !known || at.Fault == nil || *at.Fault != crash(3) || at.Later != 1 ||
		at.Step != outcome.Journal.Events[slices.IndexFunc(outcome.Journal.Events, isTheCrash)].Step {
		t.Errorf("%+v, %t", at, known)
	}
	failure.Violation.Property = "another"
	if at, known := failure.NoReturn(); known {
		t.Errorf("a violation that does not repeat: %+v", at)
	}
}

func TestAReplayForThePointOfNoReturnIsCutOff(t *testing.T) {
	subject := toCore(Load{Workload: scenarios.Workload{Replicas: 2, PublishAt: time.Minute}})
	for _, last := range []int{0, 40} {
		outcome, err := subject.Run(faults.Plan{}, 1, world.Hooks{LastStep: last})
		if err != nil {
			t.Fatal(err)
		}
		if steps := outcome.Journal.Steps(); steps < last || (steps <= 41) != (last > 0) {
			t.Errorf("the run has %d steps with the last step %d", steps, last)
		}
	}
}
