package sim_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// runWithFaults runs a worker and a publisher, and injects the faults just before the worker first
// records a success.
func runWithFaults(t *testing.T, kinds ...faults.Kind) *journal.Journal {
	t.Helper()
	plan := faults.Plan{}
	for _, kind := range kinds {
		plan.Faults = append(plan.Faults, faults.Fault{
			Kind: kind, Process: "worker", Point: string(protocol.AttemptSucceed), Position: faults.Before,
			Occurrence: 1, Span: 8 * time.Second,
		})
	}
	return runWorld(t, sim.Config{Plan: plan, ClientTimeout: -1}, engine.SubscribeOptions{}, noopHandler)
}

// times returns when events of the kind occurred.
func times(j *journal.Journal, kind journal.Kind) (seconds []float64) {
	for _, event := range j.Events {
		if event.Kind == kind {
			seconds = append(seconds, event.Time.Seconds())
		}
	}
	return seconds
}

// successTimes returns when successes were written to the journal.
func successTimes(j *journal.Journal) (seconds []float64) {
	for _, event := range j.Events {
		if event.Kind == journal.Wrote && event.Data.(*journal.Write).Point == string(protocol.AttemptSucceed) {
			seconds = append(seconds, event.Time.Seconds())
		}
	}
	return seconds
}

func TestCommandsFailUntilPrimaryIsElected(t *testing.T) {
	j := runWithFaults(t, faults.Failover)
	elected := times(j, journal.PrimaryElected)
	if len(elected) != 1 {
		t.Fatalf("elections at %v, want one", elected)
	}
	for _, event := range j.Events {
		at := event.Time.Seconds()
		if event.Kind != journal.Answered || at <= elected[0]-8 || at >= elected[0] {
			continue
		}
		if reply := event.Data.(*journal.Reply); reply.Error == "" && reply.Point != "" {
			t.Errorf("step %d, %v: %s is answered without a primary", event.Step, event.Time, reply.Point)
		}
	}
	if got := successTimes(j); len(got) != 1 || got[0] < elected[0] {
		t.Errorf("the success is recorded at %v, want once, after the election at %v", got, elected)
	}
	if got := attempts(j); !slices.Equal(got, []string{"success"}) {
		t.Errorf("attempts %v, want one success", got)
	}
}

func TestRolledBackWritesAreNotInJournal(t *testing.T) {
	j := runWithFaults(t, faults.Rollback)
	undone := times(j, journal.WritesRolledBack)
	if len(undone) != 1 || len(times(j, journal.PrimaryElected)) != 1 {
		t.Fatalf("rolled back at %v and elected at %v, want once each", undone, times(j, journal.PrimaryElected))
	}
	for _, event := range j.Events {
		if event.Kind != journal.WritesRolledBack {
			continue
		}
		if member := event.Data.(*journal.Member); member.Undone == 0 || member.Number != 1 {
			t.Errorf("member %d takes %d writes back, want member 1 and the success at least", member.Number, member.Undone)
		}
	}
	if got := successTimes(j); len(got) != 1 || got[0] < undone[0] {
		t.Errorf("the success is recorded at %v, want once, after the rollback at %v", got, undone)
	}
}

func TestAWriteIsInTheJournalWhenAMajorityHasIt(t *testing.T) {
	j := runWithFaults(t, faults.Lag)
	injected := times(j, journal.FaultStruck)
	if got := successTimes(j); len(injected) != 1 || len(got) != 1 || got[0] != injected[0]+8 {
		t.Errorf("the success is recorded at %v, want 8 s after the fault at %v", got, injected)
	}
	for _, kind := range []journal.Kind{journal.PrimaryElected, journal.ErrorReported} {
		if n := count(j, kind); n > 0 {
			t.Errorf("%d events %s, want none", n, kind)
		}
	}
}

func TestReplicaSetFaultsDoNotOverlap(t *testing.T) {
	alone, both := runWithFaults(t, faults.Failover), runWithFaults(t, faults.Failover, faults.Rollback, faults.Lag)
	if n := count(both, journal.FaultStruck); n != 3 {
		t.Errorf("%d faults fired, want 3", n)
	}
	if count(both, journal.PrimaryElected) != 1 || count(both, journal.WritesRolledBack) != 0 ||
		len(successTimes(both)) != len(successTimes(alone)) {
		t.Error("a fault that fired during another had an effect")
	}
}

func TestChangeStreamsOfTheOldPrimaryFailAndAreOpenedAgain(t *testing.T) {
	for _, kind := range []faults.Kind{faults.Failover, faults.Rollback} {
		j := runWithFaults(t, kind)
		if failed, opened := count(j, journal.StreamFailed), count(j, journal.StreamOpened); failed == 0 || opened != 2*failed {
			t.Errorf("%s: %d streams failed and %d were opened, want some, and one more for each", kind, failed, opened)
		}
	}
}

func TestStandaloneRejectsReplicaSetFaults(t *testing.T) {
	plan := faults.Plan{Faults: []faults.Fault{{
		Kind: faults.Failover, Process: "worker", Point: "event.read", Position: faults.Before, Occurrence: 1, Span: time.Second,
	}}}
	_, err := sim.New(sim.Config{Plan: plan, Standalone: true})
	if !errors.Is(err, faults.ErrInvalid) || !strings.Contains(err.Error(), "failover") {
		t.Errorf("error %v, want one about failover that is faults.ErrInvalid", err)
	}
}

// While a process uses the deposed primary, its claim is not acknowledged, so no handler starts.
func TestTheDeposedPrimaryDeliversNothing(t *testing.T) {
	plan := faults.Plan{Faults: []faults.Fault{{
		Kind: faults.Rollback, Process: "worker", Point: string(protocol.AttemptClaim), Position: faults.Before,
		Occurrence: 1, Span: 8 * time.Second,
	}}}
	j := runWorld(t, sim.Config{Plan: plan}, engine.SubscribeOptions{Unordered: true}, noopHandler)
	started, undone := times(j, journal.HandlerStarted), times(j, journal.WritesRolledBack)
	if len(started) != 1 || len(undone) != 1 || started[0] < undone[0] {
		t.Errorf("handlers start at %v, want one, after the rollback at %v", started, undone)
	}
}
