package operate_test

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

var seeds = flag.Uint64("seeds", 1, "how many schedules each fault is injected under")

// faultsAtEachStep are injected one at a time.
var faultsAtEachStep = []faults.Fault{
	{Kind: faults.Crash, Position: faults.Before, Span: 2 * time.Second},
	{Kind: faults.Crash, Position: faults.Unanswered, Span: 2 * time.Second},
	{Kind: faults.Crash, Position: faults.After, Span: 2 * time.Second},
	{Kind: faults.LoseReply, Position: faults.Unanswered},
	{Kind: faults.LateCommand, Position: faults.Before, Span: 10 * time.Second},
	{Kind: faults.Freeze, Position: faults.Before, Span: 10 * time.Second},
	{Kind: faults.Rollback, Position: faults.Before, Span: 2 * time.Second},
}

// contested are the steps of an action, and those of replicas that can race with one.
var contested = regexp.MustCompile(`^(operator\.|retention\.|delivery\.fail|attempt\.retry|order\.claim)`)

// windows returns each fault at each contested command of the fault-free run.
func (in incident) windows(seed uint64) (all []faults.Fault) {
	w, _ := in.run(seed)
	visits := map[[2]string]int{}
	for _, event := range w.Journal().Events {
		if event.Kind != journal.Issued {
			continue
		}
		process, point := w.Journal().ProcessName(event.Process), event.Data.(*journal.Command).Point
		if process == "auditor" || !contested.MatchString(point) || in.faults != nil && process == "operator-1" {
			continue
		}
		visits[[2]string{process, point}]++
		for _, fault := range faultsAtEachStep {
			fault.Process, fault.Point, fault.Occurrence = process, point, visits[[2]string{process, point}]
			all = append(all, fault)
		}
	}
	return all
}

func TestActionsSurviveAFaultAtEveryStep(t *testing.T) {
	long.Only(t)
	runs, crashed := 0, map[string]int{}
	for _, in := range incidents() {
	incident:
		for seed := range *seeds {
			if _, problems := in.run(seed); problems != nil {
				t.Errorf("%s, seed %d: %s", in.name, seed, problems[0])
				break
			}
			for _, fault := range in.windows(seed) {
				w, problems := in.run(seed, fault)
				if problems != nil {
					t.Errorf("%s, seed %d, %v: %s", in.name, seed, fault, problems[0])
					break incident
				}
				if slices.Contains(w.Unstruck(), fault) {
					if fault.Kind == faults.Crash {
						t.Errorf("%s, seed %d: never fired: %v", in.name, seed, fault)
					}
				} else if runs++; fault.Kind == faults.Crash {
					crashed[fault.Point]++
				}
			}
		}
	}
	for _, step := range protocol.OperatorSteps() {
		if crashed[string(step.Point)] == 0 {
			t.Errorf("no crash at %s", step.Point)
		}
	}
	t.Logf("%d runs with a fault; crashes by step: %v", runs, crashed)
}

var pairs = flag.Int("pairs", 10, "how many random pairs of faults each incident gets")

func TestActionsSurviveRandomPairsOfFaults(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, in := range incidents() {
		windows := in.windows(0)
		pick := func() faults.Fault {
			fault := windows[random.IntN(len(windows))]
			fault.Span = fault.Span * time.Duration(1+random.IntN(10)) / 10
			return fault
		}
		for seed := range uint64(*pairs) {
			pair := []faults.Fault{pick(), pick()}
			if _, problems := in.run(seed, pair...); problems != nil {
				t.Errorf("%s, seed %d, %v: %s", in.name, seed, pair, problems[0])
				break
			}
		}
	}
}

// A pause that stalls before its read may take effect after another operator's resume.
func TestAPauseThatOverlapsAResumeMayLast(t *testing.T) {
	in := pause(true)
	in.operators = 2
	judge := in.check
	in.check = func(o outcome) string { return cmp.Or(expect(o.topic.Paused, "a pause", o.topic), judge(o)) }
	_, problems := in.run(7,
		faults.Fault{Kind: faults.Freeze, Process: "operator-2", Point: string(protocol.OperatorRead),
			Position: faults.Before, Occurrence: 3, Span: 8 * time.Second},
		faults.Fault{Kind: faults.Crash, Process: "operator-2", Point: string(protocol.TopicResume),
			Position: faults.Before, Occurrence: 1, Span: time.Second})
	if problems != nil {
		t.Error(problems)
	}
}

// unfenced drops conditions from the filters of a step.
func unfenced(point store.Point, fields ...string) func(*store.Command) {
	drop := func(filter bson.D) bson.D {
		return slices.DeleteFunc(slices.Clone(filter), func(e bson.E) bool { return slices.Contains(fields, e.Key) })
	}
	return func(c *store.Command) {
		if c.Point == point {
			c.Filter, c.Statements = drop(c.Filter), slices.Clone(c.Statements)
			for i := range c.Statements {
				c.Statements[i].Filter = drop(c.Statements[i].Filter)
			}
		}
	}
}

func TestEachSafeguardHasAMutantThatIsKilled(t *testing.T) {
	for _, m := range []struct {
		name, incident, killer string
		mutate                 func(*store.Command)
	}{
		{"stale failure", "retry at 3s", "I15 ", unfenced(protocol.DeliveryFail, lifecycle.RetriedAfter)},
		{"stale skip", "skip, then retry", "I15 ", unfenced(protocol.SkipDelivery, lifecycle.RetriedAfter)},
		{"stale retry", "retry at 3s, two operators", "I6 ", unfenced(protocol.RetryReopen, "finalAttempt")},
		{"stale deletion of a delivery", "retry at 3s", "I10 ", unfenced(protocol.RetentionDelivery, lifecycle.RetriedAfter)},
		{"stale deletion of attempts", "retry at 15s", "I10 ", unfenced(protocol.RetentionAttempts, lifecycle.RetriedAfter)},
		{"stale keep", "retry all", "I10 ", unfenced(protocol.RetryKeep, lifecycle.RetriedAfter)},
		{"skip of a running attempt", "skip", "I3 ", unfenced(protocol.SkipAttempt, "lockToken")},
		{"run-now of a claimed attempt", "run now", "audit", unfenced(protocol.RetryNow, "nextAttemptAt", "lockToken", "status")},
		{"stale pause", "pause, unordered true", "audit", unfenced(protocol.TopicPause, "pauseRevision")},
		{"attempts not kept", "retry all", "I10 ", func(c *store.Command) {
			if c.Point == protocol.RetryKeep {
				c.Collection = "elsewhere"
			}
		}},
		{"pause not polled", "pause, unordered true", "I9 ", func(c *store.Command) {
			if c.Point == protocol.ReconcileScan && c.Pipeline != nil {
				unpaused := bson.D{{Key: "$match", Value: bson.D{{Key: lifecycle.Paused, Value: nil}}}}
				c.Pipeline = append(slices.Clone(c.Pipeline), unpaused)
			}
		}},
		{"skip not recorded", "skip", "I14 ", func(c *store.Command) {
			if c.Point == protocol.SkipAttempt {
				c.Pipeline = append(c.Pipeline, bson.D{{Key: "$unset", Value: "actions"}})
			}
		}},
	} {
		all := incidents()
		in := all[slices.IndexFunc(all, func(in incident) bool { return in.name == m.incident })]
		in.brief = strings.HasPrefix(m.name, "stale deletion")
		in.dated = m.killer == "I10 " && !in.brief
		if in.brief { // nothing is left to audit
			in.stopAt, in.check = auditAt, func(outcome) string { return "" }
		}
		if in.brief && m.incident == "retry at 3s" { // the operator has read the attempts before their deletion
			in.faults = []faults.Fault{{
				Kind: faults.Freeze, Process: "operator-1", Point: string(protocol.RetryReopen),
				Position: faults.Before, Occurrence: 1, Span: 15 * time.Second,
			}}
		}
		fails := func(fault faults.Fault, mutate func(*store.Command)) bool {
			in.mutate = mutate
			_, problems := in.run(0, fault)
			return slices.ContainsFunc(problems, func(p string) bool { return strings.HasPrefix(p, m.killer) })
		}
		kills := func(fault faults.Fault) bool {
			return (fault.Kind == faults.LateCommand || fault.Kind == faults.Freeze) && fails(fault, m.mutate) && !fails(fault, nil)
		}
		if !slices.ContainsFunc(in.windows(0), kills) {
			t.Errorf("%s: not killed by %s", m.name, m.killer)
		}
	}
}
