package sweep

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestEveryOptionIsATraitOfSomeLoad(t *testing.T) {
	options := 0
	for _, s := range slices.Concat(enumerated, drawn, minimums) {
		for _, o := range s {
			if o.apply != nil {
				options++
			}
		}
	}
	var all traits
	for _, l := range loadsOf(Usual) {
		all |= l.traits
	}
	if got := bits.OnesCount64(uint64(all)); got != options || options+len(faults.Actions) > 64 {
		t.Errorf("the loads have %d traits, want one for each of %d options", got, options)
	}
}

// sweepOf runs the first rounds of a sweep of one workload, and returns their runs' plans.
func sweepOf(t *testing.T, w scenarios.Workload, rounds int) (plans []string, last []explore.Case) {
	s := &Sweep{tried: map[aim]*coverage{}, next: []*node{{load: &load{Case: explore.Case{Workload: w, Seed: 1}}}}}
	for range rounds {
		cases := s.Cases()
		err := s.Round(func(i int) (*journal.Journal, error) {
			run, err := cases[i].Run(scenarios.Bug{})
			if err != nil {
				return nil, err
			}
			if len(run.Unstruck) > 0 {
				t.Errorf("not triggered: %v", run.Unstruck)
			}
			return run.Journal, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range cases {
			plans = append(plans, c.Plan.String())
		}
	}
	return plans, s.Cases()
}

var retriedByAnOperator = scenarios.Workload{
	LockTimeout: lease, OperateAt: 5 * time.Second,
	Topics: topics{{Do: scenarios.Work{FailFirst: 1, Permanent: true}}},
}

func TestTheSameSeedGivesTheSameCases(t *testing.T) {
	first, _ := sweepOf(t, retriedByAnOperator, 2)
	second, _ := sweepOf(t, retriedByAnOperator, 2)
	if len(first) < 50 || !slices.Equal(first, second) {
		t.Errorf("two sweeps have %d and %d runs, or differ", len(first), len(second))
	}
}

func TestALateCommandArrivesBetweenAnOperatorsRetryAndItsClaim(t *testing.T) {
	_, cases := sweepOf(t, retriedByAnOperator, 2)
	late := func(f faults.Fault) bool {
		return f.Kind == faults.LateCommand && f.Point == string(protocol.DeliveryFail)
	}
	for _, c := range cases {
		if len(c.Plan.Faults) != 1 || !late(c.Plan.Faults[0]) {
			continue
		}
		run, err := c.Run(scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		if arrivesAfter(run.Journal, string(protocol.DeliveryFail), string(protocol.RetryAttempt)) {
			return
		}
	}
	t.Error("no case of the third round has it")
}

// arrivesAfter reports whether a command arrives while the last write of an attempt is at a point.
func arrivesAfter(j *journal.Journal, command, point string) bool {
	latest := ""
	for _, event := range j.Events {
		switch data := event.Data.(type) {
		case *journal.Write:
			if document.Has(data.Document, "deliveryId") {
				latest = data.Point
			}
		case *journal.Reply:
			if event.Kind == journal.Applied && data.Point == command && latest == point {
				return true
			}
		}
	}
	return false
}

func TestTheFaultsOfDecisiveRunsFire(t *testing.T) {
	for _, d := range decisiveRuns {
		d.withMutant = nil
		run, err := d.workload.Run(d.plan(), 1, scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		if len(run.Unstruck) > 0 {
			t.Errorf("the run in which %s: not triggered: %v", d.why, run.Unstruck)
		}
	}
}

func TestHeartbeatsFailInALongStreakAndThenInAShortOne(t *testing.T) {
	l := &load{extreme: true}
	l.Workload = scenarios.Workload{LockTimeout: lease, Surge: true, Topics: topics{{Do: scenarios.Work{Time: 3 * lease}}}}
	s := &Sweep{tried: map[aim]*coverage{}, next: []*node{{load: l}}}
	var fired []int // by round
	for len(s.next) > 0 && len(fired) < 3 {
		c := s.Cases()[0]
		run, err := c.Run(scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		fired = append(fired, len(c.Plan.Faults)-len(run.Unstruck))
		writes := writesIn(run.Journal)
		candidates := s.next[0].successors(s.next[0].visits(run.Journal, writes), writes, run.Journal.Steps())
		s.next = slices.DeleteFunc(s.choose(candidates), func(n *node) bool {
			return n.aim.kind != faults.LoseCall || n.aim.step.point != string(protocol.OrderHeartbeat)
		})
	}
	if len(fired) != 3 || fired[1] <= shortStreak || fired[2] != shortStreak {
		t.Errorf("the rounds lose %v heartbeats, want none, a long streak and a short one", fired)
	}
}

func TestEachActionStandsAtEachStepAndFaultsFollowIt(t *testing.T) {
	w := scenarios.Workload{LockTimeout: lease, CloseAt: closeAt, Topics: topics{{Do: scenarios.Work{FailFirst: 1, Permanent: true}}}}
	plans, third := sweepOf(t, w, 2)
	for _, entry := range faults.Actions {
		for _, point := range []string{string(protocol.DeliveryCreate), string(protocol.OrderClaim), string(protocol.AttemptFail)} {
			line := fmt.Sprintf("fault %s process=worker-1 point=%s position=before", entry.Kind, point)
			if !slices.ContainsFunc(plans, func(plan string) bool { return strings.HasPrefix(plan, line) }) {
				t.Errorf("no plan begins with %q", line)
			}
		}
	}
	if !slices.ContainsFunc(third, func(c explore.Case) bool {
		all := c.Plan.Faults
		return len(all) == 2 && all[0].Kind == faults.TakeOver && all[1].Kind == faults.Crash && all[1].Process == "successor-1"
	}) {
		t.Error("no successor crashes in the third round")
	}
}

func TestSomeRunsHaveABurst(t *testing.T) {
	s := &Sweep{tried: map[aim]*coverage{}, next: []*node{{load: &load{Case: explore.Case{Workload: retriedByAnOperator, Seed: 1}}}}}
	longest := 0
	for len(s.next) > 0 {
		cases := s.Cases()
		for _, n := range s.next {
			longest = max(longest, n.aim.burst)
		}
		err := s.Round(func(i int) (*journal.Journal, error) {
			run, err := cases[i].Run(scenarios.Bug{})
			return run.Journal, err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if longest != longestBurst {
		t.Errorf("the longest burst has %d further faults", longest)
	}
}

func TestEachTimerGetsTwoFaultsThatFire(t *testing.T) {
	pairs := map[*load]int{}
	for s := NewTimed(Usual); len(s.next) > 0; {
		nodes := s.next
		err := s.Round(func(i int) (*journal.Journal, error) {
			run, err := nodes[i].asCase().Run(scenarios.Bug{})
			if err != nil {
				return nil, err
			}
			if slices.Contains(run.Unstruck, nodes[i].fault.Fault) {
				t.Errorf("want the fault to fire, but it was not triggered: %v", nodes[i].fault)
			}
			return run.Journal, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range nodes {
			pairs[n.load] += n.aim.inPair / 2
		}
	}
	for l, got := range pairs {
		if want := len(firstOfPair) * len(secondOfPair) / 2; got < want {
			t.Errorf("the timer of %v has %d runs with two faults, want at least %d: %s", l.timer.writes, got, want, l.Workload)
		}
	}
}
