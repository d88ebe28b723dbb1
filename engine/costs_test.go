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
	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/explore/trials"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// costs are what runs have cost together.
type costs struct {
	steps  map[string]step
	waited time.Duration  // until handlers began, from the beginning of their run
	bug    scenarios.Bug  // none: it listens
	errors map[string]int // that OnError got, by what they say
}

// step is one of the protocol: how many commands were sent for it, and how many documents they read
// or matched.
type step struct{ commands, documents int64 }

func newCosts() *costs { return &costs{steps: map[string]step{}, errors: map[string]int{}} }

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
			for _, step := range declared {
				if string(step.Point) == command.Point && step.Write == reads {
					t.Errorf("%s is sent as %s", command.Point, command.Name)
				}
			}
		case journal.Applied:
			reply := event.Data.(*journal.Reply)
			one := c.steps[reply.Point]
			c.steps[reply.Point] = step{one.commands + 1, one.documents + reply.Documents}
		case journal.HandlerStarted:
			c.waited += event.Time
		case journal.ErrorReported:
			c.errors[identifiers.ReplaceAllString(event.Data.(*journal.Problem).Error, "ID")]++
		}
	}
	run.Journal.Recycle()
}

// String is a table.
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

// TestWhatTheProtocolCosts compares with files. Who sends a command in vain, reads what nobody
// needs, or lets an event wait breaks no promise, and no other test would notice.
//
// The runs are those that come to every step of the protocol.
func TestWhatTheProtocolCosts(t *testing.T) {
	commands := sent{}
	usual := newCosts()
	usual.bug.Decorate = commands.listen
	for _, base := range explore.Loads() {
		usual.add(t, base.Workload, base.Plan)
	}
	golden.Compare(t, "testdata/costs.txt", usual.String())
	golden.Compare(t, "testdata/sent.txt", commands.String())
}

// TestLostRequestsAndTheirCosts has a run for each place in the source that sends a command: its
// request is lost.
func TestLostRequestsAndTheirCosts(t *testing.T) {
	compareLost(t, "testdata/costs-disturbed.txt", explore.LostRequests)
}

func TestLostRepliesAndTheirCosts(t *testing.T) {
	compareLost(t, "testdata/costs-unanswered.txt", explore.LostReplies)
}

// TestFailuresAndTheirCosts has every scenario, and the runs that once found a bug.
func TestFailuresAndTheirCosts(t *testing.T) {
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

func compareLost(t *testing.T, file string, strike func() ([]explore.Disturbed, error)) {
	t.Helper()
	lost, err := strike()
	if err != nil {
		t.Fatal(err)
	}
	disturbed := newCosts()
	for _, one := range lost {
		disturbed.add(t, one.Base.Workload, one.Plan())
	}
	golden.Compare(t, file, disturbed.String())
}
