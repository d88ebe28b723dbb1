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

// runRounds runs the sweep until stop returns true, which gets each round before it runs. Every
// fault that the sweep adds must fire.
func runRounds(t *testing.T, s *Sweep, stop func(round []*node) bool) {
	result, err := explore.Search(func(yield func([]explore.Trial) bool) {
		for round := range s.Rounds {
			if stop(s.next) || !yield(round) {
				return
			}
		}
	}, scenarios.Bug{}, explore.Limits{Observe: func(o *explore.Outcome) {
		if added := o.Plan.Faults; len(added) > 0 && slices.Contains(o.Unstruck, added[len(added)-1]) {
			t.Errorf("not triggered: %v", o.Unstruck)
		}
	}})
	if err != nil || len(result.Failures) > 0 {
		t.Fatal(err, result.Failures)
	}
}

func sweepOver(w scenarios.Workload) *Sweep {
	return &Sweep{tried: map[aim]*coverage{}, next: []*node{{load: &load{Case: explore.Case{Workload: w, Seed: 1}}}}}
}

// sweepOf runs the first rounds of a sweep of one workload, and returns their runs' plans.
func sweepOf(t *testing.T, w scenarios.Workload, rounds int) (plans []string, last []explore.Case) {
	s := sweepOver(w)
	runRounds(t, s, func(round []*node) bool {
		if rounds--; rounds < 0 {
			return true
		}
		for _, n := range round {
			plans = append(plans, n.asCase().Plan.String())
		}
		return false
	})
	return plans, s.Cases()
}

var retriedByAnOperator = scenarios.Workload{
	LockTimeout: lease, OperateAt: 5 * time.Second,
	Topics: []scenarios.TopicLoad{{Do: scenarios.Work{FailFirst: 1, Permanent: true}}},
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

func TestHeartbeatsFailInALongStreakAndThenInAShortOne(t *testing.T) {
	l := &load{extreme: true}
	l.Workload = scenarios.Workload{LockTimeout: lease, Surge: true, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 3 * lease}}}}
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
	w := scenarios.Workload{LockTimeout: lease, CloseAt: closeAt, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{FailFirst: 1, Permanent: true}}}}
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
	longest := 0
	runRounds(t, sweepOver(retriedByAnOperator), func(round []*node) bool {
		for _, n := range round {
			longest = max(longest, n.aim.burst)
		}
		return false
	})
	if longest != longestBurst {
		t.Errorf("the longest burst has %d further faults", longest)
	}
}

func TestEachTimerGetsTwoFaultsThatFire(t *testing.T) {
	pairs := map[*load]int{}
	runRounds(t, NewTimed(Usual), func(round []*node) bool {
		for _, n := range round {
			pairs[n.load] += n.aim.inPair / 2
		}
		return false
	})
	for l, got := range pairs {
		if want := len(firstOfPair) * len(secondOfPair) / 2; got < want {
			t.Errorf("the timer of %v has %d runs with two faults, want at least %d: %s", l.timer.writes, got, want, l.Workload)
		}
	}
}
