package explore

import (
	"fmt"
	"sync"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/properties"
)

// statePruner ends a run early when it reaches a state that another run has reached: the same world
// state and the same state of the invariant checkers. The other run's verdict then applies to both.
//
// Results do not depend on which run came first, because fillIn adds the other run's outcome. So
// shards, each with its own pruner, together find what a single search finds.
//
// One run in a hundred is not pruned, to verify that equal states have equal continuations.
type statePruner struct {
	mutex   sync.Mutex
	claimed map[digest.Sum]bool
	seen    map[digest.Sum]continuation
	// One run in verifyEvery continues although its state is known.
	verifyEvery digest.Sum
	// state digests all that the rest of a run depends on. Tests substitute a lossy one.
	state func(world uint64, remembered digest.Sum) digest.Sum
}

// continuation is what happened in a run after a state: its events and its verdict.
type continuation struct {
	plan             faults.Plan
	events           digest.Sum
	steps, undecided int
	fails            bool
	cases            caseCounts
}

// prunedRun is a run that was ended at a state that another run had reached.
type prunedRun struct {
	plan         faults.Plan
	state        digest.Sum
	failureIndex int        // index in Unit.failures at which its own failures belong
	extraSteps   int        // steps of the run after the state
	cases        caseCounts // up to the state
}

func newStatePruner() *statePruner {
	return &statePruner{
		claimed: map[digest.Sum]bool{}, seen: map[digest.Sum]continuation{}, verifyEvery: 100, state: stateDigest,
	}
}

func stateDigest(world uint64, remembered digest.Sum) digest.Sum {
	return remembered.Numbers(int64(world))
}

// run is Load.Run for a caller that does not need the whole journal. It also returns an error if
// two runs continued differently from the same digest.
func (f *statePruner) run(load Load, plan faults.Plan, seed uint64) (*Outcome, *prunedRun, error) {
	world, err := load.Workload.World(plan, seed, load.Bug)
	if err != nil {
		return nil, nil, err
	}
	verify := digest.Sum(0).Text(plan.String())%f.verifyEvery == 0
	var prefix *properties.Prefix
	var state digest.Sum
	from, steps := 0, 0
	world.EndIf(func(future uint64) bool {
		prefix, from, steps = properties.CheckPrefix(world.Journal()), len(world.Journal().Events), world.Journal().Steps()
		state = f.state(future, prefix.Remembered)
		return !verify && !f.claim(state)
	})
	run := load.Workload.Finished(world, plan, seed)
	if world.EndedEarly() {
		if len(prefix.Violations) > 0 { // a failure needs its whole journal
			outcome, err := load.Run(plan, seed)
			return outcome, nil, err
		}
		return &Outcome{Run: run}, &prunedRun{
			plan: plan, state: state, extraSteps: run.Journal.Steps() - steps, cases: countsOf(prefix.Verdicts),
		}, nil
	}
	if prefix == nil {
		return Judge(run), nil, nil
	}
	outcome := outcomeOf(run, prefix.Check())
	return outcome, nil, f.compare(state, continuation{
		plan, continuationDigest(outcome, from), outcome.Journal.Steps() - steps, outcome.Undecided, len(outcome.Violations) > 0,
		outcome.cases.plus(-1, countsOf(prefix.Verdicts)),
	})
}

// fillIn adds the continuations of a unit's pruned runs to its results. It reruns those that would
// have failed.
func (f *statePruner) fillIn(u *Unit, base Base, x Exhaustive) error {
	failures, from := u.failures, 0
	u.failures = nil
	for _, run := range u.pruned {
		known := f.seen[run.state]
		u.Steps, u.Undecided = u.Steps+known.steps-run.extraSteps, u.Undecided+known.undecided
		u.Exercised.addRun(run.cases.plus(1, known.cases))
		if !known.fails {
			continue
		}
		subject := base.Subject(x.Bug)
		outcome, err := subject.Run(run.plan, x.Seed)
		if err != nil {
			return err
		}
		outcome.Journal = nil // there may be thousands; Shrink recreates it
		u.failures = append(u.failures, failures[from:run.failureIndex]...)
		u.failures = append(u.failures, failuresOf(base.Name, subject, outcome)...)
		from = run.failureIndex
	}
	u.failures = append(u.failures, failures[from:]...)
	return nil
}

// claim reports whether the run is the first to reach the state, and so must continue.
func (f *statePruner) claim(state digest.Sum) (first bool) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	first = !f.claimed[state]
	f.claimed[state] = true
	return first
}

func (f *statePruner) compare(state digest.Sum, now continuation) error {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	before, known := f.seen[state]
	if !known {
		f.seen[state] = now
		return nil
	}
	if before.events != now.events || before.steps != now.steps {
		return fmt.Errorf("explore: the digest of states forgets something: from one state, "+
			"two runs went on differently\n%s\nand\n%s", before.plan, now.plan)
	}
	return nil
}

// continuationDigest digests the events from an index on, and the verdict. It omits step and task
// numbers, which depend on the earlier part of the run.
func continuationDigest(outcome *Outcome, from int) (sum digest.Sum) {
	var (
		line  []byte
		event journal.Event // declared once, to avoid an allocation per event
	)
	for _, event = range outcome.Journal.Events[from:] {
		if event.Kind == journal.Resumed {
			continue
		}
		event.Step, event.Task, event.Data = 0, 0, withoutDocument(event.Data)
		line = outcome.Journal.AppendLine(line[:0], &event)
		sum = sum.Text(string(line))
	}
	for _, violation := range outcome.Violations {
		sum = sum.Text(violation.Property)
	}
	return sum.Numbers(int64(outcome.Undecided))
}

// withoutDocument drops an event's documents, which are large and follow from the other data.
func withoutDocument(data journal.Data) journal.Data {
	switch d := data.(type) {
	case *journal.Write:
		return &journal.Write{Point: d.Point, Collection: d.Collection, Key: d.Key}
	case *journal.Answer:
		return &journal.Answer{Point: d.Point, Result: d.Result, Documents: d.Documents}
	}
	return data
}
