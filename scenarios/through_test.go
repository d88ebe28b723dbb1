package scenarios_test

import (
	"flag"
	"math/bits"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// plans is how many random plans are run on both paths; .ci/long uses more. For a long sweep:
//
//	go test ./scenarios -run Driver -through-plans 1000
var plans = flag.Int("through-plans", 5, "random plans to run straight to the model and through the driver")

// wireFaults are the faults that the driver sees and handles.
var wireFaults = []faults.Kind{
	faults.LoseCall, faults.LoseReply, faults.LateCommand, faults.PartialBatch, faults.TornFind, faults.Partition, faults.FailWatch,
	faults.LoseHistory, faults.Failover, faults.Rollback,
}

// hasWireFault reports whether a request, a reply or a change stream was lost in the run. A write
// that becomes visible late while the members lag also loses its reply: no task is left to wait for
// it.
func hasWireFault(j *journal.Journal) bool {
	gap, lag := false, false
	for i := range j.Events {
		var kind faults.Kind
		switch data := j.Events[i].Data.(type) {
		case *journal.Fault:
			kind = data.Kind
		case *journal.Obstacle:
			kind = data.Fault.Kind
		}
		gap, lag = gap || kind == faults.VisibilityGap, lag || kind == faults.Lag
		if slices.Contains(wireFaults, kind) || gap && lag {
			return true
		}
	}
	return false
}

// compare checks that a run through the driver matches the direct run step by step, in every
// operation and document, unless the driver had to handle a wire fault.
func compare(t *testing.T, model, driver *scenarios.Run) (same bool) {
	t.Helper()
	for _, violation := range properties.Violations(driver.Journal) {
		t.Errorf("through the driver: %s", violation)
	}
	for _, violation := range properties.Violations(model.Journal) {
		t.Errorf("on the model, without the driver: %s", violation)
	}
	if hasWireFault(model.Journal) {
		return false
	}
	if err := driver.Journal.Compare(model.Journal.Lines()); err != nil {
		t.Errorf("the run through the driver differs: %v", err)
	}
	return true
}

// TestScenariosThroughTheDriverMatchTheModel runs two opposite variants of each scenario, under two
// schedules.
func TestScenariosThroughTheDriverMatchTheModel(t *testing.T) {
	schedules := []faults.Schedule{faults.Listed, faults.Slow}
	variants := scenarios.Variants()
	for i := range scenarios.All {
		scenario := scenarios.All[i]
		scenario.Workload.ClientTimeout = scenarios.NoDeadlines // the driver has none in virtual time
		for j, variant := range variants {
			opposite := len(variants) - 1 - j
			if i%len(variants) != j && i%len(variants) != opposite && !long.Asked() {
				continue
			}
			plan := scenario.Plan(variant, schedules[bits.OnesCount(uint(j))%2])
			t.Run(scenario.Name+"/"+variant.String(), func(t *testing.T) {
				t.Parallel()
				options := scenarios.Options{Variant: variant, Seed: uint64(j) + 1, Plan: &plan}
				model, err := scenario.Run(options)
				if err != nil {
					t.Fatal(err)
				}
				options.Through = scenarios.ThroughDriver
				driver, err := scenario.Run(options)
				if err != nil {
					t.Fatal(err)
				}
				compare(t, model, driver)
				// A slow task may lose a lease that the scenario relies on, so differences that the
				// model's run shares are ignored.
				for _, difference := range driver.Unexpected() {
					if !slices.Contains(model.Unexpected(), difference) {
						t.Errorf("%s through the driver: %s", plan.Schedule, difference)
					}
				}
			})
		}
	}
}

func TestRandomPlansGoThroughTheDriverAndMatchTheModel(t *testing.T) {
	var same, different atomic.Int64
	t.Run("plans", func(t *testing.T) {
		for seed := range uint64(*plans) {
			t.Run("", func(t *testing.T) {
				t.Parallel()
				c := swarm.Random(1, *plans).Case(int(seed))
				workload, plan := c.Workload, c.Plan
				workload.ClientTimeout = scenarios.NoDeadlines // only the model can have one
				model, err := workload.Run(plan, seed, scenarios.Bug{})
				if err != nil {
					t.Fatal(err)
				}
				workload.Through = scenarios.ThroughDriver
				driver, err := workload.Run(plan, seed, scenarios.Bug{})
				if err != nil {
					t.Fatal(err)
				}
				if compare(t, model, driver) {
					same.Add(1)
				} else {
					different.Add(1)
				}
				if t.Failed() {
					t.Logf("seed %d, workload %s\n%s", seed, workload, plan)
				}
			})
		}
	})
	t.Logf("%d plans were the same step by step; in %d the driver saw a fault", same.Load(), different.Load())
	if same.Load() < int64(*plans/4) || different.Load() < int64(*plans/20) {
		t.Errorf("%d and %d of %d plans are too few to be conclusive", same.Load(), different.Load(), *plans)
	}
}

// TestTheDriverRetriesALostCommand shows that the driver is involved: the engine sees no error,
// unlike on the direct path, and the command is applied once.
func TestTheDriverRetriesALostCommand(t *testing.T) {
	for _, kind := range []faults.Kind{faults.LoseCall, faults.LoseReply} {
		entry, _ := faults.Lookup(kind)
		plan := faults.Plan{Faults: []faults.Fault{{
			Kind: kind, Process: faults.AnyProcess, Point: "attempt.create", Position: entry.Positions[0], Occurrence: 1,
		}}}
		scenario, err := scenarios.Lookup("no-faults")
		if err != nil {
			t.Fatal(err)
		}
		run, err := scenario.Run(scenarios.Options{Plan: &plan, Through: scenarios.ThroughDriver})
		if err != nil {
			t.Fatal(err)
		}
		compare(t, run, run)
		sent, wrote, reported := 0, 0, 0
		for i := range run.Journal.Events {
			event := &run.Journal.Events[i]
			switch data := event.Data.(type) {
			case *journal.Command:
				if data.Point == "attempt.create" {
					sent++
				}
			case *journal.Write:
				if event.Kind == journal.Wrote && data.Point == "attempt.create" {
					wrote++
				}
			case *journal.Problem:
				if event.Kind == journal.ErrorReported {
					reported++
				}
			}
		}
		if sent != 2 || wrote != 1 || reported != 0 {
			t.Errorf("%s: sent %d times, written %d times, %d errors reported; want 2, 1, 0", kind, sent, wrote, reported)
		}
	}
}

func TestTheDriverResumesAChangeStreamAndMissesNothing(t *testing.T) {
	scenario, err := scenarios.Lookup("no-faults")
	if err != nil {
		t.Fatal(err)
	}
	lost := func(kind faults.Kind, position faults.Position) faults.Fault {
		return faults.Fault{Kind: kind, Process: "worker-1", Point: mongodriver.PointGetMore, Position: position, Occurrence: 1}
	}
	for name, fault := range map[string]faults.Fault{
		"lost request":  lost(faults.LoseCall, faults.Before),
		"lost reply":    lost(faults.LoseReply, faults.Unanswered),
		"broken stream": {Kind: faults.FailWatch, Process: "worker-1", Occurrence: 1, Count: 1},
	} {
		t.Run(name, func(t *testing.T) {
			plan := faults.Plan{Faults: []faults.Fault{fault}}
			run, err := scenario.Run(scenarios.Options{
				Variant: scenarios.Variant{Delivery: "at-least-once", Replicas: 1}, Plan: &plan, Through: scenarios.ThroughDriver,
			})
			if err != nil {
				t.Fatal(err)
			}
			watched, notified, failed := 0, 0, 0
			for i := range run.Journal.Events {
				switch event := &run.Journal.Events[i]; {
				case event.Kind == journal.Issued && event.Data.(*journal.Command).Name == "watch":
					watched++
				case event.Kind == journal.Notified:
					notified++
				case event.Kind == journal.StreamFailed:
					failed++
				}
			}
			if watched != 2 || notified != 1 || failed != 0 || len(run.Unstruck) > 0 {
				t.Errorf("opened %d times, %d notifications, %d failures, %d faults not triggered; want 2, 1, 0, 0",
					watched, notified, failed, len(run.Unstruck))
			}
		})
	}
}

// The driver cannot resume such a stream. The engine gets the error, opens another stream and scans
// for the events that it missed.
func TestEngineReopensAStreamWhoseHistoryIsLost(t *testing.T) {
	scenario, err := scenarios.Lookup("history-lost")
	if err != nil {
		t.Fatal(err)
	}
	for _, through := range []scenarios.Through{scenarios.ThroughModel, scenarios.ThroughDriver} {
		run, err := scenario.Run(scenarios.Options{Variant: scenarios.Variant{Delivery: "at-least-once", Replicas: 1}, Through: through})
		if err != nil {
			t.Fatal(err)
		}
		opened, failed, reported := 0, 0, 0
		for i := range run.Journal.Events {
			switch event := &run.Journal.Events[i]; {
			case event.Kind == journal.StreamOpened:
				opened++
			case event.Kind == journal.StreamFailed:
				failed++
			case event.Kind == journal.ErrorReported && strings.Contains(event.Data.(*journal.Problem).Error, "ChangeStreamHistoryLost"):
				reported++
			}
		}
		if opened != 2 || failed != 1 || reported != 1 || len(run.Unexpected()) > 0 {
			t.Errorf("%q: opened %d times, %d failures, %d reports, %v; want 2, 1, 1 and nothing", through, opened,
				failed, reported, run.Unexpected())
		}
	}
}

func TestARunThroughTheDriverIsDeterministic(t *testing.T) {
	scenario, err := scenarios.Lookup("partition")
	if err != nil {
		t.Fatal(err)
	}
	plan := scenario.Plan(scenarios.DefaultVariant, faults.Slow)
	hash := func() string {
		run, err := scenario.Run(scenarios.Options{Seed: 7, Plan: &plan, Through: scenarios.ThroughDriver})
		if err != nil {
			t.Fatal(err)
		}
		return run.Journal.Hash()
	}
	first := hash()
	for range 20 {
		if again := hash(); again != first {
			t.Fatalf("the journal is %s, and then %s", first, again)
		}
	}
}
