package engine_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// costs sums the commands, delays and errors of several runs.
type costs struct {
	steps  map[string]stepCost
	waited time.Duration  // from the start of a run to each handler's start
	bug    scenarios.Bug  // injects no bug; only records commands
	errors map[string]int // passed to OnError, by message
}

// stepCost counts the commands of one protocol step, and the documents that they read or matched.
type stepCost struct{ commands, documents int64 }

func newCosts() *costs { return &costs{steps: map[string]stepCost{}, errors: map[string]int{}} }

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
	// A lost event must not pass for a saving, least of all with -update.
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
			for _, stepCost := range declared {
				if string(stepCost.Point) == command.Point && stepCost.Write == reads {
					t.Errorf("%s is sent as %s", command.Point, command.Name)
				}
			}
		case journal.Applied:
			reply := event.Data.(*journal.Reply)
			one := c.steps[reply.Point]
			c.steps[reply.Point] = stepCost{one.commands + 1, one.documents + reply.Documents}
		case journal.HandlerStarted:
			c.waited += event.Time
		case journal.ErrorReported:
			c.errors[identifiers.ReplaceAllString(event.Data.(*journal.Problem).Error, "ID")]++
		}
	}
	run.Journal.Recycle()
}

// String formats the costs as a table.
func (c *costs) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-26s %10s %10s\n", "", "commands", "documents")
	for _, point := range slices.Sorted(maps.Keys(c.steps)) {
		fmt.Fprintf(&b, "%-26s %10d %10d\n", point, c.steps[point].commands, c.steps[point].documents)
	}
	fmt.Fprintf(&b, "%-26s %21v\n", "handlers waited", c.waited)
	for _, text := range slices.Sorted(maps.Keys(c.errors)) {
		fmt.Fprintf(&b, "%d× %s\n", c.errors[text], strings.ReplaceAll(text, "\n", "; "))
	}
	return b.String()
}

var identifiers = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{64}`)

// A redundant command, a needless read or a delayed event breaks no invariant, so no other test
// would notice it. Together the runs reach every step of the protocol.
func TestProtocolCostsMatchGolden(t *testing.T) {
	commands := commandShapes{}
	baseline := newCosts()
	baseline.bug.Decorate = commands.record
	for _, base := range explore.Loads() {
		baseline.add(t, base.Workload, base.Plan)
	}
	golden.Compare(t, "testdata/costs.txt", baseline.String())
	golden.Compare(t, "testdata/sent.txt", commands.String())
}

// There is one run for each call site that sends a command, in which its request is lost.
func TestLostRequestCostsMatchGolden(t *testing.T) {
	compareLost(t, "testdata/costs-disturbed.txt", explore.LostRequests)
}

func TestLostReplyCostsMatchGolden(t *testing.T) {
	compareLost(t, "testdata/costs-unanswered.txt", explore.LostReplies)
}

// The runs are every scenario and every regression plan.
func TestFailureCostsMatchGolden(t *testing.T) {
	failures := newCosts()
	for i := range scenarios.All {
		for _, variant := range []scenarios.Variant{scenarios.DefaultVariant, {Delivery: engine.AtMostOnce, Unordered: true, Replicas: 3}} {
			run, err := scenarios.All[i].Run(scenarios.Options{Variant: variant, Seed: 1})
			failures.count(t, run, err)
		}
	}
	for _, name := range trials.Regressions() {
		recorded, err := trials.ReadRegression(name)
		if err != nil {
			t.Fatal(err)
		}
		run, err := recorded.Again(scenarios.Bug{})
		failures.count(t, run, err)
	}
	golden.Compare(t, "testdata/costs-of-failures.txt", failures.String())
}

func compareLost(t *testing.T, file string, generate func() ([]explore.Trial, error)) {
	t.Helper()
	lost, err := generate()
	if err != nil {
		t.Fatal(err)
	}
	total := newCosts()
	for _, one := range lost {
		total.add(t, one.Workload, one.Plan)
	}
	golden.Compare(t, file, total.String())
}
