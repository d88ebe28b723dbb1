package properties_test

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The three guarantees, as properties. Each test draws a workload and its faults, runs the real
// engine under them in virtual time, and judges the run's journal. rapid shrinks a failure, and its
// flags work: -rapid.checks=10000 draws more runs, and -rapid.seed=0 new ones.

const lease = 30 * time.Second // the default LockTimeout

// However workers race or die, there is one record of each delivery and attempt, and whatever a
// crash leaves half done is repaired in time. That is invariant I2, in convergence.go.
func TestConvergence(t *testing.T) {
	check(t, "I2", "another worker finished what a dead one had left", finishesForAnother, func(t *rapid.T) explore.Case {
		c := anyCase.Draw(t, "case")
		betweenTwoWrites := []string{string(protocol.DeliveryCreate), string(protocol.AttemptSucceed)}
		c.Plan.Faults = append(c.Plan.Faults, crash(rapid.SampledFrom(betweenTwoWrites).Draw(t, "window"), 1))
		return c
	})
}

// Once another worker has ended an expired attempt, the late result of the first is refused. That
// is invariant I3, in fencing.go.
func TestFencing(t *testing.T) {
	check(t, "I3", "a stale result was refused", refusesAStaleResult, func(t *rapid.T) explore.Case {
		c := anyCase.Draw(t, "case")
		// The handler ignores its context, and returns after its lease has expired.
		c.Workload.Topics[0].Do.Stubborn = true
		c.Workload.Topics[0].Do.Time = lease + time.Duration(rapid.IntRange(4, 15).Draw(t, "seconds late"))*time.Second
		c.Workload.Topics[0].Do.Later = time.Second
		c.Workload.Topics[0].Do.FailFirst = 0
		c.Plan.Faults = append(c.Plan.Faults, stalledHeartbeats...)
		return c
	})
}

// A failed or lost attempt is followed by one more, never by none or two, until the retries run
// out. That is invariant I6, in next_attempt.go.
func TestExactlyOneNextAttempt(t *testing.T) {
	check(t, "I6", "another worker created the attempt after a dead one's", retriesForAnother, func(t *rapid.T) explore.Case {
		c := anyCase.Draw(t, "case")
		c.Workload.Topics[0].Do.FailFirst = rapid.IntRange(1, 4).Draw(t, "failures")
		beforeTheRetry := []string{protocol.HandlerStart, string(protocol.AttemptFail)}
		c.Plan.Faults = append(c.Plan.Faults, crash(rapid.SampledFrom(beforeTheRetry).Draw(t, "window"), 1))
		return c
	})
}

// anyCase is a few replicas with default options and a topic in any order, under a random schedule,
// with crashes, stalled heartbeats and dropped notifications.
var anyCase = rapid.Custom(func(t *rapid.T) explore.Case {
	topic := scenarios.TopicLoad{
		Options:      rapid.SampledFrom([]engine.SubscribeOptions{{}, {Unordered: true}, {OrderByKey: true}}).Draw(t, "order"),
		Events:       rapid.IntRange(1, 6).Draw(t, "events"),
		Together:     rapid.IntRange(1, 6).Draw(t, "events in a batch"),
		OrderingKeys: 2,
		Do: scenarios.Work{
			Time:      rapid.SampledFrom([]time.Duration{0, time.Second, lease / 2}).Draw(t, "handler's time"),
			FailFirst: rapid.IntRange(0, 1).Draw(t, "failures"),
		},
	}
	topic.Options.MaxRetries = 3
	return explore.Case{
		Workload: scenarios.Workload{Replicas: rapid.IntRange(1, 3).Draw(t, "replicas"), Topics: []scenarios.TopicLoad{topic}},
		Plan:     faults.Plan{Schedule: faults.Seeded, Faults: slices.Concat(rapid.SliceOfN(anyFault, 0, 3).Draw(t, "faults")...)},
		Seed:     rapid.Uint64Range(1, 1<<32).Draw(t, "schedule"),
	}
})

var anyFault = rapid.OneOf(
	rapid.Custom(func(t *rapid.T) []faults.Fault {
		windows := []string{
			string(protocol.DeliveryCreate), protocol.HandlerStart, protocol.Effect, string(protocol.AttemptSucceed),
			string(protocol.AttemptFail), string(protocol.DeliverySucceed), string(protocol.Reap),
		}
		return []faults.Fault{crash(rapid.SampledFrom(windows).Draw(t, "window"), rapid.IntRange(1, 3).Draw(t, "visit"))}
	}),
	rapid.Just(stalledHeartbeats),
	rapid.Just([]faults.Fault{{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}}),
)

// stalledHeartbeats are enough for a worker to lose its lease.
var stalledHeartbeats = scenarios.SilentHeartbeats(protocol.AttemptHeartbeat, faults.Before, 2*lease)

// crash kills the process that makes the nth visit to a point, just after it, for five seconds.
func crash(point string, nth int) faults.Fault {
	return faults.Fault{
		Kind: faults.Crash, Process: faults.AnyProcess, Point: point, Position: faults.After, Occurrence: nth, Span: 5 * time.Second,
	}
}

// check runs the drawn cases, each of which must keep every invariant. A guarantee that was not at
// stake proves nothing, so at least a quarter of the runs must show what exercises it.
func check(t *testing.T, guarantee, exercise string, shows func(*scenarios.Run) bool, draw func(*rapid.T) explore.Case) {
	t.Parallel()
	runs, exercised := 0, 0
	rapid.Check(t, func(t *rapid.T) {
		run := simulate(t, draw(t))
		if found := properties.Violations(run.Journal); len(found) > 0 {
			t.Fatal(searchtest.Report(run, found[0]))
		}
		runs++
		if shows(run) && searchtest.VerdictOf(run.Journal, guarantee).Status() == properties.Held {
			exercised++
		}
	})
	t.Logf("in %d of %d runs, %s", exercised, runs, exercise)
	if 4*exercised < runs {
		t.Errorf("%s was hardly exercised", guarantee)
	}
}

func finishesForAnother(run *scenarios.Run) bool {
	return recovers(run, "first-attempt", "end-after-success")
}

func refusesAStaleResult(run *scenarios.Run) bool { return run.Reported("fenced out") }

func retriesForAnother(run *scenarios.Run) bool { return recovers(run, "next-attempt", "reap") }

// recovers reports whether the run takes one of the named explore.Branches.
func recovers(run *scenarios.Run, branches ...string) bool {
	covered := explore.NewCovered()
	covered.Add(run.Journal)
	return slices.ContainsFunc(branches, func(name string) bool { return covered.Branches[name] > 0 })
}
