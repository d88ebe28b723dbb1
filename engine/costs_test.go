package engine_test

import (
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// totals are the costs of several runs.
type totals struct {
	commands, documents int64 // the documents that the commands read or matched
	waited              int64 // milliseconds, from the start of a run to each handler's start
	errors              int64 // passed to OnError
}

// costs adds up runs.
type costs struct {
	totals
	bySteps map[string]int // commands
	bug     scenarios.Bug  // injects no bug; only records commands
}

func newCosts() *costs { return &costs{bySteps: map[string]int{}} }

func (c *costs) add(t *testing.T, workload scenarios.Workload, plan faults.Plan) {
	t.Helper()
	run, err := workload.Run(plan, 1, c.bug)
	c.count(t, run, err)
}

func (c *costs) count(t *testing.T, run *scenarios.Run, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	// A lost event must not pass for a saving.
	if found := properties.Violations(run.Journal); len(found) > 0 {
		t.Fatalf("%s\n%s\n%s", found[0], run.Workload, run.Plan)
	}
	declared := protocol.Steps()
	for i := range run.Journal.Events {
		switch event := &run.Journal.Events[i]; event.Kind {
		case journal.Issued:
			command := event.Data.(*journal.Command)
			reads := slices.Contains([]string{"find", "aggregate", "hello", "listIndexes", "listCollections", "watch"}, command.Name) ||
				command.Point == string(protocol.TryServer) // which changes nothing
			for _, step := range declared {
				if string(step.Point) == command.Point && step.Write == reads {
					t.Errorf("%s is sent as %s", command.Point, command.Name)
				}
			}
		case journal.Applied:
			reply := event.Data.(*journal.Reply)
			c.commands++
			c.documents += reply.Documents
			c.bySteps[reply.Point]++
		case journal.HandlerStarted:
			c.waited += event.Time.Milliseconds()
		case journal.ErrorReported:
			c.errors++
		}
	}
	run.Journal.Recycle()
}

// requireNear fails if a total is over 1% above the usual one. It also fails if one is over 10%
// below, so that a saving is kept.
func (c *costs) requireNear(t *testing.T, usual totals) {
	t.Helper()
	near := func(got, usual int64) bool { return 100*got <= 101*usual && 100*got >= 90*usual }
	if !near(c.commands, usual.commands) || !near(c.documents, usual.documents) || !near(c.waited, usual.waited) || !near(c.errors, usual.errors) {
		t.Errorf("the runs cost %+v, and usually %+v. If that is intended, change the figures in this test.\nThe commands: %v", c.totals, usual, c.bySteps)
	}
}

// A redundant command, a needless read or a delayed event breaks no invariant, so no other test
// would notice it. Together the runs reach every step of the protocol.
func TestTheCostsOfTheProtocol(t *testing.T) {
	commands := commandShapes{}
	baseline := newCosts()
	baseline.bug.Decorate = commands.record
	for _, base := range explore.Loads() {
		baseline.add(t, base.Workload, base.Plan)
	}
	baseline.requireNear(t, totals{commands: 14828, documents: 20973, waited: 5268425, errors: 7})
	golden.Compare(t, "testdata/sent.txt", commands.String())
}

// There is one run for each call site that sends a command, in which its request is lost.
func TestTheCostsOfLostRequests(t *testing.T) {
	costsOf(t, explore.LostRequests).requireNear(t, totals{commands: 114773, documents: 165225, waited: 55130006, errors: 371})
}

func TestTheCostsOfLostReplies(t *testing.T) {
	costsOf(t, explore.LostReplies).requireNear(t, totals{commands: 114736, documents: 165452, waited: 56125806, errors: 371})
}

func TestTheCostsOfTheScenarios(t *testing.T) {
	failures := newCosts()
	for i := range scenarios.All {
		for _, variant := range []scenarios.Variant{scenarios.DefaultVariant, {Delivery: engine.AtMostOnce, Unordered: true, Replicas: 3}} {
			run, err := scenarios.All[i].Run(scenarios.Options{Variant: variant, Seed: 1})
			failures.count(t, run, err)
		}
	}
	failures.requireNear(t, totals{commands: 38631, documents: 43709, waited: 3261444, errors: 608})
}

func costsOf(t *testing.T, generate func() ([]explore.Trial, error)) *costs {
	t.Helper()
	lost, err := generate()
	if err != nil {
		t.Fatal(err)
	}
	total := newCosts()
	for _, one := range lost {
		total.add(t, one.Workload, one.Plan)
	}
	return total
}
